import { allEnded } from '@sendonce/kafka-protocol/common';
import { ResultError } from '../model/errors.ts';

/**
 * One result for each of `fresh`, from what a batch handler returned. `given` is the handler's own copy of `fresh` as it left it: if it
 * sorted that in place, its results are in the new order.
 */
export async function batchResults<M, R>(
  fresh: readonly M[],
  given: readonly M[],
  returned: unknown,
): Promise<readonly (R | undefined)[]> {
  if (!Array.isArray(returned)) return fresh.map(() => undefined);
  // `messages.map(async …)` without `Promise.all` must end before the claim is committed or rolled back.
  const results: readonly R[] = returned.some(isThenable) ? await allEnded(returned) : returned;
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
