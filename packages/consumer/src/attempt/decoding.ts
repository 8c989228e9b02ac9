import { fieldOf, quotingError, type SendonceError } from '@sendonce/foundation';
import { invalidValueError, longNumberModes, rulesByContext, skippedTombstone } from '../decode/decode-function.ts';
import { isOutage } from '../decode/outage.ts';
import { DecoderOutages } from '../decode/registry-restart.ts';
import type { DecodeContext } from '../model/decoder.ts';
import { copied, copiedHeaders, type DecodedMessage } from '../model/message.ts';
import { notYetIn } from '../model/not-yet-error.ts';
import { textOf } from '../observe/error-text.ts';
import type { ResolvedOptions } from '../options.ts';
import { AttemptFailure, type Delivery, markAsOutage, type Step } from './delivery.ts';

/**
 * Decodes the messages' values, anew for each attempt. An invalid value fails with an `UnprocessableError`. If a service that the decoder
 * needs is unavailable, the message waits. An event of an unknown type waits too or, with `unknownTypes: 'skip'`, is dropped before the
 * deduplicator can claim its key.
 */
export function decoderOf(options: ResolvedOptions): (delivery: Delivery, next: Step) => unknown {
  const outages = new DecoderOutages();
  // A batch handler cannot mark a message that it never sees, and one unmarked message would keep all later marks from being committed.
  // Where a transaction stores the offsets, marks have no effect, and only that transaction may advance them.
  const marksSkipped = options.handleBatch && !options.dedup?.commitsOffsets && !options.transactions;
  return (delivery, next) => {
    const messages: DecodedMessage[] = [];
    let { following } = delivery;
    const decode = (message: DecodedMessage): Promise<unknown> | undefined => {
      const drop = (cause: unknown): undefined => {
        if (!isSkip(cause, options)) throw failureOf(cause, message, outages, options.runtime.monotonicMs());
        if (marksSkipped) delivery.done.add(message.offset);
      };
      try {
        const waiting = decodeValue(message, options);
        if (waiting === undefined) return void messages.push(message);
        // Given `following`, the deduplicator begins the next message's transaction in advance. That would stay open while the next message
        // is decoded, so `following` is left out if the decoder waits for I/O or a timer. Only then does this callback run before it ends.
        if (following) process.nextTick(() => (following = undefined));
        return waiting.then(() => messages.push(message), drop);
      } catch (cause) {
        return drop(cause);
      }
    };
    const goOn = (): unknown => {
      // The partition may have been revoked while the values were decoded.
      delivery.context.signal.throwIfAborted();
      return messages.length === 0 ? undefined : next({ ...delivery, messages, following });
    };
    const waiting = inSequence(delivery.messages, decode);
    return waiting ? waiting.then(goOn) : goOn();
  };
}

/** Calls `work` for one item after another. Returns a promise only if one of the calls does. */
function inSequence<T>(
  items: readonly T[],
  work: (item: T) => Promise<unknown> | undefined,
): Promise<unknown> | undefined {
  let waiting: Promise<unknown> | undefined;
  for (const item of items) waiting = waiting ? waiting.then(() => work(item)) : work(item);
  return waiting;
}

/** Returns whether a decoder's error means that the message is to be dropped. */
export function isSkip(thrown: unknown, { unknownTypes }: ResolvedOptions): boolean {
  return thrown === skippedTombstone || (isUnknownType(thrown) && unknownTypes !== 'wait');
}

function isUnknownType(thrown: unknown): boolean {
  return fieldOf(thrown, 'code') === 'UNKNOWN_EVENT_TYPE';
}

function failureOf(cause: unknown, message: DecodedMessage, outages: DecoderOutages, nowMs: number): AttemptFailure {
  if (notYetIn(cause) !== null) return new AttemptFailure(cause, message);
  if (isUnknownType(cause)) return AttemptFailure.outage(cause, message);
  const failure =
    outages.classify(cause, nowMs) === 'invalid'
      ? new AttemptFailure(invalidValueError(cause, message.value))
      : AttemptFailure.outage(unavailable(cause), message);
  failure.decoderError = cause;
  return failure;
}

function unavailable(cause: unknown): SendonceError {
  const describe = (quote: string): string =>
    `Waiting for a service that decode needs, such as a schema registry: ${quote}`;
  const error = quotingError(describe, textOf(cause), { code: 'DECODER_UNAVAILABLE', retriable: true, cause });
  markAsOutage(error, 0);
  return error;
}

/**
 * Decodes a value again before each further run of the handler within one attempt. A deduplicator may retry a transaction or a failed batch
 * by itself, and the previous run of the handler may have modified the decoded value.
 */
export function renewValues(messages: readonly DecodedMessage[], options: ResolvedOptions): Promise<unknown> | null {
  const used = messages.filter(({ isValueUsed }) => isValueUsed);
  for (const message of messages) message.isValueUsed = true;
  if (used.length === 0) return null;
  return Promise.try(() => inSequence(used, (message) => decodeValue(message, options))).catch((cause: unknown) => {
    throw isOutage(cause) ? unavailable(cause) : cause;
  });
}

interface DecoderInput {
  readonly value: Buffer | null;
  readonly context: DecodeContext;
}

/** Returns a decoder's arguments. The bytes are copies, so that a dead-letter record has the original ones even if the decoder overwrites them. */
export function decoderInputOf(message: DecodedMessage): DecoderInput {
  const { topic, sourceTopic = topic, key, value, headers } = message;
  return { value: copied(value), context: { topic: sourceTopic, key: copied(key), headers: copiedHeaders(headers) } };
}

/** Decodes a message's value and stores the result on the message. Returns a promise only if there is something to wait for. */
export function decodeValue(
  message: DecodedMessage,
  { decode, dedup }: ResolvedOptions,
  { value, context }: DecoderInput = decoderInputOf(message),
): Promise<void> | undefined {
  const store = (decoded: unknown): undefined => {
    message.decodedValue = decoded;
    if (rulesByContext.has(context)) message.topicRules = rulesByContext.get(context);
  };
  const finish = (decoded: unknown): Promise<void> | undefined => {
    if (dedup === undefined || !longNumberModes.has(context)) return store(decoded);
    // The value has numbers that a JavaScript number cannot hold. The handler gets them exact, but stored keys and fingerprints derive from
    // the rounded form, so the value is decoded a second time.
    message.exactValue = decoded;
    longNumberModes.set(context, 'rounded');
    // Any error but an outage means that the rounded value is invalid. No key can ever have been stored for such a value, so the error is
    // ignored and the deduplicator uses the exact value.
    return Promise.try(decode!, copied(message.value), context).then(store, (error: unknown) =>
      isOutage(error) ? Promise.reject(error) : store(decoded),
    );
  };
  const result: unknown = decode!(value, context);
  return typeof fieldOf(result, 'then') === 'function' ? Promise.resolve(result).then(finish) : finish(result);
}
