import type { AnyErrorCode } from '../codes/codes.ts';

export interface SendonceErrorOptions extends ErrorOptions {
  readonly code: AnyErrorCode;
  /** Whether retrying later may succeed. It does not mean that a retry cannot create a duplicate: check `deliveryStatus` for that. */
  readonly retriable?: boolean | undefined;
}

/** Base class of every error that this SDK throws or rejects with. Match on `code`; messages may change. */
export class SendonceError extends Error {
  override readonly name: string = 'SendonceError';
  /** Identifies the error. Match on it, because the message may change. */
  readonly code: AnyErrorCode;
  /** Whether a later attempt may succeed. To learn whether it could create a duplicate, check `deliveryStatus` or `outcome`. */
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

/**
 * A failure that every transport reports alike, whatever its `code`:
 *
 * - `closed`: the transport's `close()` was called. Never retriable. The code is `TRANSPORT_CLOSED` on Kafka and `CLOSED` in memory.
 * - `unreachable`: no broker of the cluster could be reached. Retriable, and nothing was sent. The code is `NO_BROKER_REACHABLE` on Kafka and
 *   `NO_BROKER` in memory.
 */
export type TransportErrorKind = 'closed' | 'unreachable';

export interface TransportErrorOptions extends ErrorOptions {
  // See rule T2 (an error says whether anything was sent).
  /** `no` only if no byte of the request was sent. */
  readonly sent: 'no' | 'maybe';
  readonly kind?: TransportErrorKind | undefined;
  readonly code?: AnyErrorCode | undefined;
  readonly retriable?: boolean | undefined;
}

/**
 * A request got no valid response.
 *
 * The connection was refused or lost, the request timed out, or the response was malformed. Running producers and consumers
 * retry such an error if it is `retriable`.
 *
 * If no broker can be reached, check `brokers`, `ssl` and the error's `cause`, or set `waitForBrokersMs` to wait for brokers
 * that are still starting. If a response is malformed, check the port and `ssl`.
 */
export class TransportError extends SendonceError {
  override readonly name: string = 'TransportError';
  /** Whether the request went out: `no` only if no byte of it was sent. */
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

/**
 * Two copies of this package can be in one process: npm gives a transport its own when their versions don't fit. So `instanceof` goes by a mark
 * that both copies put on their errors, not by the class. Otherwise the producer would take a transport's `TransportError` for something
 * unknown and not try again, and a caller's `instanceof DeliveryError` would miss what the other copy threw.
 */
export function recognise(name: string, errorClass: { readonly prototype: Error }): void {
  // Released versions use this symbol.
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

const errorClasses = { SendonceError, ConfigError, TransportError };
for (const [name, errorClass] of Object.entries(errorClasses)) recognise(name, errorClass);
