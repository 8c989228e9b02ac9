import { isDeepStrictEqual } from 'node:util';
import { type CallLog, type CallLogStore, type LogCompletion, revised, rowsOf } from '../model/call-logs.ts';
import type { EventId } from '../model/event-id.ts';

interface Settlement {
  /** The log as the handler's run last saw it. */
  readonly seen: CallLog;
  readonly names: readonly string[];
  /** Those of `names` whose result the handler has received. A result is final, so these are settled whatever is stored by now. */
  readonly succeeded: readonly string[];
}

/** The calls that a handler has settled by returning. It holds no message, since it is remembered for as long as the key is unmarked. */
export class SettledCalls {
  readonly #store: CallLogStore;
  readonly #event: EventId;
  readonly #settlement: Settlement;

  constructor(store: CallLogStore, event: EventId, settlement: Settlement) {
    this.#store = store;
    this.#event = event;
    this.#settlement = settlement;
  }

  /**
   * Marks the event's key as done and removes the calls' records. Resolves to false if the claim is lost. A changed log is no reason to run
   * the handler again, as it is on Postgres, because nothing would be rolled back. A refused call stays if another run has sent it again.
   */
  async complete(completion: LogCompletion): Promise<boolean> {
    const { seen, names, succeeded } = this.#settlement;
    for (let from = seen; ;) {
      const settled = names.filter(
        (name) => succeeded.includes(name) || isDeepStrictEqual(rowsOf(from, name), rowsOf(seen, name)),
      );
      const change = { event: this.#event, from, to: revised(from, { settled }) };
      const result = await this.#store.complete(change, completion);
      if (typeof result === 'string') return result === 'changed';
      from = result;
    }
  }
}
