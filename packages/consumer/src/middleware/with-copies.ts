import { ConfigError } from '@sendonce/kafka-protocol/common';
import { retryForever } from '../model/failure-policy.ts';
import type { BatchMarks, MessageContext } from '../model/handler.ts';
import {
  type ConsumerMessage,
  type DecodedMessage,
  deepCopyOf,
  deepCopyWith,
  shallowCopyOf,
} from '../model/message.ts';
import type { ResolvedOptions } from '../options.ts';
import { allEnded } from '../time/all-ended.ts';
import { changedContext } from '../work/context.ts';
import { decodedValueOf } from './with-decoding.ts';

/**
 * The innermost layer: application code gets its own records and arrays, so that what it assigns, sorts or removes changes neither the offset
 * that is committed nor the record that is retried or dead-lettered. With `decode`, the handler's copies have the decoded values.
 */
export function withCopies(options: ResolvedOptions): ResolvedOptions {
  const { handle, handleBatch, onFailure, dedup, transactions, decode } = options;
  // Copying the bytes halves the rate of an empty handler, so it is left out where only the handler ever reads them.
  const isOnlyReader = onFailure === retryForever && dedup === undefined && transactions === undefined;
  const copyOf = decode !== undefined ? decodedCopyOf : isOnlyReader ? shallowCopyOf : deepCopyOf;
  const renewValues = decode !== undefined && dedup !== undefined ? valueRenewer(options) : null;
  return {
    ...options,
    handle:
      handle &&
      (renewValues === null
        ? (message, context) => handle(copyOf(message), context)
        : (message, context) => renewValues([message]).then(() => handle(copyOf(message), context))),
    handleBatch:
      handleBatch &&
      (async (messages, context) => {
        if (renewValues !== null) await renewValues(messages);
        const copies = messages.map(copyOf);
        const returned = await handleBatch([...copies], markingOriginals(context, copies, messages));
        // `messages.map(async …)` without `Promise.all` would otherwise be committed, or retried, while it runs.
        if (Array.isArray(returned)) await allEnded(returned);
      }),
    onFailure: ({ context: _, ...failure }) =>
      onFailure({
        ...failure,
        message: undecodedCopyOf(failure.message),
        delays: failure.delays.map((delay) => ({ ...delay })),
      }),
  };
}

/** The layers are typed for bytes; `ConsumerOptions` pairs the handler with its decoder. */
function decodedCopyOf({ decodedValue, ...message }: DecodedMessage): ConsumerMessage {
  return deepCopyWith(message, decodedValue) as ConsumerMessage;
}

function undecodedCopyOf({ decodedValue: _, ...message }: DecodedMessage): ConsumerMessage {
  return deepCopyOf(message);
}

/** A deduplicator may retry a transaction or a failed batch within one attempt. The handler may have changed the values by then. */
function valueRenewer(options: ResolvedOptions): (messages: readonly DecodedMessage[]) => Promise<void> {
  const delivered = new WeakSet<DecodedMessage>();
  return async (messages) => {
    for (const message of messages) {
      if (delivered.has(message)) message.decodedValue = await decodedValueOf(message, options);
      delivered.add(message);
    }
  };
}

/** The handler marks its copies, and the outer layers know only the originals. */
function markingOriginals(
  context: MessageContext,
  copies: readonly ConsumerMessage[],
  messages: readonly ConsumerMessage[],
): MessageContext {
  let originals: ReadonlyMap<ConsumerMessage<unknown>, ConsumerMessage> | undefined;
  const markDone: BatchMarks['markDone'] = (copy) => {
    originals ??= new Map(copies.map((each, index) => [each, messages[index]!]));
    const original = originals.get(copy);
    if (original !== undefined) return (context as MessageContext & BatchMarks).markDone(original);
    throw new ConfigError('markDone takes one of the message objects that the handler was given.', ['markDone']);
  };
  return changedContext(context, { ...context, markDone });
}
