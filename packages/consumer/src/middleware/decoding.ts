import { SendonceError } from '@sendonce/kafka-protocol/common';
import { invalidValueError, longNumberModes, rulesByContext, skippedTombstone } from '../decode/decode-function.ts';
import { isOutage } from '../decode/outage.ts';
import { type DecodedMessage, deepCopyOf } from '../model/message.ts';
import { fieldOf } from '../model/thrown.ts';
import { textOf } from '../observe/error-text.ts';
import type { ResolvedOptions } from '../options.ts';
import { AttemptFailure, markAsOutage, type Step } from './delivery.ts';

/**
 * Decodes the values for each attempt. An invalid value is a poison message; during an outage the message waits. An event of an unknown
 * type waits too, or is left out before it can claim a key.
 */
export function decoding(next: Step, options: ResolvedOptions): Step {
  if (options.decode === undefined) return next;
  return async (delivery) => {
    if (delivery.runShared) return next(delivery);
    // A tick runs only when no promise callback is left, so this is set if the decoder waits for I/O or a timer.
    let hasWaited = false;
    if (options.dedup && delivery.following) process.nextTick(() => (hasWaited = true));
    const messages: DecodedMessage[] = [];
    for (const message of delivery.messages) {
      try {
        await decodeValue(message, options);
        messages.push(message);
      } catch (cause) {
        if (cause === skippedTombstone) continue;
        if (!isUnknownType(cause) || options.unknownTypes === 'wait') throw failureOf(cause, message);
      }
    }
    // The partition may have been revoked meanwhile.
    delivery.context.signal.throwIfAborted();
    if (messages.length === 0) return;
    // The next message's transaction must not be begun in advance, and then stand open while its decoder waits.
    return await next({ ...delivery, messages, following: hasWaited ? undefined : delivery.following });
  };
}

function isUnknownType(thrown: unknown): boolean {
  return fieldOf(thrown, 'code') === 'UNKNOWN_EVENT_TYPE';
}

function failureOf(cause: unknown, message: DecodedMessage): unknown {
  if (isUnknownType(cause)) return AttemptFailure.outage(cause, message);
  return isOutage(cause) ? AttemptFailure.outage(unavailable(cause), message) : invalidValueError(cause);
}

function unavailable(cause: unknown): SendonceError {
  const what = `Waiting for a service that decode needs, such as a schema registry: ${textOf(cause)}`;
  const error = new SendonceError(what, { code: 'DECODER_UNAVAILABLE', retriable: true, cause });
  markAsOutage(error, 0);
  return error;
}

/** A deduplicator may retry a transaction or a failed batch within one attempt. The handler may have changed the values by then. */
export function renewedValues(next: Step, options: ResolvedOptions): Step {
  if (options.decode === undefined || options.dedup === undefined) return next;
  const delivered = new WeakSet<DecodedMessage>();
  return async (delivery) => {
    for (const message of delivery.messages) {
      if (delivered.has(message))
        await decodeValue(message, options).catch((cause) =>
          Promise.reject(isOutage(cause) ? unavailable(cause) : cause),
        );
      delivered.add(message);
    }
    await next(delivery);
  };
}

/** The decoder gets a copy, so that a dead-letter record has the original bytes whatever it does. */
export async function decodeValue(message: DecodedMessage, { decode, dedup }: ResolvedOptions): Promise<void> {
  const { key, value, headers } = deepCopyOf(message);
  const context = { topic: message.sourceTopic ?? message.topic, key, headers };
  let decoded = await decode!(value, context);
  if (dedup !== undefined && longNumberModes.has(context)) {
    message.exactValue = decoded;
    longNumberModes.set(context, 'rounded');
    try {
      decoded = await decode!(deepCopyOf(message).value, context);
    } catch (error) {
      // No key was ever stored for a value that is invalid when rounded.
      if (isOutage(error)) throw error;
    }
  }
  message.decodedValue = decoded;
  if (rulesByContext.has(context)) message.topicRules = rulesByContext.get(context);
}
