import { landMs } from '../stage/painting.ts';
import type { Trace } from '../story/trace.ts';

/** A sentence, from a time of the story on. */
export interface Line {
  readonly atMs: number;
  readonly say: string;
  /** How long it stays, on the viewer's clock. Default: until the next, and at least as long as one needs to read it. */
  readonly forMs?: number;
  /** The film stops for a guess, just before `atMs`: how often will the payment be taken? */
  readonly guess?: { readonly atMs: number; readonly times: 1 | 2 };
  /** It names a fault, so it is shown even where others are left out. */
  readonly isEssential?: boolean;
  /** It says what became of a payment that was sent again. Where captions are left out, the last of these stays. */
  readonly isResult?: boolean;
  /** What it asks the visitor to touch: that is marked, and nothing else. */
  readonly aim?: 'reply' | 'leader' | 'numbers' | 'anything';
}

interface Knot {
  readonly filmMs: number;
  readonly storyMs: number;
}

/** A film is a trace with sentences. Its time runs slower than the story's where there is much to read, and faster where nothing happens. */
export interface Film {
  readonly trace: Trace;
  readonly lines: readonly Line[];
  readonly lengthMs: number;
  /** From time to time: neither goes back. */
  readonly knots: readonly Knot[];
  /** When each sentence begins, on the film's clock. */
  readonly startsMs: readonly number[];
}

const readMsPerWord = 250;
const readMsAtLeast = 900;
/** Where nothing flies, time runs faster. */
const idleShare = 0.45;
/** And slower where the visitor may drop a reply, which takes time to see and to tap. */
const catchingShare = 3.8;
/** What flew is still looked at for as long. */
const afterglowMs = 500;

export function readingMs(text: string): number {
  return readMsAtLeast + readMsPerWord * text.split(' ').length;
}

interface Span {
  readonly fromMs: number;
  toMs: number;
}

/** Times at which something flies, oldest first, none touching another. */
function busyTimes({ flights }: Trace): Span[] {
  const busy: Span[] = [];
  const sorted = flights.toSorted((one, other) => one.leavesMs - other.leavesMs);
  for (const { leavesMs, arrivesMs, breaksMs } of sorted) {
    const toMs = (breaksMs ?? arrivesMs) + afterglowMs;
    const last = busy.at(-1);
    if (last !== undefined && leavesMs <= last.toMs) last.toMs = Math.max(last.toMs, toMs);
    else busy.push({ fromMs: leavesMs, toMs });
  }
  return busy;
}

/** Times at which a reply is to be seen. */
function replyTimes({ flights }: Trace): Span[] {
  return flights
    .filter(({ kind }) => kind === 'reply')
    .map(({ leavesMs, arrivesMs, breaksMs }) => ({ fromMs: leavesMs + landMs, toMs: breaksMs ?? arrivesMs }));
}

const isIn = (spans: readonly Span[], ms: number): boolean =>
  spans.some(({ fromMs, toMs }) => fromMs <= ms && ms < toMs);

/**
 * @param pace How much slower than the story the film runs where something flies.
 * @param isBreakable Whether the visitor may drop messages in flight.
 */
export function filmOf(trace: Trace, lines: readonly Line[], pace = 1, isBreakable = false): Film {
  const busy = busyTimes(trace);
  const catching = isBreakable ? replyTimes(trace) : [];
  const borders = [...busy, ...catching]
    .flatMap(({ fromMs, toMs }) => [fromMs, toMs])
    .sort((one, other) => one - other);
  const paceAt = (ms: number): number => pace * (isIn(catching, ms) ? catchingShare : isIn(busy, ms) ? 1 : idleShare);
  const knots: Knot[] = [{ filmMs: 0, storyMs: trace.beginsMs ?? 0 }];
  const startsMs: number[] = [];
  let filmMs = 0;

  /** Advances the story to a time; `lastsMs` says how long that takes, when it knows how long it would. */
  const advance = (toMs: number, lastsMs: (naturalMs: number) => number): void => {
    const fromMs = knots.at(-1)!.storyMs;
    const stops = [fromMs, ...borders.filter((ms) => ms > fromMs && ms < toMs), Math.max(fromMs, toMs)];
    const parts = stops.slice(1).map((storyMs, index) => {
      return { storyMs, naturalMs: (storyMs - stops[index]!) * paceAt(stops[index]!) };
    });
    const naturalMs = parts.reduce((sum, part) => sum + part.naturalMs, 0);
    const wholeMs = lastsMs(naturalMs);
    for (const part of parts) {
      filmMs += naturalMs === 0 ? wholeMs : (wholeMs * part.naturalMs) / naturalMs;
      knots.push({ filmMs, storyMs: part.storyMs });
    }
  };

  for (const [index, { atMs, say, forMs }] of lines.entries()) {
    if (atMs > knots.at(-1)!.storyMs) advance(atMs, (naturalMs) => naturalMs);
    startsMs.push(filmMs);
    advance(lines[index + 1]?.atMs ?? trace.lengthMs, (naturalMs) => forMs ?? Math.max(naturalMs, readingMs(say)));
  }
  if (knots.at(-1)!.storyMs < trace.lengthMs) advance(trace.lengthMs, (naturalMs) => naturalMs);
  return { trace, lines, lengthMs: filmMs, knots, startsMs };
}

function between(knots: readonly Knot[], from: keyof Knot, to: keyof Knot, value: number): number {
  let before = knots[0]!;
  for (const knot of knots) {
    if (knot[from] >= value) {
      const span = knot[from] - before[from];
      return span === 0 ? before[to] : before[to] + ((value - before[from]) / span) * (knot[to] - before[to]);
    }
    before = knot;
  }
  return before[to];
}

export const storyMsAt = (film: Film, filmMs: number): number => between(film.knots, 'filmMs', 'storyMs', filmMs);
export const filmMsAt = (film: Film, storyMs: number): number => between(film.knots, 'storyMs', 'filmMs', storyMs);

/** The sentence of a time of the film; -1 before the first. */
export function lineAt(film: Film, filmMs: number): number {
  return film.startsMs.findLastIndex((startMs) => startMs <= filmMs + 0.001);
}

function spanOf({ startsMs, lengthMs }: Film, line: number): Span {
  return { fromMs: startsMs[line] ?? 0, toMs: startsMs[line + 1] ?? lengthMs };
}

/** A time of the film as the number of its sentence, plus the share of that sentence that has passed. It is never later than that time. */
export function momentAt(film: Film, filmMs: number): number {
  const line = Math.max(0, lineAt(film, filmMs));
  const { fromMs, toMs } = spanOf(film, line);
  const thousandths = Math.min(999, Math.max(0, Math.floor((1_000 * (filmMs - fromMs)) / (toMs - fromMs)) || 0));
  return (1_000 * line + thousandths) / 1_000;
}

/** The time of a moment; 0 if the film has no such sentence. */
export function filmMsOf(film: Film, moment: number): number {
  if (!(moment < film.lines.length)) return 0;
  const { fromMs, toMs } = spanOf(film, Math.floor(moment));
  return fromMs + (moment % 1) * (toMs - fromMs);
}
