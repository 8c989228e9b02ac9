import type { CallRecord, CallRecords, CallState, FoundCalls, Transaction } from '@sendonce/postgres';
import { isSamePayload } from '../key/fingerprint.ts';
import { derivationKeyOf } from '../legacy/alias-reader.ts';
import { type CallRow, callsIn, type StoredCallState, statePrefix } from '../model/call-rows.ts';
import { type CallingTransaction, type CallStore, type EventId, KeyTaken } from '../model/calls.ts';
import type { Entry } from './batch-plan.ts';
import { type CallForecast, unlessNotSetUp } from './call-forecast.ts';

const noCalls: FoundCalls = new Map();

/** The call records of one event, in one transaction. */
export class EventCalls implements CallRecords {
  found: FoundCalls | null = null;
  readonly #store: CallStore;
  readonly #transaction: Transaction<unknown>;
  readonly #entry: Entry<unknown>;
  readonly #id: EventId;
  readonly #forecast: CallForecast;
  #finding: Promise<FoundCalls> | undefined;

  /** `claim` resolves to whether the key is still new. */
  constructor(
    transaction: CallingTransaction,
    entry: Entry<unknown>,
    forecast: CallForecast,
    claim: () => Promise<boolean>,
  ) {
    this.#store = transaction.calls;
    this.#entry = entry;
    this.#id = { namespace: forecast.namespace, key: derivationKeyOf(entry) };
    this.#forecast = forecast;
    this.#transaction = transaction.allowCalls(async () => {
      if (!(await claim())) throw new KeyTaken();
    });
  }

  /** Before the handler. Resolves to whether the key is known to be new, so that its claim can wait for the handler's first statement. */
  async lookAhead(): Promise<boolean> {
    const found = await this.#store.lookUp(this.#id).catch(unlessNotSetUp);
    if (found === null || found.isProcessed) return false;
    this.found = this.#decode(found.rows);
    return true;
  }

  get runningWrites(): Promise<void> | null {
    return this.#transaction.suspension.runningWrites;
  }

  admit(name: string): void {
    this.#forecast.noteCall();
    this.#transaction.suspension.admit(name);
  }

  during<T>(name: string, work: (found: FoundCalls) => Promise<T>): Promise<T> {
    return this.#transaction.suspension.during(name, () => {
      if (this.found !== null) return work(this.found);
      this.#finding ??= this.#store
        .lookUp(this.#id)
        .then(({ isProcessed, rows }) => (isProcessed ? Promise.reject(this.#taken()) : this.#decode(rows)));
      return this.#finding.then(work);
    });
  }

  async write(states: ReadonlyMap<string, CallState>, keepMs: number): Promise<void> {
    const { fingerprint, note } = this.#entry;
    const rows = Array.from(states, ([name, state]) => {
      const stored: StoredCallState = { ...state, fingerprint: fingerprint?.toString('base64') ?? null, note };
      return { name: statePrefix + name, result: JSON.stringify(stored) };
    });
    if ((await this.#store.write(this.#id, rows, keepMs)) === null) throw this.#taken();
  }

  async record(name: string, result: string | null): Promise<string | null> {
    const rows = await this.#store.write(this.#id, [{ name, result }], 0);
    // The handler's next statement or call finds the duplicate.
    return rows === null ? result : rows[0]!.result;
  }

  removeWithCommit(names: readonly string[]): void {
    this.#store.removeWithCommit(
      this.#transaction,
      this.#id,
      names.flatMap((name) => [name, statePrefix + name]),
    );
  }

  onEnd(listener: (isCommitted: boolean) => Promise<void>): void {
    this.#transaction.onEnd(listener);
  }

  #taken(): KeyTaken {
    const error = new KeyTaken();
    this.#transaction.suspension.fail(error);
    return error;
  }

  #decode(rows: readonly CallRow[]): FoundCalls {
    if (rows.length === 0) return noCalls;
    const found = new Map<string, CallRecord>();
    for (const [name, { resultRow, state }] of callsIn(rows)) {
      const fingerprint = state?.fingerprint ? Buffer.from(state.fingerprint, 'base64') : null;
      found.set(name, {
        ...(resultRow && { result: resultRow.result }),
        ...(state && { state, isOfOtherPayload: !isSamePayload(this.#entry, { fingerprint, note: state.note }) }),
      });
    }
    return found;
  }
}
