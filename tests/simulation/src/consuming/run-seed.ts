import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { Coverage } from '../coverage.ts';
import type { Violation } from '../evidence.ts';
import { planWire } from '../plan.ts';
import { Trace } from '../trace.ts';
import { committedView } from '../transactions/committed-view.ts';
import { SimulatedNetwork } from '../wire/simulated-network.ts';
import { SlowNetwork } from '../wire/slow-network.ts';
import { SimulatedDatabase } from './database.ts';
import { ConsumingFaults } from './faults.ts';
import { runHandoverSeed } from './handovers/run-seed.ts';
import type { Member } from './member.ts';
import { restartFenced, runSlot, startMember } from './member-slot.ts';
import { MessageLedger } from './message-ledger.ts';
import { type ConsumingMode, planConsuming } from './plan.ts';
import { type ConsumingResult, type ConsumingRun, runToEnd } from './run.ts';
import { runSlowness, watchCommitProgress } from './slowness.ts';
import { watchGroupOffsets } from './watch-commits.ts';
import { watchStandstills } from './watch-standstills.ts';
import { Workload } from './workload.ts';
import { type ConsumingWorld, groupId, pauseFor, resultsTopic } from './world.ts';

/** Once nothing goes wrong any more, a group has to be done by then. */
const catchUpMaxMs = { calm: 600_000, rough: 600_000, operations: 180_000, stalls: 600_000, slow: 600_000 };
const restartMs = 8_000;

/** Runs a group of consumers from its plan to the ledger's violations. */
export async function runConsumingSeed(
  seed: number,
  mode: ConsumingMode,
  { isTraced = false, isOnWire = false, variant = 0 }: ConsumingRun = {},
): Promise<ConsumingResult> {
  if (mode === 'handovers') return runHandoverSeed(seed, { isTraced, isOnWire, variant });
  const plan = planConsuming(seed, mode);
  const runtime = createSimulatedRuntime({ seed });
  const cluster = createMemoryCluster({
    runtime: runtime.fork(variant === 0 ? 'cluster' : `cluster ${variant}`),
    brokers: plan.brokers,
    topics: {
      ...Object.fromEntries(plan.topics.map((topic) => [topic, { partitions: plan.partitions }])),
      ...(plan.effects === 'transactions' && { [resultsTopic]: {} }),
    },
    autoCreateTopics: false,
    groupMinSessionTimeoutMs: 0,
    offsetsRetentionMs: plan.offsetsRetentionMs,
    consumerByteRate: plan.slowness?.consumerByteRate,
    latencyMs: { minMs: 0, maxMs: 5 },
  });
  // The pinned seeds need their schedules. Seeds on the wire cover silent connections.
  cluster.dropsSilentConnections = false;
  const coverage = new Coverage();
  const wire = planWire(seed);
  const trace = new Trace(isTraced, () => runtime.monotonicMs());
  const world: ConsumingWorld = {
    plan,
    runtime,
    cluster,
    network: isOnWire ? new SimulatedNetwork(cluster, plan.brokers, runtime.fork('network'), wire, coverage) : null,
    slowNetwork: mode === 'slow' ? new SlowNetwork(cluster, plan.brokers, runtime.fork('slow network')) : null,
    ledger: new MessageLedger(plan, cluster, trace),
    coverage,
    trace,
    database: new SimulatedDatabase(runtime.fork('database')),
    members: new Set(),
    leaveFailedAtMs: [],
    turnover: { hasNewcomer: false },
    disturbances: { ongoing: 0, endedAtMs: Number.NEGATIVE_INFINITY },
  };
  const { ledger } = world;
  trace.note('plan', () => JSON.stringify(plan));
  await runToEnd(
    runtime,
    () => live(world),
    (property, message) => ledger.report(property, message),
  );
  coverage.add('runs');
  coverage.add(`runs: ${plan.groupProtocol} protocol`);
  coverage.add(`runs: effects ${plan.effects}`);
  if (plan.messagesPerTransaction > 1 && world.database.mostEffectsPerTransaction > 1)
    coverage.add('runs: messages shared a transaction');
  if (world.database.checkpoints > 0) coverage.add('runs: a checkpoint stored offsets');
  coverage.add('messages handled again', ledger.repeats);
  return { seed, violations: ledger.violations, coverage, trace: trace.lines, steps: runtime.steps };
}

async function live(world: ConsumingWorld): Promise<void> {
  const { plan, ledger, runtime, coverage } = world;
  const workload = await Workload.start(world);
  const faults = new ConsumingFaults(world);
  faults.start();
  const watching = watchGroupOffsets(world);
  const standstills = plan.slowness ? watchCommitProgress(world, plan.slowness) : watchStandstills(world);
  if (plan.slowness) void runSlowness(world, world.slowNetwork!, plan.slowness);
  const sending = workload.run();
  const slots = Promise.all(Array.from({ length: plan.slots }, (_, slot) => runSlot(world, slot)));
  // A member that starts or closes may wait for the faults to end.
  await pauseFor(world, plan.durationMs - runtime.monotonicMs());
  await faults.stop();
  world.network?.stopFaults();
  const members = (await slots).flat();
  await sending;
  await workload.finish();
  if (members.length === 0)
    members.push(await startMember(world, 'last', { topics: plan.topics, instance: 'last', isStatic: false }));
  const subscribed = plan.topics.filter((topic) => members.some(({ deployment }) => deployment.topics.includes(topic)));
  if (members.some(({ deployment }) => deployment.topics.length < subscribed.length))
    coverage.add('operation: members ended with different subscriptions');
  // Frozen members wake up, and the sessions of dead ones end.
  if (plan.mode !== 'operations') await pauseFor(world, plan.sessionTimeoutMs * 2);
  await catchUp(world, members, subscribed);
  if (plan.offsetsRetentionMs !== undefined) {
    await pauseFor(world, plan.offsetsRetentionMs + restartMs);
    await Promise.all(members.splice(0).map((member) => member.close()));
    await pauseFor(world, restartMs);
    members.push(await startMember(world, 'restarted', { topics: plan.topics, instance: 'last', isStatic: false }));
    coverage.add('operation: restarted after idling beyond the retention of offsets');
    await pauseFor(world, restartMs);
    await catchUp(world, members, subscribed);
  }
  watching.end();
  standstills.end();
  await Promise.all(members.map((member) => member.close()));
  if (plan.handlesOnce) ledger.checkHandledOnce();
  ledger.checkEffectsOnce(effectsOf(world));
}

async function catchUp(world: ConsumingWorld, members: Member[], topics: readonly string[]): Promise<void> {
  const { plan, runtime, ledger } = world;
  const deadlineMs = runtime.monotonicMs() + catchUpMaxMs[plan.mode];
  while (backlog(world, topics).length > 0 && runtime.monotonicMs() < deadlineMs) {
    await restartFenced(world, members);
    await pauseFor(world, 250);
  }
  for (const { property, message } of backlog(world, topics)) ledger.report(property, message);
}

/** What the group has yet to do in these topics. */
function backlog(world: ConsumingWorld, topics: readonly string[]): Violation[] {
  const { plan, ledger, cluster } = world;
  const open = ledger
    .partitionsOf(topics)
    .flatMap((each) => each.backlog(cluster.committedOffset(groupId, each.topic, each.partition)) ?? []);
  if (open.length > 0 || plan.effects === 'none') return open;
  const missing = ledger.missingEffect(topics, effectsOf(world));
  return missing === null ? [] : [missing];
}

function effectsOf({ plan, cluster, database }: ConsumingWorld): readonly string[] {
  if (plan.effects !== 'transactions') return database.effects;
  return committedView(cluster.partition(resultsTopic, 0).batches()).visible.map(({ value }) => value);
}
