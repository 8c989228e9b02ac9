/** The broker behaviour that the cluster emulates. */
export type Profile = 'tutorial' | 'kafka-4' | 'redpanda';

/** The only differences between the profiles. */
export interface ProfileRules {
  // See rule M2.
  /** An unknown producer id whose first batch does not start at sequence 0. */
  readonly unknownProducer: 'refuse' | 'accept';
  // See rule M4.
  /** Batches per producer that a snapshot keeps. */
  readonly snapshotWindow: number;
  // See rule M4.
  /** Whether a restarted replica keeps only the last batch of each producer. */
  readonly restartNarrows: boolean;
  // See rule M5.
  /** What idle time is measured from: the last append, or the newest record's timestamp. */
  readonly idleSince: 'write' | 'record-timestamp';
  // See rule M5.
  /** Whether entries expire exactly on time or at the next periodic check. */
  readonly expiry: 'exact' | 'at-checks';
  // See rule M5.
  /** Whether an entry is removed when retention deletes its last batch. */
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
