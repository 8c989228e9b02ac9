import { checkFields, duration, optional, withMethods } from './option-reader.ts';

export interface SendOptions {
  /** Ends the wait for memory or metadata (rule C14): the send rejects with the signal's reason. Once the record is in a batch it has no effect. */
  readonly signal?: AbortSignal | undefined;
}

export interface CloseOptions {
  /** The longest `close` waits for what is pending. Default: `deliveryTimeoutMs`. What is left then rejects, each record with its fate. */
  readonly timeoutMs?: number | undefined;
}

export interface CreateProducerOptions {
  /** Ends connecting: `createProducer` rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

const signalOnly = ['signal'];
const timeoutOnly = ['timeoutMs'];
const timeoutReader = optional(duration(undefined, { maxMs: Number.POSITIVE_INFINITY }));
const signalReader = optional(withMethods<AbortSignal>('addEventListener', 'throwIfAborted'));

/**
 * Reads the options of a call that takes a signal and nothing else.
 * @throws {ConfigError} naming the option that is wrong, or that there is not (rule C15).
 */
export function readSignal(call: string, options: SendOptions | undefined): AbortSignal | undefined {
  if (options === undefined) return undefined;
  checkFields(call, options, signalOnly);
  return signalReader(options.signal, 'signal');
}

/**
 * Reads the options of `close`. Infinity waits for as long as it takes.
 * @throws {ConfigError} naming the option that is wrong, or that there is not (rule C15).
 */
export function readTimeoutMs(options: CloseOptions | undefined): number | undefined {
  if (options === undefined) return undefined;
  checkFields('close', options, timeoutOnly);
  return timeoutReader(options.timeoutMs, 'timeoutMs');
}
