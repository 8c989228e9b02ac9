import { type CallLog, type CallLogStore, type LogCompletion, revised, unsettledIn } from '../model/call-logs.ts';
import type { EventId } from '../model/calls.ts';

interface SettledNames {
  readonly succeeded: readonly string[];
  readonly refused: readonly string[];
}

/** The calls that a handler has settled by returning. It holds no message, since it is remembered for as long as the key is unmarked. */
export class SettledCalls {
  readonly #store: CallLogStore;
  readonly #event: EventId;
  readonly #seen: CallLog;
  readonly #names: SettledNames;

  constructor(store: CallLogStore, event: EventId, seen: CallLog, names: SettledNames) {
    this.#store = store;
    this.#event = event;
    this.#seen = seen;
    this.#names = names;
  }

  /**
   * Marks the event's key as done and removes the calls' records. Resolves to false if the claim is lost. A changed log is no reason to run
   * the handler again, as it is on Postgres, because nothing would be rolled back. A refused call stays if another run has sent it again.
   */
  async complete(completion: LogCompletion): Promise<boolean> {
    const { succeeded, refused } = this.#names;
    for (let from = this.#seen; ; ) {
      const unsettled = unsettledIn({ ...from, settled: null });
      const settled = [...succeeded, ...refused.filter((name) => !unsettled.includes(name))];
      const result = await this.#store.complete(
        { event: this.#event, from, to: revised(from, { settled }) },
        completion,
      );
      if (typeof result === 'string') return result === 'changed';
      from = result;
    }
  }
}
