import { createProducer } from '@sendonce/producer-core';
import { pauseFor, quiet } from '../world.ts';
import type { HandoverLedger } from './ledger.ts';
import { type HandoverWorld, rngOf, timestampOf, topic } from './world.ts';

/** Gives each partition a backlog, and refills it until the group is to catch up, so that every rebalance meets running handlers. */
export async function keepBacklog(world: HandoverWorld, backlogRecords: number): Promise<void> {
  const { plan, cluster, runtime, ledgers } = world;
  const rng = rngOf(world, 'workload');
  const producer = await createProducer({
    transport: cluster.transport(),
    runtime,
    compression: 'none',
    logger: quiet,
  });
  const send = (ledger: HandoverLedger): Promise<unknown> => {
    const key = rng.chance(plan.busyKeyShare) ? 'busy' : `key-${rng.int(1, 8)}`;
    const offset = ledger.append(key, rng.chance(plan.failingShare) ? rng.int(1, 5) : 0);
    const value = ledger.effectOf(offset);
    const headers = { 'idempotency-key': value };
    return producer.send({ topic, partition: ledger.partition, key, value, headers, timestamp: timestampOf(offset) });
  };
  do {
    await Promise.all(
      ledgers.flatMap((ledger) => Array.from({ length: backlogRecords - ledger.due.length }, () => send(ledger))),
    );
    await pauseFor(world, 4 * plan.handlerMaxMs);
  } while (world.phase !== 'catching up');
  await producer.close();
}
