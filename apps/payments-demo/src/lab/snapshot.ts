import type { LiveControl } from '@sendonce/explainer/live';

/** What opens on the page of a running system, as of one moment, and bounded in size. */
export interface Snapshot {
  /** None where nobody here knows them. */
  readonly brokers: readonly BrokerView[];
  readonly partitions: readonly PartitionView[];
  readonly consumers: readonly ConsumerView[];
  readonly audit: AuditView;
  /** What happened, newest last: each entry as its steps. */
  readonly entries: readonly (readonly string[])[];
  readonly controls: readonly LiveControl[];
}

/** A run of records: sequence numbers or offsets. */
export interface Range {
  readonly first: number;
  readonly last: number;
}

export interface BrokerView {
  readonly broker: string;
  readonly state: 'running' | 'frozen' | 'dead';
}

export interface PartitionView {
  /** `null` while nobody leads, or nobody knows. */
  readonly leader: string | null;
  /** Brokers that follow, and lack what the leader has. */
  readonly behind: readonly string[];
  readonly nextOffset: number | null;
  /** The newest batches, newest last. */
  readonly batches: readonly LogBatchView[];
  /** What the leader remembers of its producers; `null` where nobody outside the broker can see it. */
  readonly producerState: readonly ProducerStateView[] | null;
}

export interface LogBatchView {
  readonly offsets: Range;
  /** `null`: the batch has no numbers, or nobody outside the broker knows them. */
  readonly numbers: (ProducerIdentity & { readonly sequence: Range }) | null;
}

interface ProducerIdentity {
  readonly producerId: bigint;
  readonly epoch: number;
}

export interface ProducerStateView extends ProducerIdentity {
  /** Five at most, oldest first. */
  readonly sequences: readonly Range[];
}

export interface ConsumerView {
  readonly name: string;
  readonly state: 'running' | 'crashed' | 'waiting';
  /** Records that it has not read. */
  readonly behind: number;
}

export interface AuditView {
  /** Payments that were acknowledged to their sender. */
  readonly accepted: number;
  /** Rows that the relay has not published and removed yet. */
  readonly inOutbox: number;
  /** Records in the log. */
  readonly stored: number;
  /** Records that came again and that a broker recognised by their numbers. `null`: only brokers know. */
  readonly caughtByBroker: number | null;
  /** Records that hold a payment once more, and that the payment's key gave away. */
  readonly caughtByKey: number;
  /** Records that were only read once more, after a consumer crashed. */
  readonly readAgain: number;
  readonly applied: number;
  /** What the provider has done. */
  readonly charged: number;
  readonly emailed: number;
  readonly status: 'waiting' | 'settling' | 'balanced' | 'differs';
  readonly summary: string;
}
