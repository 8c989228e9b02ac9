import { guarded, runWrapped } from '@sendonce/foundation';
import type { AttemptWatch } from '../model/watch.ts';
import type { ResolvedOptions } from '../options.ts';
import { AttemptFailure, type Step } from './delivery.ts';

/** Reports each attempt to the `onAttempt` hook, and runs the attempt inside the `AttemptWatch` that the hook returns. */
export function attemptHooks(next: Step, { hooks, handleBatch }: ResolvedOptions): Step {
  if (!hooks.mayWatch) return next;
  const isBatch = handleBatch !== undefined;
  return (delivery) => {
    const watch = hooks.attemptStarted({
      messages: [...delivery.messages],
      attempt: delivery.context.attempt,
      isBatch,
      ...(delivery.givenUp && { isGiveUp: true }),
    });
    return watch === undefined ? next(delivery) : runWatched(watch, () => next(delivery));
  };
}

async function runWatched(watch: AttemptWatch, work: () => unknown): Promise<void> {
  try {
    await runWrapped((start) => watch.run?.(start), work);
  } catch (thrown) {
    const failure = AttemptFailure.of(thrown);
    failure.watch = watch;
    guarded(() => watch.onEnded?.({ error: failure.error }));
    throw failure;
  }
  guarded(() => watch.onEnded?.(null));
}
