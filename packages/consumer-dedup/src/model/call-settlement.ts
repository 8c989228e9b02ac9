// How an operator's answer about a call changes its event's rows. The rows also steer the handler's next run (see `history.ts` of the
// client), so adding a result or deleting the rows is not enough:
//
// - A failure that the handler caught is stored, so that the next run takes the same fallback. Forgetting the call keeps it. Otherwise that
//   run would try the first provider again, although the fallback has paid.
// - A result replaces the failure of the call's last request, so that the handler gets the result.
// - A finished call whose `startStep` is 0 may be skipped. A call that an operator has confirmed may not, or a handler that has since
//   taken another way to the same effect would pay again.
// - Only the handler has the call's schema. It checks a result that is marked as given, and one that it has rejected may be replaced.

import { isDeepStrictEqual } from 'node:util';
import { ConfigError, escapeJson } from '@sendonce/foundation';
import type { InspectedEvent } from './call-inspection.ts';
import { type CallRow, callsIn, type StoredCallState, statePrefix, stateRowOf } from './call-rows.ts';

/** The most bytes of JSON that a call's result may have. */
export const maxCallResultBytes = 65_536;

/** A request that was sent longer ago has timed out, with the default `timeoutMs`, or its process has died. */
const underWayMs = 60_000;

const refusal = (message: string): ConfigError => new ConfigError(message, ['result']);

/**
 * Returns an operator's JSON in the form in which it is stored. No error quotes it, since it may hold a secret.
 * @throws {ConfigError}
 */
export function readCallResult(text: string): string {
  let isRounded = false;
  let json: string;
  try {
    json = JSON.stringify(JSON.parse(text), (_, value: unknown) => {
      isRounded ||= typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER;
      return value;
    });
  } catch {
    throw refusal(`The result must be the JSON of what the call returns, such as {"id":"tr_1"}, or null.`);
  }
  if (isRounded) throw refusal('The result has a number that JavaScript would round. Put it in double quotes.');
  const bytes = Buffer.byteLength(json);
  if (bytes > maxCallResultBytes)
    throw refusal(`The result has ${bytes} bytes, and the limit is ${maxCallResultBytes}. Keep what the handler uses.`);
  return escapeJson(json);
}

/**
 * Returns the event's rows after the call `name` has got `result`, or `null` if it has that result already.
 * @throws {ConfigError} if no handler would get the result.
 */
export function withCallResult({ rows, handled }: InspectedEvent, name: string, result: string): CallRow[] | null {
  const { resultRow: stored, state } = callsIn(rows).get(name) ?? {};
  const resultRow = state?.settlement === 'rejected' ? undefined : stored;
  if (resultRow !== undefined && isDeepStrictEqual(JSON.parse(resultRow.result ?? 'null'), JSON.parse(result)))
    return null;
  if (handled !== null)
    throw refusal(
      'Its event is handled, so no handler would get the result. Book or undo the effect, and forget the call.',
    );
  if (resultRow !== undefined)
    throw refusal('The call has another result, which is final. "sendonce calls list --values" shows it.');
  if (state === undefined) throw refusal('The call is no longer recorded.');
  const failures = state.failures.filter(({ step }) => step < state.startStep);
  const startStep = Math.max(1, state.startStep);
  const settled: StoredCallState = { ...withoutDoubt(state), startStep, failures, settlement: 'given' };
  return [...without(rows, name), stateRowOf(name, settled), { name, result }];
}

/**
 * Returns the event's rows once the call `name` counts as never having had an effect, or `null` if that changes nothing.
 * @throws {ConfigError} if the call's request is under way.
 */
export function withCallForgotten({ rows, handled }: InspectedEvent, name: string): CallRow[] | null {
  const call = callsIn(rows).get(name);
  if (call === undefined) return null;
  const { resultRow, state } = call;
  if (handled === null && resultRow === undefined && Date.now() - (state?.sentAtMs ?? 0) < underWayMs) {
    throw new ConfigError(
      'A request of this call may still be under way, and have an effect. Skip its event, or wait until the request has ended, and then ask the provider again.',
      ['forget'],
    );
  }
  if (handled !== null || !state?.failures.length) return without(rows, name);
  if (resultRow === undefined && !state.isInDoubt && !state.hadOtherPayload) return null;
  const refused = { ...withoutDoubt(state), endStep: undefined, hadOtherPayload: undefined, settlement: undefined };
  return [...without(rows, name), stateRowOf(name, refused)];
}

function withoutDoubt(state: StoredCallState): StoredCallState {
  return { ...state, isInDoubt: false, sentAtMs: undefined, whyResultLost: undefined, failedResponse: undefined };
}

function without(rows: readonly CallRow[], name: string): CallRow[] {
  return rows
    .filter((row) => row.name !== name && row.name !== statePrefix + name)
    .map((row) => ({ name: row.name, result: row.result }));
}
