import { guarded, runWrapped } from '@sendonce/foundation';
import type { AttemptWatch } from '../model/watch.ts';
import type { ConsumerHooks, ConsumerWatch } from './hooks.ts';

/**
 * Combines several sets of hooks, which are called in the given order: `hooks: combineConsumerHooks(telemetry.consumerHooks, own)`. Each
 * hook is called even if another throws. Where several sets wrap an attempt with `AttemptWatch.run`, the earliest is outermost.
 */
export function combineConsumerHooks(...all: readonly ConsumerHooks[]): ConsumerHooks {
  return {
    onEvent: (event) => void callEach(all, (hooks) => hooks.onEvent?.(event)),
    onConsumerStarted: (consumer) => joinConsumerWatches(callEach(all, (hooks) => hooks.onConsumerStarted?.(consumer))),
  };
}

function joinConsumerWatches(watches: readonly ConsumerWatch[]): ConsumerWatch {
  return {
    onEvent: (event) => void callEach(watches, (watch) => watch.onEvent?.(event)),
    onAttempt: (attempt) => joinAttemptWatches(callEach(watches, (watch) => watch.onAttempt?.(attempt))),
    onClosed: () => void callEach(watches, (watch) => watch.onClosed?.()),
  };
}

function joinAttemptWatches(watches: readonly AttemptWatch[]): AttemptWatch | undefined {
  if (watches.length < 2) return watches[0];
  const nested = (work: () => void, wrap: (watch: AttemptWatch, inner: () => void) => unknown): void =>
    watches.reduceRight((inner, watch) => () => runWrapped((start) => wrap(watch, start), inner), work)();
  return {
    run: (work) => nested(work, (watch, inner) => watch.run?.(inner)),
    onEnded: (failure) => void callEach(watches, (watch) => watch.onEnded?.(failure)),
    runPolicy: (work, message) => nested(work, (watch, inner) => watch.runPolicy?.(inner, message)),
    runReports: (work, message) => nested(work, (watch, inner) => watch.runReports?.(inner, message)),
  };
}

/** Calls `call` for each item, ignoring errors, and returns the results that are not `undefined`. */
function callEach<T, Result>(all: readonly T[], call: (each: T) => Result | undefined): Result[] {
  return all.map((each) => guarded(() => call(each))).filter((result) => result !== undefined);
}
