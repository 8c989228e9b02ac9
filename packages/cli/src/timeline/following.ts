import { idOf } from './brief.ts';
import type { FoundEvent } from './events.ts';

/** One reading of a topic's latest events. */
export interface Reading {
  readonly events: readonly FoundEvent[];
  readonly hasMore: boolean;
  readonly unknown: readonly { readonly subject: string; readonly reason: string }[];
}

/** What a reading adds to the earlier ones. */
export interface News {
  /** The events that are new, or whose outcome has changed. */
  readonly events: readonly FoundEvent[];
  /** The parts that could not be read, unless they were reported lately. */
  readonly unknown: Reading['unknown'];
  /** Whether events may have come and gone between the readings. */
  readonly mayHaveGap: boolean;
}

/** A topic with transactions has an open one again and again, which is not worth a line each time. */
const quietMs = 60_000;

/** It leaves out the reasons, which may include an age. */
const outcomeIdOf = ({ state, groups }: FoundEvent): string =>
  JSON.stringify([state, groups.map(({ group, state, code, lastError }) => [group, state, lastError ?? code])]);

/** Decides what `tail --follow` prints. */
export class Following {
  readonly #limit: number;
  /** The outcome that was last printed for each event, the most recently listed event last. */
  readonly #printed = new Map<string, string>();
  /** When each subject was last unreadable. */
  readonly #unreadAtMs = new Map<string, number>();
  #isFirst = true;

  constructor(limit: number) {
    this.#limit = limit;
  }

  newsOf({ events, hasMore, unknown }: Reading, nowMs: number): News {
    const printed = this.#printed;
    const records = events.filter(({ position }) => position !== null);
    const isFull = hasMore && records.length >= this.#limit;
    const mayHaveGap = !this.#isFirst && isFull && !records.some((each) => printed.has(idOf(each)));
    this.#isFirst = false;

    const changed = events.filter((event) => {
      const last = printed.get(idOf(event));
      // An outage of a database hides outcomes, and does not change them.
      const isHidden = unknown.length > 0 && event.groups.some(({ state }) => state === 'unknown');
      const current = isHidden && last !== undefined ? last : outcomeIdOf(event);
      printed.delete(idOf(event));
      printed.set(idOf(event), current);
      return current !== last;
    });
    // An incomplete reading lacks some events, so more are remembered than it lists.
    const forgotten = Math.max(0, printed.size - events.length - 4 * this.#limit);
    for (const id of [...printed.keys()].slice(0, forgotten)) printed.delete(id);

    const fresh = unknown.filter(({ subject }) => nowMs - (this.#unreadAtMs.get(subject) ?? -Infinity) > quietMs);
    for (const { subject } of unknown) this.#unreadAtMs.set(subject, nowMs);
    return { events: changed, unknown: fresh, mayHaveGap };
  }
}
