import { ConfigError } from '@sendonce/producer-core/transport';
import { retryForever } from '../model/failure-policy.ts';
import type { BatchMarks, MessageContext } from '../model/handler.ts';
import { type ConsumerMessage, deepCopyOf, shallowCopyOf } from '../model/message.ts';
import type { ResolvedOptions } from '../options.ts';
import { allEnded } from '../time/all-ended.ts';
import { changedContext } from '../work/context.ts';

/**
 * The innermost layer: application code gets its own records and arrays, so that what it assigns, sorts or removes changes neither the offset
 * that is committed nor the record that is retried or dead-lettered.
 */
export function withCopies(options: ResolvedOptions): ResolvedOptions {
  const { handle, handleBatch, onFailure, dedup, transactions } = options;
  // Copying the bytes halves the rate of an empty handler, so it is left out where only the handler ever reads them.
  const isOnlyReader = onFailure === retryForever && dedup === undefined && transactions === undefined;
  const copyOf = isOnlyReader ? shallowCopyOf : deepCopyOf;
  return {
    ...options,
    handle: handle && ((message, context) => handle(copyOf(message), context)),
    handleBatch:
      handleBatch &&
      (async (messages, context) => {
        const copies = messages.map(copyOf);
        const returned = await handleBatch([...copies], markingOriginals(context, copies, messages));
        // `messages.map(async …)` without `Promise.all` would otherwise be committed, or retried, while it runs.
        if (Array.isArray(returned)) await allEnded(returned);
      }),
    onFailure: (failure) =>
      onFailure({
        ...failure,
        message: deepCopyOf(failure.message),
        delays: failure.delays.map((delay) => ({ ...delay })),
      }),
  };
}

/** The handler marks its copies, and the outer layers know only the originals. */
function markingOriginals(
  context: MessageContext,
  copies: readonly ConsumerMessage[],
  messages: readonly ConsumerMessage[],
): MessageContext {
  let originals: ReadonlyMap<ConsumerMessage, ConsumerMessage> | undefined;
  const markDone: BatchMarks['markDone'] = (copy) => {
    originals ??= new Map(copies.map((each, index) => [each, messages[index]!]));
    const original = originals.get(copy);
    if (original !== undefined) return (context as MessageContext & BatchMarks).markDone(original);
    throw new ConfigError('markDone takes one of the message objects that the handler was given.', ['markDone']);
  };
  return changedContext(context, { ...context, markDone });
}
