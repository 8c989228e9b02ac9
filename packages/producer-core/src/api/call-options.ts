import { checkFields, duration, optional, withMethods } from '@sendonce/foundation/option-reader';

/** Options of `send` and `sendBatch`. */
export interface SendOptions {
  // See rule C14 (backpressure).
  /**
   * Aborts the wait for buffer memory or metadata.
   *
   * The send then rejects with the signal's reason. Once the record is in a batch, the signal has no effect.
   * @defaultValue none
   */
  readonly signal?: AbortSignal | undefined;
}

/** Options of a producer's or a pool's `close`. */
export interface CloseOptions {
  /**
   * How long `close` waits for pending records. Those still pending then fail, each with its delivery status.
   * @defaultValue the producer's `deliveryTimeoutMs`
   */
  readonly timeoutMs?: number | undefined;
}

/** The second argument of `createProducer`. */
export interface CreateProducerOptions {
  /**
   * Aborts connecting. `createProducer` then rejects with the signal's reason.
   * @defaultValue none
   */
  readonly signal?: AbortSignal | undefined;
}

const signalOnly = ['signal'];
const timeoutOnly = ['timeoutMs'];
const timeoutReader = optional(duration(undefined, { maxMs: Number.POSITIVE_INFINITY }));
const signalReader = optional(withMethods<AbortSignal>('addEventListener', 'throwIfAborted'));

// See rule C15 (conflicting or unknown options are refused).
/**
 * Reads the options of a call that takes a signal and nothing else.
 * @throws {ConfigError} naming the invalid or unknown option.
 */
export function readSignal(call: string, options: SendOptions | undefined): AbortSignal | undefined {
  if (options === undefined) return undefined;
  checkFields(call, options, signalOnly);
  return signalReader(options.signal, 'signal');
}

// See rule C15 (conflicting or unknown options are refused).
/**
 * Reads the options of `close`. Infinity waits for as long as it takes.
 * @throws {ConfigError} naming the invalid or unknown option.
 */
export function readTimeoutMs(options: CloseOptions | undefined): number | undefined {
  if (options === undefined) return undefined;
  checkFields('close', options, timeoutOnly);
  return timeoutReader(options.timeoutMs, 'timeoutMs');
}

/** From the global registry, since a pool's producer may come from another copy of this package. */
const timestampKey = Symbol.for('sendonce.default-timestamp');

/** Gives a record that has waited in a pool the time of its call. In the record itself, a partitioner would take that for the caller's. */
export function withDefaultTimestamp(options: SendOptions, timestamp: number): SendOptions {
  return { ...options, [timestampKey]: timestamp } as SendOptions;
}

export function defaultTimestampOf(options: SendOptions | undefined): number | undefined {
  return (options as { readonly [timestampKey]?: number } | undefined)?.[timestampKey];
}
