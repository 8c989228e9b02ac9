/**
 * Decodes messages before a shared transaction begins, since the deduplicator's keys and fingerprints may need their values.
 *
 * The transaction must go on past the tombstones and event types that are skipped, or few messages would share it. But a decoder may decide
 * by what an earlier message's handler stores, such as an encryption key, and then a skip in advance would lose an event. So a skipped
 * message is decoded again just before its handler runs, while the transaction is open. The transaction ends before the message instead if
 *
 * - the decoder waits for I/O, which cannot see the uncommitted writes and may need the transaction's connection, or
 * - a codec has read the value, since a second call of it may be expensive.
 */

import { afterMicrotasks } from '@sendonce/foundation';
import { readByCodec } from '../decode/decode-function.ts';
import { type ConsumerMessage, shallowCopyOf } from '../model/message.ts';
import type { ResolvedOptions } from '../options.ts';
import { decoderInputOf, decodeValue, isSkip } from './decoding.ts';

/** Resolves with `alone` for a message that must be decoded in an attempt of its own, such as one with an invalid value. Never rejects. */
export async function decodeAhead(
  message: ConsumerMessage,
  options: ResolvedOptions,
): Promise<'decoded' | 'skipped' | 'alone'> {
  const input = decoderInputOf(message);
  let hasWaited = false;
  afterMicrotasks(() => (hasWaited = true));
  try {
    await decodeValue(message, options, input);
    return 'decoded';
  } catch (thrown) {
    return isSkip(thrown, options) && !hasWaited && !readByCodec.has(input.context) ? 'skipped' : 'alone';
  }
}

/** Resolves with whether the decoder skips the message again. It never waits for I/O, and leaves the message unchanged. */
export function isStillSkipped(message: ConsumerMessage, options: ResolvedOptions): Promise<boolean> {
  return new Promise((resolve) => {
    afterMicrotasks(() => resolve(false));
    void decodeAhead(shallowCopyOf(message), options).then((verdict) => resolve(verdict === 'skipped'));
  });
}
