import type { TopicPartition } from '@sendonce/consumer';
import { createProducer } from '@sendonce/producer-core';
import type { Rng } from '../rng.ts';
import type { StallFault } from './plan.ts';
import { type ConsumingWorld, pauseFor, quiet } from './world.ts';

/** Resolves when the fault is over. */
export async function stall(world: ConsumingWorld, kind: StallFault, rng: Rng): Promise<void> {
  const { plan, ledger, runtime, trace } = world;
  const target = rng.pick(ledger.partitionsOf(plan.topics));
  const durationMs = rng.int(20_000, 90_000);
  trace.note('fault', () => `${kind} of ${target.name} lasts ${durationMs} ms`);
  if (kind === 'hangHandler') target.hangsUntilMs = runtime.monotonicMs() + durationMs;
  if (kind === 'failHandler') target.failsUntilMs = runtime.monotonicMs() + durationMs;
  const end = await begin(world, kind, target, rng);
  await pauseFor(world, durationMs);
  await end?.();
}

async function begin(
  world: ConsumingWorld,
  kind: StallFault,
  { topic, partition }: TopicPartition,
  rng: Rng,
): Promise<(() => unknown) | undefined> {
  const { cluster, members } = world;
  if (kind === 'openTransaction') return openTransaction(world, { topic, partition });
  if (kind === 'pausePartition') {
    const resumes = [...members].map((member) => member.pause({ topic, partition }));
    return () => resumes.map((resume) => resume());
  }
  if (kind !== 'longOutage') return undefined;
  const apis = rng.pick([['fetch'], ['fetch', 'listOffsets'], ['offsetFetch'], ['metadata', 'fetch']] as const);
  const losses = apis.map((api) => cluster.faults.loseRequest({ api, times: Number.POSITIVE_INFINITY }));
  return () => losses.map((loss) => loss.cancel());
}

async function openTransaction(world: ConsumingWorld, at: TopicPartition): Promise<() => Promise<void>> {
  const { cluster, ledger, runtime } = world;
  const producer = await createProducer({
    transport: cluster.transport(),
    runtime: runtime.fork(`open transaction at ${runtime.monotonicMs()}`),
    transactionalId: 'slow',
    transactionTimeoutMs: 900_000,
    maxBlockMs: 600_000,
    waitForBrokersMs: 600_000,
    deliveryTimeoutMs: 600_000,
    logger: quiet,
  });
  const transaction = await producer.begin();
  await transaction.send({ ...at, value: ledger.produces(null) });
  return async () => {
    await transaction.commit();
    await producer.close();
  };
}
