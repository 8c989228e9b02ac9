import { price } from '../story/story.ts';
import type { BrokerView, HandledEvent, Trace } from '../story/trace.ts';
import { shortRange } from '../story/words.ts';
import type { Layout } from './layout.ts';
import type { Target } from './sprite.ts';
import { at, type Timeline } from './timeline.ts';

/** What of a story is shown, and how. */
export interface View {
  /** What stands on a batch: the money in it, with the number at its corner; or its numbers. */
  readonly labels: 'money' | 'numbers';
  readonly slots: number;
  readonly notebook: boolean;
  /** Whether producers show their ids. */
  readonly details?: boolean;
  /** Whether the log shows its offsets. */
  readonly offsets?: boolean;
  /** Whether numbers have captions. */
  readonly captions?: boolean;
  /** Whether letters carry the payment's own key. */
  readonly keys?: boolean;
  /** Where one sees what customers paid. `path`: at the end of the whole path, which is then drawn. */
  readonly ledger: 'card' | 'heading' | 'path';
  /** For reduced motion. */
  readonly isStill?: boolean;
  /** What the visitor may break, or open. */
  readonly targets: readonly Target['on'][];
  /** Whether a press opens details, and breaks nothing. */
  readonly opens?: boolean;
}

/** How long a batch needs from its arrival to its cell in the log, and a copy to a follower. */
export const landMs = 260;
export const copyMs = 250;
/** How long one can read what a broker says. */
export const tagMs = 2_200;

/** Everything that a part of the picture is drawn from. */
export interface Painting {
  readonly timeline: Timeline;
  readonly trace: Trace;
  readonly ms: number;
  readonly layout: Layout;
  readonly view: View;
  readonly brokers: readonly BrokerView[];
  /** A batch is on its way into the log for a moment. What follows from it is shown as of this time, when it lies there. */
  readonly landedMs: number;
}

export const landedAt = ({ beginsMs = 0 }: Trace, ms: number): number => Math.max(beginsMs, ms - landMs);

export function paintingOf(timeline: Timeline, ms: number, layout: Layout, view: View): Painting {
  const { trace } = timeline;
  const landedMs = landedAt(trace, ms);
  return { timeline, trace, ms, layout, view, brokers: at(trace.cluster, ms)?.brokers ?? [], landedMs };
}

/** A broker's result for its last batch, from when the batch has landed until the tag fades. */
export function lastHandled({ trace, ms }: Painting, brokerId: number): HandledEvent | undefined {
  const last = trace.news.findLast(
    (event): event is HandledEvent => event.type === 'judged' && event.brokerId === brokerId && event.atMs <= ms,
  );
  return last !== undefined && ms > last.atMs + landMs && ms < last.atMs + tagMs ? last : undefined;
}

export interface BatchText {
  readonly text: string;
  readonly badge?: string;
}

/** What stands on a batch. */
export function textOn(
  { view }: Painting,
  batch: { readonly payments: readonly number[]; readonly first: number | null },
): BatchText {
  const { first, payments } = batch;
  const numbers = first === null ? '' : shortRange(first, first + payments.length - 1);
  const money = `€${price * batch.payments.length}`;
  if (view.keys) return { text: numbers, badge: `payment ${batch.payments.join()}` };
  if (view.labels === 'numbers') return { text: numbers || money };
  return numbers === '' ? { text: money } : { text: money, badge: numbers };
}

/** A colour for each producer id and epoch. */
export const lookOf = ({ producerId, epoch }: { readonly producerId: number; readonly epoch: number }): string =>
  `by${Math.abs(producerId + Math.max(0, epoch)) % 2}`;
