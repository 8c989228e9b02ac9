import type { BrokerFaults } from './cluster-faults.ts';
import type { BrokerView, PartitionView } from './snapshot.ts';

/** Sees what can be seen of a cluster. */
export interface ClusterObserver {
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

/** None where the brokers are not the demo's own. */
export function brokerViews(own: BrokerFaults | null): BrokerView[] {
  return own?.brokerIds.map((brokerId) => ({ broker: brokerLetter(brokerId), state: own.stateOf(brokerId) })) ?? [];
}
