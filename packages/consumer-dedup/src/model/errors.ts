export interface DedupErrorOptions extends ErrorOptions {
  readonly code: string;
  /**
   * Whether a later retry may succeed. Reprocessing a message is always safe, within the store's
   * guarantee.
   */
  readonly retriable?: boolean | undefined;
}

/**
 * The base class of this package's errors. Match on `code`; messages may change. A handler's own
 * error is never wrapped (rule D7).
 */
export class DedupError extends Error {
  override readonly name: string = 'DedupError';
  readonly code: string;
  readonly retriable: boolean;

  constructor(message: string, { code, retriable = false, ...options }: DedupErrorOptions) {
    super(message, options);
    this.code = code;
    this.retriable = retriable;
  }
}

/**
 * An option, an argument or the store's setup is invalid. The message names it and says how to fix
 * it.
 */
export class DedupConfigError extends DedupError {
  override readonly name = 'DedupConfigError';
  /** The invalid options or arguments. */
  readonly fields: readonly string[];

  constructor(message: string, fields: readonly string[], options: ErrorOptions = {}) {
    super(message, { code: 'CONFIG', ...options });
    this.fields = fields;
  }
}

/** The message has no key, or one that can't be used (rule D1). Code `MISSING_KEY` or `UNUSABLE_KEY`. */
export class KeyError extends DedupError {
  override readonly name = 'KeyError';
  constructor(message: string, code: 'MISSING_KEY' | 'UNUSABLE_KEY', options: ErrorOptions = {}) {
    super(message, { code, ...options });
  }
}

/**
 * The store is unreachable or timed out; the offset must not be committed (rule D6).
 *
 * `commit` is the status of the effect: `not-done`, or `unknown` if the response to the last step
 * was lost. Process the message again: if the effect was committed, the outcome is `duplicate`.
 */
export class StoreUnavailableError extends DedupError {
  override readonly name = 'StoreUnavailableError';
  readonly commit: 'not-done' | 'unknown';
  constructor(
    message: string,
    { commit = 'not-done', ...options }: ErrorOptions & { commit?: 'not-done' | 'unknown' } = {},
  ) {
    super(message, { code: 'STORE_UNAVAILABLE', retriable: true, ...options });
    this.commit = commit;
  }
}

/** A partition whose stored offset is lower than it was. */
export interface OffsetGap {
  readonly topic: string;
  readonly partition: number;
  /** What the store is known to have had. */
  readonly expected: bigint;
  /** What it has now; `null` for no offset. */
  readonly stored: bigint | null;
}

/**
 * The store has lost committed transactions, typically in a failover to a replica that lagged. Nothing was committed. Read the partition again
 * from `stored`. Code `STORE_BEHIND`.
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

/**
 * The system error code for a message, such as ` (ECONNREFUSED)`. The error's own text may contain
 * secrets.
 */
export function networkCode(cause: unknown): string {
  const code = (cause as { code?: unknown } | null | undefined)?.code;
  return typeof code === 'string' && /^E[A-Z_]+$/.test(code) ? ` (${code})` : '';
}

/** The store is not set up, or is set up for an incompatible version. */
export class StoreSetupError extends DedupError {
  override readonly name = 'StoreSetupError';
  constructor(message: string, options: ErrorOptions = {}) {
    super(message, { code: 'STORE_SETUP', ...options });
  }
}

/**
 * The lease expired before the handler finished, so another consumer may have processed the message
 * too (rule D4).
 */
export class LeaseLostError extends DedupError {
  override readonly name = 'LeaseLostError';
  constructor(message: string, options: ErrorOptions = {}) {
    super(message, { code: 'LEASE_LOST', retriable: true, ...options });
  }
}

/** The handler finished, but its return value is unusable. Code `RESULT`. */
export class ResultError extends DedupError {
  override readonly name = 'ResultError';
  constructor(message: string, options: ErrorOptions = {}) {
    super(message, { code: 'RESULT', ...options });
  }
}

/** Another consumer is processing the same key. */
export class InProgressError extends DedupError {
  override readonly name = 'InProgressError';
  constructor(message: string, options: ErrorOptions = {}) {
    super(message, { code: 'IN_PROGRESS', retriable: true, ...options });
  }
}

/** The key was already processed with a different payload (rule D2). Redelivery cannot help. */
export class ConflictError extends DedupError {
  override readonly name = 'ConflictError';
  constructor(message: string, options: ErrorOptions = {}) {
    super(message, { code: 'CONFLICT', ...options });
  }
}

/**
 * Thrown by the KafkaJS adapters to have the message redelivered; `cause` is the message's own
 * error. Always retriable, because a non-retriable error permanently stops a KafkaJS consumer and
 * all its partitions.
 */
export class PartitionBlockedError extends DedupError {
  override readonly name = 'PartitionBlockedError';
  constructor(message: string, options: ErrorOptions = {}) {
    super(message, { code: 'PARTITION_BLOCKED', retriable: true, ...options });
  }
}
