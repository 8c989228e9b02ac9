/**
 * Every case plays the same story. While events arrive, a second instance joins, both restart, a bug is fixed, and dead letters are replayed.
 *
 * The seed fixes the events, and the event at which each restart begins. It cannot fix how real servers interleave their answers. So each
 * step waits for a condition, and the oracle demands only what holds for every interleaving.
 */
import { seededRandom } from '@sendonce/test-services';
import { vi } from 'vitest';
import type { Case, Row } from './dimensions.ts';
import { eventsOf, isBlocked, isWanted, type PlannedEvent } from './events.ts';
import type { Observed } from './observed.ts';
import { startOutsider } from './outsider.ts';
import { shuffled } from './random.ts';
import { type Instance, startInstance } from './service.ts';
import { newWorld, type Servers } from './world.ts';

const timeoutMs = 90_000;
const polling = { timeout: timeoutMs, interval: 10 };

export async function playStory(given: Case, servers: Servers): Promise<Observed> {
  const { before, after } = given;
  const random = seededRandom(given.seed);
  const world = newWorld(given, servers);
  await using resources = new AsyncDisposableStack();
  const outsider = await startOutsider(given, world, resources);
  const instances: Instance[] = [];

  const start = async (index: number, row: Row) => {
    instances[index] = await startInstance(row, world, `instance-${index}`, resources);
  };
  const sendWave = async (index: number) => {
    await outsider.send(world.waves[index]!);
    return eventsOf(world.waves[index]!.filter(({ kind }) => kind === 'original'));
  };
  const idle = async () => {
    for (const { sendonce } of instances) await sendonce.idle({ timeoutMs });
  };
  const canRun = (event: PlannedEvent) => isWanted(event) && !isBlocked(given, event, world.events);
  const hasRun = (name: string) => world.seen.runs.some((run) => run.name === name);
  const assigned = (index: number) =>
    waitFor([`instance ${index}`], 'got partitions', () => instances[index]!.consumer.assignment.length > 0);
  const started = (events: PlannedEvent[]) => waitFor(namesOf(events), 'reached the handler', hasRun);
  const finished = (events: PlannedEvent[]) =>
    waitFor(namesOf(events), 'succeeded', (name) => world.finished.has(name));

  // One instance handles the first wave alone.
  await start(0, before);
  await instances[0]!.consumer.ready();
  await started((await sendWave(0)).filter(canRun));
  await idle();

  // A second instance joins during the next wave.
  await start(1, before);
  await sendWave(1);
  await assigned(1);

  // Each instance restarts in the middle of a wave. With `pause`, the second is paused during the first's restart, and when it closes.
  for (const index of [0, 1]) {
    const wave = await sendWave(2 + index);
    await started(shuffled(random, wave.filter(canRun)).slice(0, 1));
    if (before.pause) instances[1]!.consumer.pause();
    await instances[index]!.sendonce.close();
    await start(index, after);
    await assigned(index);
    if (before.pause) instances[1]!.consumer.resume();
  }

  // The bug stays until every event that it does not block has run.
  await sendWave(4);
  await started(world.events.filter(canRun));
  if (after.failure !== 'holdKeys' && after.failure !== 'forever') await idle();
  world.stage = 'fixed';
  await idle();

  // Kafka shows a transaction's records a moment after its commit, so `idle` alone could miss the replay.
  world.stage = 'replayed';
  await outsider.replay();
  await finished(world.events.filter(isWanted));
  await idle();
  await instances[0]!.sendonce.outbox?.makeDue();
  await idle();

  world.seen.health = instances.map(({ sendonce }) => sendonce.health());
  await Promise.all(instances.map(({ sendonce }) => sendonce.close()));
  return await outsider.audit();
}

const namesOf = (events: readonly PlannedEvent[]): string[] => events.map(({ name }) => name);

/** Waits until the condition holds for all subjects, or else names those for which it does not. */
async function waitFor(subjects: readonly string[], what: string, holds: (subject: string) => boolean): Promise<void> {
  await vi
    .waitUntil(() => subjects.every(holds), polling)
    .catch((cause) => {
      throw new Error(`These never ${what}: ${subjects.filter((each) => !holds(each)).join(', ')}.`, { cause });
    });
}
