import { guarded, runWrapped } from '../model/guarded.ts';
import type { MessageContext } from '../model/handler.ts';
import type { ConsumerMessage } from '../model/message.ts';
import type { AttemptPreview, AttemptWatch } from '../model/watch.ts';
import type { ResolvedOptions } from '../options.ts';

const everyMessage: AttemptPreview = (messages, attempt) => ({ messages, attempt });

/** The outermost layer: reports each attempt to `onAttempt`, and runs it and its failure policy inside the returned watch. */
export function withAttemptHooks(options: ResolvedOptions): ResolvedOptions {
  const { hooks, handle, handleBatch, onFailure, previewAttempt = everyMessage } = options;
  if (!hooks.mayWatch) return options;
  const isBatch = handleBatch !== undefined;
  /** The watch of each message's last failed attempt. */
  const failedIn = new WeakMap<ConsumerMessage, AttemptWatch>();

  const watched = async (watch: AttemptWatch, messages: readonly ConsumerMessage[], work: () => unknown) => {
    try {
      await runWrapped((start) => watch.run?.(start), work);
    } catch (error) {
      for (const message of messages) failedIn.set(message, watch);
      guarded(() => watch.onEnded?.({ error }));
      throw error;
    }
    guarded(() => watch.onEnded?.(null));
  };
  const attempt = (given: readonly ConsumerMessage[], context: MessageContext, work: () => unknown): unknown => {
    const next = previewAttempt(given, context.attempt);
    if (next === null) return work();
    const watch = hooks.attemptStarted({ messages: [...next.messages], attempt: next.attempt, isBatch });
    return watch === undefined ? work() : watched(watch, next.messages, work);
  };

  return {
    ...options,
    handle: handle && ((message, context) => attempt([message], context, () => handle(message, context))),
    handleBatch:
      handleBatch && ((messages, context) => attempt(messages, context, () => handleBatch(messages, context))),
    onFailure: (failure) =>
      runWrapped(
        (start) => failedIn.get(failure.message)?.runPolicy?.(start, failure.message),
        () => onFailure(failure),
      ),
  };
}
