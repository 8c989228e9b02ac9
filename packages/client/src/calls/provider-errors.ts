/** Classifies the errors that a call's function throws: whether the provider may have acted, and whether waiting can help. */

import { UnprocessableError } from '@sendonce/consumer';
import { retryAfterMsAmong } from '@sendonce/consumer/internal';
import { fieldOf } from '@sendonce/foundation';
import {
  hasLostConnection,
  showsDoubt,
  showsInterruption,
  showsRefusal,
  statusOf,
  wasRetried,
} from './error-shapes.ts';

const maxErrors = 1_000;

/** Returns the error, its causes and the members of aggregates, the nearest first. It does not look inside an error that `isOpaque`. */
export function errorsIn(error: unknown, isOpaque: (error: unknown) => boolean = () => false): unknown[] {
  const found = new Set([error]);
  for (const each of found) {
    if (found.size >= maxErrors || isOpaque(each)) continue;
    for (const inner of innerErrorsOf(each)) found.add(inner);
  }
  return [...found];
}

function innerErrorsOf(error: unknown): unknown[] {
  const members = fieldOf(error, 'errors');
  return [fieldOf(error, 'cause'), ...(Array.isArray(members) ? members : [])].filter(Boolean);
}

/** Whether the error itself says that waiting cannot cure it, whatever its causes say. */
export function isPermanent(error: unknown): boolean {
  return error instanceof UnprocessableError || fieldOf(error, 'retriable') === false;
}

/** Returns the nearest error within `error` that has `retriable: true`, or `null`. The causes of a permanent error do not count. */
export function retriableIn(error: unknown): unknown {
  return errorsIn(error, isPermanent).find((each) => fieldOf(each, 'retriable') === true) ?? null;
}

/** Returns the longest `retryAfterMs` of the error and those inside it, but at most an hour, or 0 if none has one. */
export function retryAfterMsOf(error: unknown): number {
  return retryAfterMsAmong(errorsIn(error));
}

/** Whether the error shows that the provider has not acted. After any other error, the call's outcome is unknown. */
export function isRefusal(error: unknown): boolean {
  return evidenceIn(error, new Set()) === 'refusal';
}

/** Whether the provider has responded with status 402, which is about the payment itself. Other refusals may come from a gateway. */
export function isDeclined(error: unknown): boolean {
  return hasStatus(error, 402);
}

/** Whether a handler may well conclude from the error that the call has had no effect, although it says nothing about an earlier request. */
export function looksRefused(error: unknown): boolean {
  if (isDeclined(error)) return false;
  return isRefusal(error) || hasStatus(error, 503) || (retriableIn(error) !== null && !wasInterrupted(error));
}

function hasStatus(error: unknown, status: number): boolean {
  return errorsIn(error).some((each) => statusOf(each) === status);
}

/**
 * Whether the error is positive evidence that a request was cut off, or has acted, so that a handler cannot take it for a refusal. An error
 * that is missed here still leaves the outcome unknown, so the patterns need not be complete.
 */
export function wasInterrupted(error: unknown): boolean {
  return errorsIn(error).some((each) => fieldOf(each, 'hadEffect') === true || showsInterruption(each));
}

/** What an error and those inside it show: that the provider has not acted, that it may have, or neither. */
type Evidence = 'refusal' | 'doubt' | 'nothing';

function evidenceIn(error: unknown, seen: Set<unknown>): Evidence {
  const stated = fieldOf(error, 'hadEffect');
  if (typeof stated === 'boolean') return stated ? 'doubt' : 'refusal';
  if (seen.add(error).size > maxErrors || hasLostConnection(error) || wasRetried(error)) return 'doubt';
  const inner = innerErrorsOf(error).filter((each) => !seen.has(each));
  const evidenceOf = (errors: unknown[]): Evidence[] => errors.map((each) => evidenceIn(each, seen));
  // An application may wrap a lost response in a 400 of its own, so an inner error that shows a doubt outweighs a refusal. Inner values
  // without a stack are ignored: they are parts of a response's body, and not errors.
  if (showsRefusal(error)) return evidenceOf(inner.filter(hasStack)).includes('doubt') ? 'doubt' : 'refusal';
  if (statusOf(error) !== undefined) return 'doubt';
  const found = evidenceOf(inner);
  if (found.length > 0 && found.every((each) => each === 'refusal')) return 'refusal';
  return found.includes('doubt') || showsDoubt(error) ? 'doubt' : 'nothing';
}

function hasStack(value: unknown): boolean {
  return typeof fieldOf(value, 'stack') === 'string';
}
