import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import type { ConsumedRecord, MemoryCluster } from '@sendonce/transport-memory';
import { topic } from './payments.ts';
import type { Stage } from './stage.ts';

/** Returns all payments in the log, as a consumer reads them. */
export async function readBack(cluster: MemoryCluster): Promise<ConsumedRecord[]> {
  let left = cluster.records(topic).length;
  await using consumer = cluster.consumer({ groupId: 'audit', topics: [topic] });
  const records: ConsumedRecord[] = [];
  for await (const record of consumer) {
    records.push(record);
    left -= 1;
    if (left === 0) break;
  }
  return records;
}

/** Gives the records to a ledger that deduplicates them by their idempotency keys. */
export async function applyOnce(
  stage: Stage,
  records: readonly ConsumedRecord[],
): Promise<{ applied: number; recognised: number }> {
  await using ledger = createDeduplicator({ store: memoryStore(), namespace: 'ledger', hooks: stage.hooks.dedup });
  let applied = 0;
  let recognised = 0;
  for (const record of records) {
    const { status } = await ledger.process(record, () => {
      applied += 1;
    });
    if (status === 'duplicate') recognised += 1;
  }
  return { applied, recognised };
}
