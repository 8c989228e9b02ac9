import { readCallResult } from '@sendonce/consumer-dedup/internal';
import { ConfigError } from '@sendonce/foundation';
import { callLine, textOf } from '../model/key-text.ts';
import { exitCodes, type Report, type Session } from '../model/session.ts';
import { counted } from '../model/text.ts';
import { forgetCalls, type Settlement, settleCall } from '../reports/settle.ts';
import type { StoreFlags, Stores } from '../reports/stores.ts';
import { coverageLines, openCallStores } from './calls.ts';

export interface SettleFlags extends StoreFlags {
  readonly result?: string;
  readonly forget?: boolean;
  readonly group?: string;
  readonly name?: string;
  readonly force?: boolean;
}

const uuid = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/;

export async function settle(callKey: string | undefined, flags: SettleFlags, session: Session): Promise<Report> {
  const { result, forget = false, group, name, force = false } = flags;
  if ((result !== undefined) === forget)
    throw new ConfigError('Pass either --result, if the call happened, or --forget.', ['result', 'forget']);
  if (force && !forget) throw new ConfigError('--force needs --forget.', ['force']);
  const isOne = callKey !== undefined && group === undefined && name === undefined;
  const areMany = callKey === undefined && group !== undefined && name !== undefined && forget;
  if (!isOne && !areMany)
    throw new ConfigError('Pass either a call key, or --group and --name with --forget.', ['call-key']);
  await using stores = await openCallStores(flags, session);
  return await (isOne ? settleOne(stores, callKey, result ?? null, force) : forgetMany(stores, group!, name!, force));
}

/** `json` is the operator's text, or `null` to forget the call. */
export async function settleOne(stores: Stores, given: string, json: string | null, force: boolean): Promise<Report> {
  const callKey = given.trim().toLowerCase();
  if (!uuid.test(callKey))
    throw new ConfigError('A call key is a UUID, as "sendonce calls list" prints it.', ['call-key']);
  const settlement = await settleCall(stores, callKey, json === null ? null : readCallResult(json), force);
  const { state, others, searched, unknown } = settlement;
  if (state !== 'not-found') {
    const lines = others.map((call) => `Its event also has the ${callLine(call)}.`);
    return { json: settlement, lines: [resultText(settlement), ...lines], exitCode: exitCodes.done };
  }
  const isPartial = unknown.length > 0 || searched.length === 0;
  const missing = 'Found no call with this call key, so nothing was changed. It may be settled already.';
  return {
    json: settlement,
    lines: [missing, ...coverageLines(settlement)],
    exitCode: isPartial ? exitCodes.unknown : json === null ? exitCodes.done : exitCodes.failed,
  };
}

function resultText({ state, name, isHandled }: Settlement): string {
  const call = `the call "${textOf(name)}"`;
  const next = isHandled ? '' : ' If its event is a dead letter, replay it.';
  if (state === 'unchanged') return `Nothing was changed: ${call} is settled in this way already.${next}`;
  if (state === 'recorded')
    return `Recorded the result of ${call}. If its event runs again, the handler gets it.${next}`;
  return `Forgot ${call}.${isHandled ? '' : ' If its event runs again, the handler may send it again, or go on without it.'}`;
}

async function forgetMany(stores: Stores, group: string, name: string, includesOpen: boolean): Promise<Report> {
  const json = await forgetCalls(stores, { group, name, includesOpen });
  const { forgotten, left, searched, unknown } = json;
  return {
    json,
    lines: [
      `Forgot ${counted(forgotten, 'call')}.`,
      ...(left.open > 0 ? [`Left ${left.open} of unfinished events. Add --force to forget those too.`] : []),
      ...(left.recent > 0 ? [`Left ${left.recent} that may be in flight.`] : []),
      ...coverageLines(json),
    ],
    exitCode: unknown.length > 0 || searched.length === 0 ? exitCodes.unknown : exitCodes.done,
  };
}
