import type { Since, Trace } from '../story/trace.ts';
import type { LiveMessage, LiveState, TracePiece } from './message.ts';

/** What is left of a trace from a time on, with what held then. */
export function traceFrom(trace: Trace, ms: number): Trace {
  const rest = <T>(list: readonly Since<T>[]): readonly Since<T>[] =>
    list.slice(
      Math.max(
        0,
        list.findLastIndex(({ atMs }) => atMs <= ms),
      ),
    );
  return {
    beginsMs: ms,
    lengthMs: trace.lengthMs,
    flights: trace.flights.filter(({ arrivesMs }) => arrivesMs >= ms),
    waiting: trace.waiting.filter(({ untilMs }) => untilMs === null || untilMs >= ms),
    cluster: rest(trace.cluster),
    service: rest(trace.service),
    ordered: rest(trace.ordered),
    ledger: rest(trace.ledger),
    path: rest(trace.path ?? []),
    news: trace.news.filter(({ atMs }) => atMs >= ms),
  };
}

/** For a page that has just come: what holds now, and nothing of what was. */
export function wholeOf({ trace, controls, details }: LiveState): LiveMessage {
  return { isWhole: true, trace: { ...traceFrom(trace, trace.lengthMs), news: [] }, controls, details };
}

/** Omits what was sent before. An item that can still change, such as a payment in flight, is sent again when it does. */
export class LiveUpdates {
  /** Each item as it was last sent. */
  readonly #sent = new WeakMap<object, string>();
  readonly #sentByName = new Map<string, string>();

  next({ trace, controls, details }: LiveState): LiveMessage {
    const unsent = <T extends object>(list: readonly T[]): readonly T[] => list.filter((item) => this.#isUnsent(item));
    return {
      isWhole: false,
      trace: {
        ...trace,
        flights: unsent(trace.flights),
        waiting: unsent(trace.waiting),
        cluster: this.#views(trace.cluster),
        service: unsent(trace.service),
        ordered: unsent(trace.ordered),
        ledger: unsent(trace.ledger),
        path: unsent(trace.path ?? []),
        news: unsent(trace.news),
      },
      controls: this.#hasChanged('controls', controls) ? controls : null,
      details: Object.fromEntries(Object.entries(details).filter(([what, each]) => this.#hasChanged(what, each))),
    };
  }

  #views(views: Trace['cluster']): TracePiece['cluster'] {
    // A view never changes, and is large.
    const unsentViews = views.filter((view) => !this.#sent.has(view));
    return unsentViews.map((view) => {
      this.#sent.set(view, '');
      const { leader, brokers } = view.now;
      const changed = brokers.map((each) => (this.#hasChanged(`view ${each.brokerId}`, each) ? each : null));
      return { atMs: view.atMs, now: { leader, brokers: changed } };
    });
  }

  #isUnsent(item: object): boolean {
    const now = JSON.stringify(item);
    if (this.#sent.get(item) === now) return false;
    this.#sent.set(item, now);
    return true;
  }

  #hasChanged(what: string, item: object): boolean {
    const now = JSON.stringify(item);
    if (this.#sentByName.get(what) === now) return false;
    this.#sentByName.set(what, now);
    return true;
  }
}
