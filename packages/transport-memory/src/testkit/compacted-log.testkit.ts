import { createProducer } from '@sendonce/producer-core';
import type { MemoryCluster } from '../cluster.ts';

/** What a `read_committed` consumer finds in {@link writeCompactedLog}'s topic, as `offset key value`. */
export const compactedRecords = ['1 b 1', '7 a 3', '10 e null', '11 f 1'];

/**
 * Creates topic `balances` and compacts it once. Its log then has offset gaps, a partly removed gzip batch, an empty
 * batch, the markers of an aborted and a committed transaction, and a tombstone.
 */
export async function writeCompactedLog(cluster: MemoryCluster): Promise<void> {
  const topic = 'balances';
  cluster.createTopic(topic, { configs: { 'cleanup.policy': 'compact' } });
  await using first = await createProducer({ transport: cluster.transport(), compression: 'gzip' });
  await Promise.all(['a', 'b', 'e'].map((key) => first.send({ topic, key, value: '1' })));
  await using second = await createProducer({ transport: cluster.transport() });
  await second.send({ topic, key: 'a', value: '2' });
  await using transactional = await createProducer({ transport: cluster.transport(), transactionalId: 'ledger' });
  const aborted = transactional.transaction(async (tx) => {
    for (const key of ['b', 'c']) await tx.send({ topic, key, value: 'aborted' });
    throw new Error('abort');
  });
  await aborted.catch(() => {});
  await transactional.transaction((tx) => tx.send({ topic, key: 'a', value: '3' }));
  for (const [key, value] of [
    ['e', '2'],
    ['e', null],
    ['f', '1'],
  ] as const)
    await first.send({ topic, key, value });
  cluster.partition(topic, 0).compact();
}
