import { SendonceError } from '@sendonce/kafka-protocol/common';
import { invalidValueError } from '../decode/decode-function.ts';
import { isOutage } from '../decode/outage.ts';
import { originalPositionOf } from '../failure/dead-letter-record.ts';
import { Waits } from '../failure/waits.ts';
import type { MessageContext } from '../model/handler.ts';
import { type ConsumerMessage, type DecodedMessage, deepCopyOf } from '../model/message.ts';
import { textOf } from '../observe/error-text.ts';
import type { ResolvedOptions } from '../options.ts';
import { contextOf, partitionOf } from '../work/context.ts';

/**
 * Decodes values for each attempt, before a key is claimed or a transaction begins. An invalid value is a poison message. During an outage
 * the message waits, which is not an attempt and does not reach the failure policy.
 */
export function withDecoding(options: ResolvedOptions): ResolvedOptions {
  const { decode, handle, handleBatch, onFailure, previewAttempt, runtime } = options;
  if (decode === undefined) return options;
  const waits = new Waits(runtime);
  /** Resolves with the context for the inner layers, whose attempt number leaves out the waits. */
  const decodeAll = async (messages: readonly DecodedMessage[], context: MessageContext): Promise<MessageContext> => {
    for (const message of messages) {
      waits.passOn(message, context.attempt);
      try {
        message.decodedValue = await decodedValueOf(message, options);
      } catch (cause) {
        if (!isOutage(cause)) throw invalidValueError(cause);
        const what = `Waiting for a service that decode needs, such as a schema registry: ${textOf(cause)}`;
        const error = new SendonceError(what, { code: 'DECODER_UNAVAILABLE', retriable: true, cause });
        waits.add(message, error, context.attempt);
        throw error;
      }
    }
    // The partition may have been revoked meanwhile.
    context.signal.throwIfAborted();
    const attempt = waits.triesOf(messages[0]!, context.attempt);
    return attempt === context.attempt ? context : contextOf(partitionOf(context)!, attempt);
  };
  return {
    ...options,
    handle: handle && (async (message, context) => handle(message, await decodeAll([message], context))),
    handleBatch:
      handleBatch && (async (messages, context) => handleBatch(messages, await decodeAll(messages, context))),
    previewAttempt: (messages, attemptWithWaits) => {
      if (messages.some((message) => waits.nextTry(message, attemptWithWaits) === null)) return null;
      const attempt = waits.triesOf(messages[0]!, attemptWithWaits);
      return previewAttempt === undefined ? { messages, attempt } : previewAttempt(messages, attempt);
    },
    onFailure: (failure) => waits.judge(failure, onFailure),
  };
}

/** The decoder gets a copy, so that a dead-letter record has the original bytes whatever it does. */
export function decodedValueOf(message: ConsumerMessage, { decode, delays }: ResolvedOptions): unknown {
  const { key, value, headers } = deepCopyOf(message);
  return decode!(value, { topic: originalPositionOf(message, delays).topic, key, headers });
}
