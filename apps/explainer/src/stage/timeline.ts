import type { ClusterView, HandledEvent, Since, Trace, TraceEvent, Waiting } from '../story/trace.ts';

/** What holds at a time; undefined before the first. */
export function at<T>(since: readonly Since<T>[], ms: number): T | undefined {
  let found: T | undefined;
  for (const { atMs, now } of since) {
    if (atMs > ms) break;
    found = now;
  }
  return found;
}

/** 0 before `fromMs`, 1 after `toMs`, and softly from one to the other. */
export function ease(ms: number, fromMs: number, toMs: number): number {
  if (ms >= toMs) return 1;
  const share = Math.max(0, (ms - fromMs) / (toMs - fromMs));
  return share * share * (3 - 2 * share);
}

/** How long a record is seen on its way from Kafka to the ledger. */
export const deliveryMs = 600;

/** The ledger has read a record. */
export interface Delivery {
  readonly atMs: number;
  readonly isDuplicate: boolean;
}

/** What drawing asks of a trace again and again, found once. */
export interface Timeline {
  readonly trace: Trace;
  readonly leaders: readonly Since<number>[];
  /** The broker's result for each request, by its number. */
  readonly handled: ReadonlyMap<number, HandledEvent>;
  /** The slot of the service in which each batch waits for its response. */
  readonly slots: ReadonlyMap<Waiting, number>;
  readonly deliveries: readonly Delivery[];
}

const made = new WeakMap<Trace, Timeline>();

export function timelineOf(trace: Trace): Timeline {
  let timeline = made.get(trace);
  if (timeline === undefined) {
    timeline = {
      trace,
      handled: handledOf(trace.news),
      leaders: leadersOf(trace.cluster),
      slots: slotsOf(trace.waiting),
      deliveries: deliveriesOf(trace),
    };
    made.set(trace, timeline);
  }
  return timeline;
}

function leadersOf(views: readonly Since<ClusterView>[]): Since<number>[] {
  const leaders: Since<number>[] = [];
  for (const { atMs, now } of views) {
    if (now.leader > 0 && now.leader !== leaders.at(-1)?.now) leaders.push({ atMs, now: now.leader });
  }
  return leaders;
}

function slotsOf(waiting: readonly Waiting[]): Map<Waiting, number> {
  const slots = new Map<Waiting, number>();
  const freeFromMs: number[] = [];
  for (const each of waiting) {
    let slot = freeFromMs.findIndex((freeMs) => freeMs <= each.fromMs);
    if (slot < 0) slot = freeFromMs.length;
    freeFromMs[slot] = each.untilMs ?? Number.POSITIVE_INFINITY;
    slots.set(each, slot);
  }
  return slots;
}

function deliveriesOf({ path = [] }: Trace): Delivery[] {
  return path.flatMap(({ atMs, now }, index) => {
    const before = path[index - 1]?.now ?? now;
    return now.delivered > before.delivered ? [{ atMs, isDuplicate: now.skipped > before.skipped }] : [];
  });
}

function handledOf(events: readonly TraceEvent[]): Map<number, HandledEvent> {
  return new Map(events.flatMap((each) => (each.type === 'judged' ? [[each.nth, each]] : [])));
}
