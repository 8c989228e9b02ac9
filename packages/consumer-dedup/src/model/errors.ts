import { recognise } from '@sendonce/foundation';
import { DedupError } from '@sendonce/postgres';

export {
  DedupConfigError,
  DedupError,
  type DedupErrorOptions,
  InProgressError,
  LeaseLostError,
  networkCode,
  StoreSetupError,
  StoreUnavailableError,
} from '@sendonce/postgres';

// See rule D1 (idempotency keys are required and scoped).
/** The event has no idempotency key, or one that cannot be used. Code `MISSING_KEY` or `UNUSABLE_KEY`. */
export class KeyError extends DedupError {
  override readonly name = 'KeyError';
  constructor(message: string, code: 'MISSING_KEY' | 'UNUSABLE_KEY', options: ErrorOptions = {}) {
    super(message, { code, ...options });
  }
}

/** Describes a partition whose stored offset has gone back, which means that the store has lost committed transactions. */
export interface OffsetGap {
  readonly topic: string;
  readonly partition: number;
  /** The offset that the store is known to have had. */
  readonly expected: bigint;
  /** The offset that the store has now, or `null` if it has none. */
  readonly stored: bigint | null;
}

/**
 * The store has lost committed transactions, typically in a failover to a replica that lagged. The current event's transaction was not
 * committed. Read the partition again from the offset in `stored`. Code `STORE_BEHIND`.
 */
export class StoreBehindError extends DedupError implements OffsetGap {
  override readonly name = 'StoreBehindError';
  readonly topic: string;
  readonly partition: number;
  readonly expected: bigint;
  readonly stored: bigint | null;

  constructor({ topic, partition, expected, stored }: OffsetGap) {
    const from = stored === null ? 'the first offset that was processed' : `offset ${stored}`;
    super(
      `the store has lost transactions: it had offset ${expected} of ${topic}-${partition} and now has ${stored ?? 'none'}; seek back to ${from}`,
      { code: 'STORE_BEHIND', retriable: true },
    );
    this.topic = topic;
    this.partition = partition;
    this.expected = expected;
    this.stored = stored;
  }
}

/** The handler finished, but its return value is unusable. Code `RESULT`. */
export class ResultError extends DedupError {
  override readonly name = 'ResultError';
  constructor(message: string, options: ErrorOptions = {}) {
    super(message, { code: 'RESULT', ...options });
  }
}

// See rule D2 (which outcomes allow an offset commit).
/** The idempotency key was already handled with a different payload. Redelivery cannot help. */
export class ConflictError extends DedupError {
  override readonly name = 'ConflictError';
  constructor(message: string, options: ErrorOptions = {}) {
    super(message, { code: 'CONFLICT', ...options });
  }
}

/**
 * Thrown by the KafkaJS adapters to have the event redelivered; `cause` is the event's own
 * error. Always retriable, because a non-retriable error permanently stops a KafkaJS consumer and
 * all its partitions.
 */
export class PartitionBlockedError extends DedupError {
  override readonly name = 'PartitionBlockedError';
  constructor(message: string, options: ErrorOptions = {}) {
    super(message, { code: 'PARTITION_BLOCKED', retriable: true, ...options });
  }
}

const errorClasses = { KeyError, StoreBehindError, ResultError, ConflictError, PartitionBlockedError };
for (const [name, errorClass] of Object.entries(errorClasses)) recognise(name, errorClass);
