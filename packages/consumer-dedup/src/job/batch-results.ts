import { allEnded } from '@sendonce/foundation';
import { ResultError } from '../model/errors.ts';

/** A handler may return `messages.map(async …)` without `Promise.all`. Those promises must settle before the claim commits or rolls back. */
export function settled(returned: unknown): unknown {
  return Array.isArray(returned) && returned.some(isThenable) ? allEnded(returned) : returned;
}

/**
 * Turns what a batch handler returned into one result for each message of `fresh`. `given` is the copy of `fresh` that the handler
 * received. If the handler sorted that copy in place, its results are in the new order, and are mapped back.
 */
export function batchResults<M, R>(
  fresh: readonly M[],
  given: readonly M[],
  results: unknown,
): readonly (R | undefined)[] {
  if (!Array.isArray(results)) return fresh.map(() => undefined);
  if (results.length !== fresh.length) {
    throw new ResultError(
      `the handler was given ${fresh.length} messages and returned ${results.length} results; return one each, or nothing`,
    );
  }
  if (given.every((message, index) => message === fresh[index])) return results;
  const byMessage = new Map(given.map((message, index) => [message, results[index]]));
  const isReordered = given.length === fresh.length && fresh.every((message) => byMessage.has(message));
  return isReordered ? fresh.map((message) => byMessage.get(message)) : results;
}

function isThenable(value: unknown): boolean {
  return typeof (value as Partial<PromiseLike<unknown>> | null | undefined)?.then === 'function';
}
