import type { TransactionMarker } from '../log/marker.ts';
import type { Partition } from '../replication/partition.ts';

/**
 * Writes a transaction marker, retrying on the next leader if leadership is lost before replication. `done` is called
 * once, when the marker is replicated or no longer needed.
 */
export function writeMarker(partition: Partition, marker: TransactionMarker, done: () => void): void {
  let writtenInEpoch = -1;
  /** Infinity during the append, which itself notifies the partition's watchers. */
  let offset: number | null = Number.POSITIVE_INFINITY;
  let isDone = false;
  const isSafe = (): boolean => {
    if (partition.hasEnded) return true;
    const { leader } = partition;
    if (leader === undefined) return false;
    const { leaderEpoch } = leader.view;
    if (leaderEpoch !== writtenInEpoch) {
      writtenInEpoch = leaderEpoch;
      offset = Number.POSITIVE_INFINITY;
      offset = partition.appendMarker(leader, marker);
    }
    return offset === null || leader.replica.highWatermark > offset;
  };
  const recheck = (): void => {
    if (isDone || !isSafe()) return;
    isDone = true;
    stopWatching();
    done();
  };
  const stopWatching = partition.watch(recheck);
  recheck();
}
