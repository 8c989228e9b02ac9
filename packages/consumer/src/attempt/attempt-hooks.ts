import { guarded, runWrapped } from '@sendonce/foundation';
import type { AttemptWatch } from '../model/watch.ts';
import type { ResolvedOptions } from '../options.ts';
import { AttemptFailure, type Delivery, type Step } from './delivery.ts';

/** Reports the attempt to the `onAttempt` hook, and runs `next` inside the `AttemptWatch` that the hook returns. */
export function withAttemptHook(delivery: Delivery, { hooks, handleBatch }: ResolvedOptions, next: Step): unknown {
  const watch = hooks.attemptStarted({
    messages: [...delivery.messages],
    attempt: delivery.context.attempt,
    isBatch: handleBatch !== undefined,
    ...(delivery.givenUp && { isGiveUp: true }),
  });
  return watch === undefined ? next(delivery) : runWatched(watch, () => next(delivery));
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
