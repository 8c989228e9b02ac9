import type { ClusterView, Flight, Since, Trace, Waiting } from '../story/trace.ts';
import type { LiveMessage, LiveState, TracePiece } from './message.ts';

const nothing: Trace = {
  lengthMs: 0,
  flights: [],
  waiting: [],
  cluster: [],
  service: [],
  ordered: [],
  ledger: [],
  news: [],
};

/** What a page knows after a message. */
export function joined(known: LiveState | null, { isWhole, trace, controls, details }: LiveMessage): LiveState {
  const before = isWhole ? null : known;
  return {
    trace: joinedTrace(before?.trace ?? { ...nothing, beginsMs: trace.beginsMs ?? 0 }, trace),
    controls: controls ?? before?.controls ?? [],
    details: { ...before?.details, ...details },
  };
}

function joinedTrace(known: Trace, piece: TracePiece): Trace {
  return {
    beginsMs: known.beginsMs ?? 0,
    lengthMs: piece.lengthMs,
    flights: withNewer(known.flights, piece.flights, ({ kind, nth }: Flight) => `${kind} ${nth}`),
    waiting: withNewer(known.waiting, piece.waiting, ({ fromMs, batch }: Waiting) => `${fromMs} ${batch.payments[0]}`),
    cluster: piece.cluster.reduce(withView, known.cluster),
    service: followedBy(known.service, piece.service),
    ordered: followedBy(known.ordered, piece.ordered),
    ledger: followedBy(known.ledger, piece.ledger),
    path: followedBy(known.path ?? [], piece.path ?? []),
    news: [...known.news, ...piece.news].sort((one, other) => one.atMs - other.atMs),
  };
}

/** An item that is sent again replaces the known one. */
function withNewer<T>(known: readonly T[], updates: readonly T[], nameOf: (item: T) => string): readonly T[] {
  const all = new Map(known.map((item) => [nameOf(item), item]));
  for (const item of updates) all.set(nameOf(item), item);
  return [...all.values()];
}

/** A client that has just connected receives some items twice. */
function followedBy<T>(known: readonly Since<T>[], updates: readonly Since<T>[]): readonly Since<T>[] {
  const lastMs = known.at(-1)?.atMs ?? Number.NEGATIVE_INFINITY;
  return [...known, ...updates.filter(({ atMs }) => atMs > lastMs)];
}

function withView(views: Trace['cluster'], { atMs, now }: TracePiece['cluster'][number]): Trace['cluster'] {
  const last = views.at(-1);
  if (last !== undefined && atMs < last.atMs) return views;
  const brokers = now.brokers.map((broker, index) => broker ?? last!.now.brokers[index]!);
  const view: Since<ClusterView> = { atMs, now: { leader: now.leader, brokers } };
  return [...(last?.atMs === atMs ? views.slice(0, -1) : views), view];
}
