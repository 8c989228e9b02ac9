import type { BrokerView, PartitionView } from './snapshot.ts';

/** Sees what can be seen of a cluster. */
export interface ClusterObserver {
  brokers(): BrokerView[];
  partitions(): PartitionView[];
  /** Records that are in the log, of all partitions. */
  readonly records: number;
}

/** Batches of each log that are shown. */
export const batchesShown = 6;
/** Producers whose state is shown for each partition. */
export const producersShown = 2;

/** The tutorial's brokers have letters. Those of other people may have any number. */
export function brokerLetter(brokerId: number): string {
  return 'ABC'[brokerId - 1] ?? String(brokerId);
}
