/** What the error of a call's function means. */
import { UnprocessableError } from '@sendonce/consumer';

const maxErrors = 1_000;
const longestRetryAfterMs = 3_600_000;
const lostResponse =
  /time_?d?_?out|abort|ConnectionError|PREMATURE_CLOSE|LENGTH_MISMATCH|^(ECONNRESET|EPIPE|UND_ERR_SOCKET|ERR_CANCELED|SyntaxError|504|524)$/i;

/** Anything can be thrown, and a getter may throw too. */
export function fieldOf(error: unknown, name: string): unknown {
  try {
    return (error as Readonly<Record<string, unknown>> | null | undefined)?.[name];
  } catch {
    return undefined;
  }
}

/** The error, its causes and the members of aggregates, the nearest first. */
export function errorsIn(error: unknown, isOpaque: (error: unknown) => boolean = () => false): unknown[] {
  const found = new Set([error]);
  for (const each of found) {
    if (found.size >= maxErrors || isOpaque(each)) continue;
    const members = fieldOf(each, 'errors');
    for (const inner of [fieldOf(each, 'cause'), ...(Array.isArray(members) ? members : [])])
      if (inner) found.add(inner);
  }
  return [...found];
}

/** Whether the error itself says that waiting cannot cure it, whatever its causes say. */
export function isPermanent(error: unknown): boolean {
  return error instanceof UnprocessableError || fieldOf(error, 'retriable') === false;
}

/** The error in it that says `retriable: true`, or `null`. */
export function retriableIn(error: unknown): unknown {
  return errorsIn(error, isPermanent).find((each) => fieldOf(each, 'retriable') === true) ?? null;
}

/** 0 if the error has none. */
export function retryAfterMsOf(error: unknown): number {
  const given = errorsIn(error).map((each) => Number(fieldOf(each, 'retryAfterMs')) || 0);
  return Math.min(Math.max(0, ...given), longestRetryAfterMs);
}

/** Whether the provider may have acted all the same: the request timed out or was aborted, or its response broke off or is unreadable. */
export function leavesDoubt(error: unknown): boolean {
  return errorsIn(error).some((each) => {
    const [code, status] = [fieldOf(each, 'code'), statusOf(each)];
    // Axios has one code for a 5xx and for a body that breaks off.
    if (code === 'ERR_BAD_RESPONSE' && Number(status) < 300) return true;
    // gRPC's codes are numbers.
    if (code === 4 && String(fieldOf(each, 'message')).includes('DEADLINE_EXCEEDED')) return true;
    return [code, status, ...['name', 'type', 'statusCode'].map((name) => fieldOf(each, name))]
      .concat(fieldOf(fieldOf(each, 'constructor'), 'name'))
      .some((value) => typeof value !== 'object' && lostResponse.test(String(value)));
  });
}

/** Wherever its HTTP client puts it. */
function statusOf(error: unknown): unknown {
  const response = fieldOf(error, 'response');
  return (
    fieldOf(error, 'status') ??
    fieldOf(response, 'status') ??
    fieldOf(response, 'statusCode') ??
    fieldOf(fieldOf(error, '$metadata'), 'httpStatusCode')
  );
}
