/**
 * Checks a result that an operator has given with `sendonce calls settle` against the call's schema.
 *
 * The schema is an argument of `fetchJson`, inside the call's function, so only running that function reveals it. But the function must
 * send nothing, and one that uses an SDK would. So:
 *
 * 1. When a call fails, its state notes whether the function has returned the very promise of a `fetchJson` with a schema. Such a function
 *    does nothing with the response, so the schema describes the call's result.
 * 2. The note is a digest of the function's source, since a deploy may have replaced the function by the time the call is settled.
 * 3. A run that finds an operator's result and a matching digest calls the function with a `fetchJson` that only keeps the schema.
 * 4. The handler gets the schema's output, as after a response. If the schema rejects the result, the run fails, and the state says that
 *    another result may replace this one.
 *
 * @limit Calls: A result of `sendonce calls settle` is checked only if the call has failed in a function such as
 * `({ fetchJson }) => fetchJson(url, { schema })`, and that function's code is unchanged. Any other function, including an `async` one, may
 * send further requests or reshape the response, which only running it would show. Its handler gets the result as it was typed. Keep such
 * steps outside the function. On Redis, a result is not checked either if it is settled while a request is in flight.
 */

import { hash } from 'node:crypto';
import type { ValueSchema } from '@sendonce/consumer';
import { isStandardSchema } from '@sendonce/consumer/internal';
import type { FetchJson } from '../model/call.ts';
import { rejectedSettlement } from './errors.ts';
import type { CallHistory, Outcome } from './history.ts';
import type { RequestOptions } from './http-request.ts';
import { checkedVerdict } from './http-result.ts';
import type { Request } from './request.ts';
import { encodeResult } from './result.ts';

export function digestOf(work: Request['work']): string {
  return hash('sha256', String(work), 'base64url').slice(0, 16);
}

/**
 * Returns the outcome that an operator's result gives the handler.
 * @throws {UnprocessableError} `CALL_RESULT` if the call's schema rejects the result.
 */
export async function checkedSettlement(
  { name, work }: Request,
  callKey: string,
  result: string | null,
  history: CallHistory,
): Promise<Outcome> {
  const { schemaIn, settlement } = history.settlementOf(name);
  const schema = schemaIn === digestOf(work) ? schemaOf(work, callKey) : null;
  if (schema === null) {
    if (settlement === 'rejected') throw rejectedSettlement(name, callKey, 'JSON that its schema has rejected');
    return { result };
  }
  const check = (text: string) => checkedVerdict(text, new Headers(), schema);
  let verdict = await check(result!);
  // JSON has no other way to say that the response had no body.
  if (verdict.kind !== 'result' && result === 'null') verdict = await check('');
  history.judgeSettlement(name, verdict.kind === 'result');
  if (verdict.kind !== 'result') throw rejectedSettlement(name, callKey, verdict.what);
  return { result: encodeResult(name, verdict.value) };
}

/** Returns the schema of the `fetchJson` whose promise the function returns, or `null`. That `fetchJson` sends nothing, and never ends. */
function schemaOf(work: Request['work'], idempotencyKey: string): ValueSchema<unknown> | null {
  const schemas = new Map<unknown, unknown>();
  const fetchJson = (_: unknown, init?: RequestOptions): Promise<never> => {
    const response = new Promise<never>(() => {});
    schemas.set(response, init?.schema);
    return response;
  };
  try {
    const returned = work({ idempotencyKey, signal: AbortSignal.abort(), fetchJson: fetchJson as FetchJson });
    Promise.resolve(returned).catch(() => {});
    const schema = schemas.get(returned);
    return isStandardSchema(schema) ? schema : null;
  } catch {
    return null;
  }
}
