/** The broker behaviour that the cluster emulates. */
export type Profile = 'tutorial' | 'kafka-4' | 'redpanda';

/** The only differences between the profiles. */
export interface ProfileRules {
  /** An unknown producer id whose first batch does not start at sequence 0 (M2). */
  readonly unknownProducer: 'refuse' | 'accept';
  /** Batches per producer that a snapshot keeps (M4). */
  readonly snapshotWindow: number;
  /** Whether a restarted replica keeps only the last batch of each producer (M4). */
  readonly restartNarrows: boolean;
  /** What idle time is measured from (M5): the last append, or the newest record's timestamp. */
  readonly idleSince: 'write' | 'record-timestamp';
  /** Whether entries expire exactly on time or at the next periodic check (M5). */
  readonly expiry: 'exact' | 'at-checks';
  /** Whether an entry is removed when retention deletes its last batch (M5). */
  readonly retentionForgets: boolean;
  /** Whether a partition checks the sequence number of a transaction's first batch. */
  readonly checksFirstOfTransaction: boolean;
}

/** Behaviour recorded from Kafka 3.9 and 4.1: see `vectors/`. */
const kafka4: ProfileRules = {
  unknownProducer: 'accept',
  snapshotWindow: 1,
  restartNarrows: true,
  idleSince: 'record-timestamp',
  expiry: 'at-checks',
  retentionForgets: false,
  checksFirstOfTransaction: true,
};

export const profiles: Readonly<Record<Profile, ProfileRules>> = {
  /** The textbook protocol, as brokers before Kafka 2.5 implemented it. */
  tutorial: {
    unknownProducer: 'refuse',
    snapshotWindow: 5,
    restartNarrows: false,
    idleSince: 'write',
    expiry: 'exact',
    retentionForgets: true,
    checksFirstOfTransaction: true,
  },
  'kafka-4': kafka4,
  /** One rule from Redpanda's source, not a recording. The other rules are Kafka's. */
  redpanda: { ...kafka4, checksFirstOfTransaction: false },
};

/** At this epoch a producer gets a new producer ID: the last epoch is reserved for fencing it. */
export const lastUsableEpoch = 32_766;
