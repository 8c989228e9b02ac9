import { type CallLog, type CallLogStore, type LogCompletion, revised, rowsOf } from '../model/call-logs.ts';
import type { EventId } from '../model/calls.ts';

/** The calls that a handler has settled by returning. It holds no message, since it is remembered for as long as the key is unmarked. */
export class SettledCalls {
  readonly #store: CallLogStore;
  readonly #event: EventId;
  readonly #seen: CallLog;
  readonly #names: readonly string[];

  constructor(store: CallLogStore, event: EventId, seen: CallLog, names: readonly string[]) {
    this.#store = store;
    this.#event = event;
    this.#seen = seen;
    this.#names = names;
  }

  /**
   * Marks the event's key as done and removes the calls' records. Resolves to false if the claim is lost. A changed log is no reason to run
   * the handler again, as it is on Postgres, because nothing would be rolled back. A call that has changed simply stays.
   */
  async complete(completion: LogCompletion): Promise<boolean> {
    for (let from = this.#seen; ; ) {
      const settled = this.#names.filter((name) => isSameCall(from, this.#seen, name));
      const result = await this.#store.complete(
        { event: this.#event, from, to: revised(from, { settled }) },
        completion,
      );
      if (typeof result === 'string') return result === 'changed';
      from = result;
    }
  }
}

/** A result is final, so the call is the one that the handler has seen, whatever another run has stored about it. */
function isSameCall(stored: CallLog, seen: CallLog, name: string): boolean {
  const hasResult = seen.rows.some((row) => row.name === name);
  return hasResult || stored === seen || JSON.stringify(rowsOf(stored, name)) === JSON.stringify(rowsOf(seen, name));
}
