import { protocolErrorName } from '@sendonce/kafka-protocol';

/**
 * The delivery status of a record or batch. `unknown` means that a request was sent and no response shows whether it was
 * written.
 */
export type DeliveryStatus = 'stored' | 'not-stored' | 'unknown';

/** @deprecated Use {@link DeliveryStatus}. */
export type Fate = DeliveryStatus;

export interface SendonceErrorOptions extends ErrorOptions {
  readonly code: string;
  /** Whether retrying later may succeed. It does not mean that a retry cannot create a duplicate: check `deliveryStatus` for that. */
  readonly retriable?: boolean | undefined;
}

/** Base class of every error that this SDK throws or rejects with. Match on `code`; messages may change. */
export class SendonceError extends Error {
  override readonly name: string = 'SendonceError';
  readonly code: string;
  readonly retriable: boolean;

  constructor(message: string, { code, retriable = false, ...options }: SendonceErrorOptions) {
    super(message, options);
    this.code = code;
    this.retriable = retriable;
  }
}

/** An option or argument is invalid. The message names it and says how to fix it. */
export class ConfigError extends SendonceError {
  override readonly name = 'ConfigError';
  /** The names of the invalid options or arguments. */
  readonly fields: readonly string[];

  constructor(message: string, fields: readonly string[], options: ErrorOptions = {}) {
    super(message, { code: 'CONFIG', ...options });
    this.fields = fields;
  }
}

export interface DeliveryDetails extends ErrorOptions {
  readonly code?: string | undefined;
  readonly retriable?: boolean | undefined;
  /** A failed record is never `stored`. */
  readonly deliveryStatus: Exclude<DeliveryStatus, 'stored'>;
  /** @deprecated Use `deliveryStatus`. */
  readonly fate?: Exclude<DeliveryStatus, 'stored'> | undefined;
  /** The number of produce requests that included the record. */
  readonly attempts: number;
  readonly topic: string;
  /** -1 when no partition was chosen yet. */
  readonly partition: number;
}

export type DeliveryErrorOptions =
  | DeliveryDetails
  | (Omit<DeliveryDetails, 'deliveryStatus' | 'fate'> & {
      readonly deliveryStatus?: undefined;
      /** @deprecated Use `deliveryStatus`. */
      readonly fate: Exclude<DeliveryStatus, 'stored'>;
    });

/**
 * A record was not acknowledged. `deliveryStatus` is `not-stored` if it was definitely not written, and `unknown`
 * otherwise.
 */
export class DeliveryError extends SendonceError {
  override readonly name: string = 'DeliveryError';
  /** @deprecated Use `deliveryStatus`. */
  readonly fate: Exclude<DeliveryStatus, 'stored'>;
  readonly attempts: number;
  readonly topic: string;
  readonly partition: number;

  constructor(
    message: string,
    { code = 'DELIVERY', deliveryStatus, fate, attempts, topic, partition, ...rest }: DeliveryErrorOptions,
  ) {
    super(message, { code, ...rest });
    this.fate = deliveryStatus ?? fate;
    this.attempts = attempts;
    this.topic = topic;
    this.partition = partition;
  }

  // An accessor, so that it cannot contradict `fate` in an error that released code copies or changes.
  get deliveryStatus(): Exclude<DeliveryStatus, 'stored'> {
    return this.fate;
  }
}

/** The record was not acknowledged within `deliveryTimeoutMs` (rule C8). */
export class DeliveryTimeoutError extends DeliveryError {
  override readonly name = 'DeliveryTimeoutError';
  constructor(message: string, { code = 'DELIVERY_TIMEOUT', retriable = true, ...options }: DeliveryErrorOptions) {
    super(message, { code, retriable, ...options });
  }
}

/** The record exceeds `maxRequestSize`, or the broker rejected its batch as too large and it cannot be split further. */
export class RecordTooLargeError extends DeliveryError {
  override readonly name = 'RecordTooLargeError';
  constructor(message: string, { code = 'RECORD_TOO_LARGE', ...options }: DeliveryErrorOptions) {
    super(message, { code, ...options });
  }
}

/** The producer was fenced: another producer took over its producer ID with a newer epoch. It has stopped permanently. */
export class ProducerFencedError extends DeliveryError {
  override readonly name = 'ProducerFencedError';
  constructor(message: string, { code = 'PRODUCER_FENCED', ...options }: DeliveryErrorOptions) {
    super(message, { code, ...options });
  }
}

/** The client is not authorized to write to the topic, or to write idempotently. */
export class AuthorizationError extends DeliveryError {
  override readonly name = 'AuthorizationError';
  constructor(message: string, { code = 'AUTHORIZATION', ...options }: DeliveryErrorOptions) {
    super(message, { code, ...options });
  }
}

/**
 * The outcome of a transaction. `aborted`: `read_committed` consumers never see any of it; also used if it never began.
 * `unknown`: a commit was requested, and no response shows whether it took effect.
 */
export type TransactionOutcome = 'committed' | 'aborted' | 'unknown';

export interface TransactionErrorOptions extends ErrorOptions {
  readonly code: string;
  readonly retriable?: boolean | undefined;
  readonly outcome: TransactionOutcome;
  readonly transactionalId: string;
}

/** A transaction was not committed, or a call was made that cannot be part of one. `outcome` is the transaction's outcome. */
export class TransactionError extends SendonceError {
  override readonly name = 'TransactionError';
  readonly outcome: TransactionOutcome;
  readonly transactionalId: string;

  constructor(message: string, { outcome, transactionalId, ...rest }: TransactionErrorOptions) {
    super(message, rest);
    this.outcome = outcome;
    this.transactionalId = transactionalId;
  }
}

/** `bufferMemory` stayed full for `maxBlockMs` (rule C14). The record was not sent. */
export class BufferFullError extends SendonceError {
  override readonly name = 'BufferFullError';
  constructor(message: string, options: ErrorOptions = {}) {
    super(message, { code: 'BUFFER_FULL', retriable: true, ...options });
  }
}

/** The producer is closing or closed, or stopped by a fatal error (then `cause` is that error). */
export class ProducerClosedError extends SendonceError {
  override readonly name = 'ProducerClosedError';
  constructor(message: string, options: ErrorOptions = {}) {
    super(message, { code: 'PRODUCER_CLOSED', ...options });
  }
}

/**
 * A failure that every transport reports alike, whatever its `code`:
 *
 * - `closed`: the transport's `close()` was called. Never retriable. The code is `TRANSPORT_CLOSED` on Kafka and `CLOSED` in memory.
 * - `unreachable`: no broker of the cluster could be reached. Retriable, and nothing was sent. The code is `NO_BROKER_REACHABLE` on Kafka and
 *   `NO_BROKER` in memory.
 */
export type TransportErrorKind = 'closed' | 'unreachable';

export interface TransportErrorOptions extends ErrorOptions {
  /** `no` only if no byte of the request was sent (T2). */
  readonly sent: 'no' | 'maybe';
  readonly kind?: TransportErrorKind | undefined;
  readonly code?: string | undefined;
  readonly retriable?: boolean | undefined;
}

/** A request got no valid response: the connection was refused or lost, the request timed out, or the response was malformed. */
export class TransportError extends SendonceError {
  override readonly name: string = 'TransportError';
  readonly sent: 'no' | 'maybe';
  /** Set for a closed transport or an unreachable cluster. Unlike `code`, it is the same for every transport. */
  readonly kind: TransportErrorKind | undefined;

  constructor(
    message: string,
    { sent, kind, code = 'TRANSPORT', retriable = kind !== 'closed', ...options }: TransportErrorOptions,
  ) {
    super(message, { code, retriable, ...options });
    this.sent = sent;
    this.kind = kind;
  }
}

export interface ProtocolErrorOptions extends ErrorOptions {
  readonly retriable?: boolean | undefined;
}

/** The broker responded with a Kafka error code. */
export class ProtocolError extends SendonceError {
  override readonly name = 'ProtocolError';
  readonly errorCode: number;
  readonly errorName: string;

  constructor(message: string, errorCode: number, options: ProtocolErrorOptions = {}) {
    super(message, { code: 'PROTOCOL', ...options });
    this.errorCode = errorCode;
    this.errorName = protocolErrorName(errorCode);
  }
}

/**
 * Two copies of this package can be in one process: npm gives a transport its own when their versions don't fit. So `instanceof` goes by a mark
 * that both copies put on their errors, not by the class. Otherwise the producer would take a transport's `TransportError` for something
 * unknown and not try again, and a caller's `instanceof DeliveryError` would miss what the other copy threw.
 */
export function recognise(name: string, errorClass: { readonly prototype: Error }): void {
  const mark = Symbol.for(`@sendonce/producer-core/${name}`);
  Object.defineProperty(errorClass.prototype, mark, { value: true });
  Object.defineProperty(errorClass, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      // A caller's own subclass inherits this function, and not the meaning of the mark.
      if (this !== errorClass) return Function.prototype[Symbol.hasInstance].call(this, value);
      return typeof value === 'object' && value !== null && mark in value;
    },
  });
}

const errorClasses = {
  SendonceError,
  ConfigError,
  DeliveryError,
  DeliveryTimeoutError,
  RecordTooLargeError,
  ProducerFencedError,
  AuthorizationError,
  BufferFullError,
  ProducerClosedError,
  TransportError,
  ProtocolError,
  TransactionError,
};
for (const [name, errorClass] of Object.entries(errorClasses)) recognise(name, errorClass);
