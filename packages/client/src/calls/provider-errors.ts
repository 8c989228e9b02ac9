/** Classifies the errors that a call's function throws: whether the provider may have acted, and whether waiting can help. */

import { UnprocessableError } from '@sendonce/consumer';
import { fieldOf } from '@sendonce/kafka-protocol/common';

const maxErrors = 1_000;
const longestRetryAfterMs = 3_600_000;
/** The statuses of a refused request: any 4xx but 408 (timeout) and 409 (conflict with a running request), 503, and SMTP's 550 to 554. */
const refusingStatus = /^(4(?!08|09)\d\d|503|55[0-4])$/;
const neverConnected = /^(ECONNREFUSED|ENOTFOUND|EAI_AGAIN|UND_ERR_CONNECT_TIMEOUT)$/;
const brokenConnection = /^(ECONNRESET|EPIPE|UND_ERR_SOCKET)$/;
const interruption = new RegExp(`time_?d?_?out|abort|ConnectionError|^504$|${brokenConnection.source}`, 'i');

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
  const given = errorsIn(error).map((each) => Number(fieldOf(each, 'retryAfterMs')) || 0);
  return Math.min(Math.max(0, ...given), longestRetryAfterMs);
}

/** Whether the error shows that the provider has not acted. After any other error, the call's outcome is unknown. */
export function isRefusal(error: unknown, seen: Set<unknown> = new Set()): boolean {
  const stated = fieldOf(error, 'hadEffect');
  if (typeof stated === 'boolean') return !stated;
  if (seen.add(error).size > maxErrors || matches(brokenConnection, fieldOf(error, 'code'))) return false;
  const inner = innerErrorsOf(error).filter((each) => !seen.has(each));
  const areRefusals = (errors: unknown[]): boolean => errors.every((each) => isRefusal(each, seen));
  const status = statusOf(error);
  if (status === undefined && !hasNeverConnected(error)) return inner.length > 0 && areRefusals(inner);
  // A refusing status counts only if the inner errors are refusals too, since an application may wrap a lost response in a 503 of its own.
  // Inner values without a stack are ignored: they are parts of a response's body, and not errors.
  return (status === undefined || refusingStatus.test(String(status))) && areRefusals(inner.filter(hasStack));
}

/**
 * Whether the error is positive evidence that a request was cut off, or has acted. Only such evidence can make an event fail (see `Doubt`
 * in history.ts). An error that is missed here is still reported as an unknown outcome, so the patterns need not be complete.
 */
export function wasInterrupted(error: unknown): boolean {
  const signsOf = (each: unknown): unknown[] => [
    ...['code', 'name', 'type'].map((name) => fieldOf(each, name)),
    fieldOf(fieldOf(each, 'constructor'), 'name'),
    statusOf(each),
  ];
  return errorsIn(error).some(
    (each) => fieldOf(each, 'hadEffect') === true || signsOf(each).some((sign) => matches(interruption, sign)),
  );
}

function hasNeverConnected(error: unknown): boolean {
  // Stripe's SDK keeps only the error of its last try, in `detail`. If it has retried, an earlier try may have connected.
  if (matches(/was retried/, fieldOf(error, 'message'))) return false;
  return [error, fieldOf(error, 'detail')].some(
    (each) => matches(neverConnected, fieldOf(each, 'code')) || fieldOf(each, 'syscall') === 'connect',
  );
}

/** Returns the error's HTTP or SMTP status, from whichever field its client library uses. */
function statusOf(error: unknown): number | undefined {
  const response = fieldOf(error, 'response');
  return [
    ...['status', 'statusCode'].flatMap((name) => [fieldOf(error, name), fieldOf(response, name)]),
    fieldOf(error, 'responseCode'),
    fieldOf(fieldOf(error, '$metadata'), 'httpStatusCode'),
  ].find((each) => typeof each === 'number');
}

function matches(pattern: RegExp, value: unknown): boolean {
  return (typeof value === 'string' || typeof value === 'number') && pattern.test(String(value));
}

function hasStack(value: unknown): boolean {
  return typeof fieldOf(value, 'stack') === 'string';
}
