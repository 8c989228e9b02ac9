import type { Trace, TraceEvent } from '../story/trace.ts';

/** Finds when something happened, so that a sentence comes with it. Throws when it did not: the sentence would lie. */
export class EventFinder {
  readonly #events: readonly TraceEvent[];

  constructor({ news }: Trace) {
    this.#events = news;
  }

  #find(what: string, fits: (event: TraceEvent) => boolean): number {
    const found = this.#events.find(fits);
    if (found === undefined) throw new Error(`Nothing was ${what} in this story.`);
    return found.atMs;
  }

  sent(nth: number): number {
    return this.#find(`sent as request ${nth}`, (event) => event.type === 'sent' && event.nth === nth);
  }

  lost(nth: number): number {
    return this.#find(`lost of request ${nth}`, (event) => event.type === 'lost' && event.nth === nth);
  }

  handled(nth: number, kind: 'stored' | 'recognised' | 'refused'): number {
    return this.#find(
      `${kind} of request ${nth}`,
      (event) => event.type === 'judged' && event.nth === nth && event.verdict.kind === kind,
    );
  }

  first(type: TraceEvent['type']): number {
    return this.#find(type, (event) => event.type === type);
  }

  /** The nth of its kind, from 1. */
  settled(nth: number): number {
    const settled = this.#events.filter((event) => event.type === 'settled')[nth - 1];
    return this.#find(`settled ${nth} times`, (event) => event === settled);
  }
}
