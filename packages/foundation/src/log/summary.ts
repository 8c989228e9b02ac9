/**
 * `health()` is served over HTTP, and no masking makes the text of an application's or a driver's error safe for that. So an error of ours
 * that quotes such a text also has a summary, which names the quoted error only by its code. The log gets the message.
 */

import { SendonceError } from '../errors/errors.ts';
import { causesOf, fieldOf } from '../errors/thrown.ts';
import { sharedByCopies } from '../runtime/platform/shared-state.ts';
import { masked } from './masked.ts';

const summaries: WeakMap<object, string> = sharedByCopies('error summaries', new WeakMap());
const identifier = /^[\w.-]{1,60}$/;

/** Returns the first code among an error and its causes, or else the first class name. The codes in `ignored` are passed over. */
export function errorCodeOf(error: unknown, ignored: readonly string[] = []): string | null {
  const chain = [error, ...causesOf(error)].filter((each) => !ignored.includes(fieldOf(each, 'code') as string));
  const candidates = ['code', 'name'].flatMap((field) => chain.map((each) => fieldOf(each, field)));
  return candidates.find((each): each is string => typeof each === 'string' && identifier.test(each)) ?? null;
}

/** Names an error in a summary. Even a `SendonceError` may have been written by the application, so only a summary is trusted. */
export function labelOf(error: unknown): string {
  const own = [error, ...causesOf(error)].find((each) => summaries.has(each as object));
  const code = errorCodeOf(error) ?? 'Error';
  const label = code === 'Error' ? 'an error without a code' : code.endsWith('Error') ? code : `error ${code}`;
  return summaries.get(own as object) ?? label;
}

/** Gives `error` its summary. Without one, it declares that the message quotes no other error and no event. */
export function withSummary<Thrown extends Error>(error: Thrown, summary: string = error.message): Thrown {
  summaries.set(error, summary);
  return error;
}

/** Returns an error whose message is `describe(quote)`. In its summary, the cause's label takes the place of the quote. */
export function quotingError(
  describe: (quote: string) => string,
  quote: string,
  options: ConstructorParameters<typeof SendonceError>[1],
): SendonceError {
  return withSummary(new SendonceError(describe(quote), options), describe(labelOf(options.cause)));
}

/** Returns the text for `health()` of an error that one of sendonce's own requests has thrown. */
export function summaryOf(error: unknown): string {
  return masked(error instanceof SendonceError && !summaries.has(error) ? error.message : labelOf(error));
}
