import { isInternal } from '../config/internal-topics.ts';
import type { LogBatch } from '../log/log-batch.ts';
import type { Controller } from '../replication/controller.ts';
import type { Partition } from '../replication/partition.ts';

/** The objects that describe a batch take about this much memory, which is more than a small batch itself. */
export const batchOverheadBytes = 512;

const weightOf = ({ sizeBytes }: LogBatch): number => sizeBytes + batchOverheadBytes;

/** Returns the largest share such that the sizes add up to at most `total` if each is cut to it, or `Infinity` if they already do. */
export function shareOf(sizes: readonly number[], total: number): number {
  let left = total;
  for (const [index, size] of [...sizes].sort((one, other) => one - other).entries()) {
    const share = left / (sizes.length - index);
    if (size > share) return share;
    left -= size;
  }
  return Number.POSITIVE_INFINITY;
}

/**
 * Deletes the oldest batches of the largest partitions, until all fit into `keptBytes`. So a load test on one topic deletes no dead letters
 * in another.
 */
export function capSize(controller: Controller, keptBytes: number): void {
  const partitions = controller.topicNames.flatMap((topic) =>
    isInternal(topic) ? [] : controller.partitionsOf(topic),
  );
  const sizes = partitions.map(({ shown }) =>
    [...shown.replica.log.batches()].reduce((sum, batch) => sum + weightOf(batch), 0),
  );
  const share = shareOf(sizes, keptBytes);
  for (const [index, partition] of partitions.entries()) deleteOldest(partition, sizes[index]! - share);
}

function deleteOldest(partition: Partition, excessBytes: number): void {
  const { log } = partition.shown.replica;
  let left = excessBytes;
  let start = log.logStartOffset;
  for (const batch of log.batches()) {
    // The newest batch stays, since its consumers may not have had a chance to read it.
    if (left <= 0 || batch.nextOffset === log.logEndOffset) break;
    left -= weightOf(batch);
    start = batch.nextOffset;
  }
  partition.deleteRecordsBefore(start);
  // A log frees only whole segments, and each partition could keep a large one.
  const deleted = [...log.batchesFrom(0)].filter(({ nextOffset }) => nextOffset <= log.logStartOffset);
  if (deleted.length > 0) log.replace(new Map(deleted.map((batch) => [batch, null])));
}
