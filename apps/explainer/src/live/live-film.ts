import type { Line } from '../film/film.ts';
import { narrate } from '../film/narrate.ts';
import { landMs } from '../stage/painting.ts';
import { countsAt } from '../stage/path.ts';
import { deliveryMs, timelineOf } from '../stage/timeline.ts';
import { latencyMs, slowMotion } from '../story/slow-motion.ts';
import type { BatchLabel, Flight, Trace } from '../story/trace.ts';
import { CaptionQueue, sentenceMs } from './caption-queue.ts';
import { joined } from './join.ts';
import { traceFrom } from './live-updates.ts';
import type { LiveMessage, LiveState } from './message.ts';

// On the viewer's clock.
/** So far behind the system it is where nothing flies: then a message may come late, and nothing halts. */
const reserveMs = 300;
/** Further behind than that, it leaves out what was between. */
const behindMsMax = 15_000;
/** After a frame that came late it does not jump. With a longer step, catching up would overshoot the system. */
const frameMsMax = reserveMs;

// On the story's clock, which is the viewer's where something flies.
/** What flew is still looked at for as long. */
const afterglowMs = 500;
/** From a payment's leaving to its response, and a look at it. */
const wayMs = 2 * latencyMs + 2 * afterglowMs;
/** When it would take longer than that to show all payments that were reported, some are left out … */
const unseenMsMax = 10_000;
/** … until there is so little left. */
const unseenMsLow = 5_000;
/** What was is kept for as long, since sentences speak of it. */
const pastMs = 20_000;

export const idleCaption = 'Pay, or break something. Each payment is booked once.';
const unguardedCaption = 'The guards are off. Crash something, and compare the counts.';
const harmedCaption = 'The guards are on. They do not undo what is counted in red.';
export const crowdedCaption = 'Payments come faster than you can watch. You see some of them fly.';

/** A payment names its batch. */
const nameOf = ({ batch }: { readonly batch: BatchLabel }): number => batch.payments[0]!;
const endOf = ({ breaksMs, arrivesMs }: Flight): number => (breaksMs ?? arrivesMs) + afterglowMs;
const isFaulty = ({ attempt, breaksMs, says }: Flight): boolean =>
  attempt > 1 || breaksMs !== null || (says !== undefined && says.kind !== 'stored');

/**
 * What a running system does, so that one can watch it: slowly where a payment flies, and then it catches up. Of more payments than one
 * can watch it shows some, and every one to which something happens. The others are in the log, and in the money.
 */
export class LiveFilm {
  #state: LiveState;
  /** What of it is to be seen. */
  #shown: Trace;
  /** When the last message came, and the last frame. */
  #receivedMs: number;
  #frameMs: number;
  #storyMs: number;
  /** Whether a batch is to be seen: decided when it leaves, or when something happens to it. */
  readonly #isSeen = new Map<number, boolean>();
  #isCrowded = false;
  /** How long the film has run. */
  #filmMs = 0;
  #lastLeftOutMs = Number.NEGATIVE_INFINITY;
  /** Captions of faults, in order. */
  #lines: readonly Line[] = [];
  readonly #captions = new CaptionQueue();

  /** For reduced motion: nothing flies, and what is stored is there. */
  readonly #isStill: boolean;

  /** @param message One that holds alone. */
  constructor(message: LiveMessage, nowMs: number, isStill = false) {
    this.#isStill = isStill;
    this.#state = joined(null, message);
    this.#shown = this.#state.trace;
    this.#storyMs = this.#shown.lengthMs;
    this.#receivedMs = nowMs;
    this.#frameMs = nowMs;
  }

  /** All that is known now. */
  get state(): LiveState {
    return this.#state;
  }

  /** What to draw, as of `storyMs`. */
  get trace(): Trace {
    return this.#shown;
  }

  get storyMs(): number {
    return this.#storyMs;
  }

  get say(): string {
    const caption = this.#captions.say(this.#filmMs);
    if (caption !== null) return caption;
    if (this.#filmMs - this.#lastLeftOutMs < sentenceMs) return crowdedCaption;
    const { hasGuards, missing, extraCharges, extraBookings, extraEmails } = countsAt(this.#shown, this.#storyMs);
    if (!hasGuards) return unguardedCaption;
    return missing + extraCharges + extraBookings + extraEmails > 0 ? harmedCaption : idleCaption;
  }

  receive(message: LiveMessage, nowMs: number): void {
    this.#state = joined(this.#state, message);
    this.#receivedMs = nowMs;
    this.#forget();
    for (const flight of this.#state.trace.flights) if (isFaulty(flight)) this.#isSeen.set(nameOf(flight), true);
    this.#lines = narrate(this.#state.trace, 0);
    this.#choose();
    this.#goBack();
  }

  /** Lets the film continue until now. */
  advance(nowMs: number): void {
    let leftMs = Math.min(frameMsMax, nowMs - this.#frameMs);
    this.#frameMs = nowMs;
    const liveMs = this.#state.trace.lengthMs + (nowMs - this.#receivedMs) * slowMotion;
    if (liveMs - this.#storyMs > behindMsMax * slowMotion) this.#storyMs = liveMs - reserveMs * slowMotion;
    while (leftMs > 0) {
      this.#arrive();
      const pace = this.#pace(liveMs);
      const nextMs = this.#nextMs();
      const untilNextMs = (nextMs - this.#storyMs) / pace;
      const passedMs = Math.min(leftMs, untilNextMs);
      this.#storyMs = passedMs === untilNextMs ? nextMs : this.#storyMs + passedMs * pace;
      this.#filmMs += passedMs;
      leftMs -= passedMs;
    }
  }

  /** Where nothing was to be seen, and something was after all: the system, or the way from it, was slow to say so. */
  #goBack(): void {
    if (this.#isCrowded || this.#isFlying) return;
    const unseen = this.#shown.flights.filter((flight) => !this.#isSeen.has(nameOf(flight)));
    this.#storyMs = Math.min(this.#storyMs, ...unseen.map(({ leavesMs }) => leavesMs));
  }

  get #isFlying(): boolean {
    return this.#shown.flights.some(
      (flight) => this.#isSeen.get(nameOf(flight)) && flight.leavesMs <= this.#storyMs && this.#storyMs < endOf(flight),
    );
  }

  /** When a record is to be watched on its way to the ledger: of those that follow each other closely, only the first. */
  get #deliveries(): (readonly [fromMs: number, toMs: number])[] {
    if (this.#isCrowded || this.#isStill) return [];
    return timelineOf(this.#shown)
      .deliveries.filter(({ atMs }, index, all) => index === 0 || atMs - all[index - 1]!.atMs > wayMs)
      .map(({ atMs }) => [atMs - deliveryMs, atMs + landMs]);
  }

  /** How much faster than the viewer's clock the story's runs. */
  #pace(liveMs: number): number {
    const isDelivering = this.#deliveries.some(([fromMs, toMs]) => fromMs <= this.#storyMs && this.#storyMs < toMs);
    const pace = this.#isFlying || isDelivering ? 1 : Math.max(0, liveMs - this.#storyMs) / reserveMs;
    const unreadMs = this.#captions.unreadMs(this.#filmMs);
    const next = this.#lines.find(({ atMs }) => atMs > this.#storyMs);
    return next === undefined || unreadMs <= 0 ? pace : Math.min(pace, (next.atMs - this.#storyMs) / unreadMs);
  }

  /** Until then the pace stays. */
  #nextMs(): number {
    const times = this.#shown.flights.flatMap((flight) => [flight.leavesMs, endOf(flight)]);
    times.push(...this.#lines.map(({ atMs }) => atMs), ...this.#deliveries.flat());
    return Math.min(...times.filter((ms) => ms > this.#storyMs));
  }

  /** Shows the caption that is due, and decides which of the payments that leave are to be seen. */
  #arrive(): void {
    this.#captions.advance(this.#lines, this.#storyMs, this.#filmMs);
    const leaving = this.#shown.flights.filter(
      (flight) => flight.leavesMs <= this.#storyMs && !this.#isSeen.has(nameOf(flight)),
    );
    for (const flight of leaving) {
      this.#isCrowded = this.#unseenMs() > (this.#isCrowded ? unseenMsLow : unseenMsMax);
      this.#isSeen.set(nameOf(flight), !this.#isCrowded);
      if (this.#isCrowded) this.#lastLeftOutMs = this.#filmMs;
    }
    if (leaving.length > 0 && this.#isCrowded) this.#choose();
  }

  /** How long it would take to show everything that was reported. */
  #unseenMs(): number {
    let [sumMs, untilMs] = [0, this.#storyMs];
    for (const { leavesMs } of this.#state.trace.flights) {
      if (leavesMs < this.#storyMs) continue;
      sumMs += leavesMs + wayMs - Math.max(untilMs, leavesMs);
      untilMs = leavesMs + wayMs;
    }
    return sumMs;
  }

  #choose(): void {
    const isSeen = (each: { readonly batch: BatchLabel }): boolean => this.#isSeen.get(nameOf(each)) !== false;
    const { trace } = this.#state;
    const flights = this.#isStill ? [] : trace.flights.filter(isSeen);
    this.#shown = { ...trace, flights, waiting: trace.waiting.filter(isSeen) };
  }

  /** Keeps the past while a batch from it is on the stage, which would otherwise change its slot. */
  #forget(): void {
    const { trace } = this.#state;
    const fromMs = this.#storyMs - pastMs;
    const isOpen = this.#shown.waiting.some(
      (each) => each.fromMs <= fromMs && (each.untilMs === null || each.untilMs >= fromMs),
    );
    if (isOpen || fromMs <= (trace.beginsMs ?? 0)) return;
    this.#state = { ...this.#state, trace: traceFrom(trace, fromMs) };
    const kept = new Set(this.#state.trace.flights.map(nameOf));
    for (const name of this.#isSeen.keys()) if (!kept.has(name)) this.#isSeen.delete(name);
  }
}
