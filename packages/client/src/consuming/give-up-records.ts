/**
 * What keeps `handle` from paying after `onGiveUp` has refunded.
 *
 * The hook's commit marks the event's key as done, which settles the matter. But its calls, and on Redis its events and its own writes, take
 * effect before that. After a crash or a dead letter, the event would get fresh attempts, and `handle` might now succeed. So:
 *
 * 1. Before the hook starts, a *marker* is stored among the event's call records, as a call in doubt. It holds the handler's error. Like any
 *    such write, it also stops another consumer's run that has read the records before. On Postgres, the hook then waits for a run that
 *    holds the event's key, whose snapshot may hide the marker.
 * 2. A run of `handle` that finds the marker does not start, and the event goes to the hook again.
 * 3. The hook's commit removes the marker. A hook that fails withdraws it only if the hook has had no effect.
 *
 * The hook's calls are stored beside the handler's, with the marker's name as their prefix. They thus have call keys of their own, and the
 * rules for reruns apply among them alone.
 */
import { giveUpMarker } from '@sendonce/consumer-dedup/internal';
import type { CallRecord, CallRecords, CallState, FoundCalls, PermitQuery } from '@sendonce/postgres';
import { decodeError, encodeError } from '../calls/recorded-error.ts';

/** Returns the name under which a call of the hook is stored. */
export const storedName = (name: string): string => `${giveUpMarker} ${name}`;

const isOfGiveUp = (name: string): boolean => name === giveUpMarker || name.startsWith(storedName(''));
const mayHaveActed = ({ result, state }: CallRecord): boolean => result !== undefined || state?.isInDoubt === true;

/** Whether an earlier run of `onGiveUp` may have had an effect. */
export function hasBegunGiveUp(found: FoundCalls): boolean {
  return [...found].some(([name, record]) => isOfGiveUp(name) && mayHaveActed(record));
}

/** Whether something may have been done for an event with the same idempotency key and another payload. */
export function hasConflict(found: FoundCalls): boolean {
  return [...found.values()].some((record) => record.isOfOtherPayload && mayHaveActed(record));
}

/** Returns a copy of the error with which the event was given up. */
export function recordedErrorIn(found: FoundCalls): unknown {
  return decodeError(found.get(giveUpMarker)?.state?.failures[0]?.error);
}

export function handlersCallsIn(found: FoundCalls): FoundCalls {
  return new Map([...found].filter(([name]) => !isOfGiveUp(name)));
}

/** The event's call records as one run of `onGiveUp` sees them: only the hook's own calls, by the names that it has given them. */
export class GiveUpRecords implements CallRecords {
  readonly found: FoundCalls;
  readonly #records: CallRecords;
  readonly #admit: (name: string) => void;
  readonly #inDoubt = new Set<string>();
  readonly #succeeded = new Set<string>();
  #settled: readonly string[] = [];
  #listener: ((isCommitted: boolean) => Promise<void>) | undefined;

  /** `admit` throws if the hook may not make a call. */
  constructor(records: CallRecords, all: FoundCalls, admit: (name: string) => void) {
    const prefix = storedName('');
    this.#records = records;
    this.#admit = admit;
    this.found = new Map(
      [...all].filter(([name]) => name.startsWith(prefix)).map(([name, record]) => [name.slice(prefix.length), record]),
    );
    for (const [name, { result, state }] of this.found) {
      if (result !== undefined) this.#succeeded.add(name);
      if (state?.isInDoubt) this.#inDoubt.add(name);
    }
  }

  /** Whether a call of the hook may have had an effect, in this run or an earlier one. */
  get hasActed(): boolean {
    return this.#inDoubt.size + this.#succeeded.size > 0;
  }

  get storedUnder(): Buffer | null {
    return this.#records.storedUnder;
  }

  get runningWrites(): Promise<void> | null {
    return this.#records.runningWrites;
  }

  takePermit(query: PermitQuery): Promise<number> {
    return this.#records.takePermit(query);
  }

  admit(name: string): void {
    this.#admit(name);
    this.#records.admit(name);
  }

  during<T>(name: string, work: (found: FoundCalls) => Promise<T>): Promise<T> {
    return this.#records.during(name, () => work(this.found));
  }

  async write(states: ReadonlyMap<string, CallState>, keepMs: number): Promise<void> {
    for (const [name, { isInDoubt }] of states) if (isInDoubt) this.#inDoubt.add(name);
    await this.#records.write(new Map([...states].map(([name, state]) => [storedName(name), state])), keepMs);
    for (const [name, { isInDoubt }] of states) if (!isInDoubt) this.#inDoubt.delete(name);
  }

  record(name: string, result: string | null, isLate?: boolean, onSecond?: () => void): Promise<string | null> {
    this.#succeeded.add(name);
    return this.#records.record(storedName(name), result, isLate, onSecond);
  }

  /** Only notes the names, since the records must be removed together: see {@link finishWithCommit}. */
  removeWithCommit(names: readonly string[]): void {
    this.#settled = names;
  }

  onEnd(listener: (isCommitted: boolean) => Promise<void>): void {
    this.#listener = listener;
  }

  /** Tells the hook's calls that the transaction has ended. */
  async ended(isCommitted: boolean): Promise<void> {
    await this.#listener?.(isCommitted);
  }

  /** Has the commit remove the marker, the hook's settled calls, and these calls of the handler. */
  finishWithCommit(ofHandler: readonly string[]): void {
    this.#records.removeWithCommit([giveUpMarker, ...this.#settled.map(storedName), ...ofHandler]);
  }
}

/** The marker's state. A marker that is withdrawn looks like a refused call, which hinders no run, and goes with the next commit. */
export function markerOf(given: { readonly error: unknown } | 'withdrawn', nowMs: number): Map<string, CallState> {
  const failures = given === 'withdrawn' ? [] : [{ step: 2, error: encodeError(given.error) }];
  return new Map([[giveUpMarker, { startedAtMs: nowMs, startStep: 1, isInDoubt: given !== 'withdrawn', failures }]]);
}
