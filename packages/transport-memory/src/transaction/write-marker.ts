import type { TransactionMarker } from '../log/marker.ts';
import type { Partition } from '../replication/partition.ts';

/**
 * Writes the end of a transaction into a partition, under the next leader again when one is lost before the marker is replicated. `done` is called
 * once: when the marker is safe, or there is nothing to end any more.
 */
export function writeMarker(partition: Partition, marker: TransactionMarker, done: () => void): void {
  let writtenInEpoch = -1;
  /** Infinity while it is being written: the partition tells its watchers of that, too. */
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
  const look = (): void => {
    if (isDone || !isSafe()) return;
    isDone = true;
    stopWatching();
    done();
  };
  const stopWatching = partition.watch(look);
  look();
}
