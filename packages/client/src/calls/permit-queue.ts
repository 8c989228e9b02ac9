// One consumer's queue for one provider's rate limit.
//
// The store knows only the provider's next free permit, and hands permits out in the order of asking. If every call asked for its own, a
// shutdown would waste hundreds, and a pause could not stop their holders. If a call asked only when a permit is near, the same consumer could
// win every time. So:
//
// 1. The queue reserves one batch of permits at a time, for its oldest calls, and asks again when that batch begins. Consumers thus
//    alternate, and a batch is long enough to hide the time of the next request.
// 2. A call whose permit is far away leaves with a `NotYetError`, but keeps its place. Its time is estimated without a request.
// 3. A pause moves the store's next free permit. That does not reach the permits which other consumers hold, so it is also stored as a limit of
//    its own, which is read before an older permit is used.
//
// With `holdKeys`, each call that leaves lets another event start, until thousands are away. At full speed, their runs would make the calls
// at the front miss their permits, so calls leave at a limited pace. A place keeps nothing of its handler's run.

import { NotYetError } from '@sendonce/consumer';
import { RunningItems, type Runtime } from '@sendonce/foundation';
import type { CallRecords } from '@sendonce/postgres';
import { after } from './request.ts';

export type PermitStore = Pick<CallRecords, 'takePermit'>;

export interface PermitRequest {
  readonly callKey: string;
  readonly intervalMs: number;
  readonly store: PermitStore;
  readonly revoked: AbortSignal;
}

interface Place {
  readonly callKey: string;
  readonly intervalMs: number;
  revoked: AbortSignal;
  /** It belongs to the handler's run, so it is `null` while the event is away. */
  store: PermitStore | null;
  /** The reserved permit, in monotonic time, and whether the store must be asked about a pause before it. */
  permit: { readonly atMs: number; needsCheck: boolean } | null;
  isReserving: boolean;
  failure: { readonly error: unknown } | null;
  /** How long before its permit the event is run again. The call waits inside its handler for a permit that is up to twice as far away. */
  leadMs: number;
  /** When the event is due, or `null` while its handler is in the call. */
  awayUntilMs: number | null;
  wake: (() => void) | null;
}

const firstLeadMs = 2_500;
/** Estimates cannot see other consumers' calls. A handler that has stayed this long leaves, so that it does not look stalled. */
const longestStayMs = 20_000;
/** The least time between two calls that leave. It is several times what a handler's run costs. */
const exitGapMs = 4;
/** An event that is this much overdue has taken another path, and loses its place. */
const overdueMs = 60_000;
const sweepIntervalMs = 1_000;
const shortestBatchMs = 100;
/** How long a call relies on the store's word that its provider is not paused. */
const pauseCheckMs = 250;
/** A pause is stored twice, a moment apart. That difference must not cancel the permit that was reserved for its end. */
const pauseSlackMs = 50;
/** A restart wastes the reserved permits, so none is reserved beyond this many intervals, or minutes if those are longer. */
const reach = 10;
const minuteMs = 60_000;

export class PermitQueue {
  readonly #provider: string;
  readonly #runtime: Runtime;
  /** All places, in the order of their permits. */
  #places: Place[] = [];
  /** The places whose handlers are in the call. */
  readonly #present = new RunningItems<Place>();
  /** The other places, by call key. */
  readonly #away = new Map<string, Place>();
  /** The sum of the intervals of the places that have no permit. */
  #unreservedMs = 0;
  #sweptAtMs = Number.NEGATIVE_INFINITY;
  #nextExitAtMs = Number.NEGATIVE_INFINITY;
  #isReserving = false;
  #reserveAtMs = Number.NEGATIVE_INFINITY;
  #cancelTimer: (() => void) | null = null;
  #roundTripMs = 0;
  /** No permit that is still to be reserved can be earlier. */
  #freeAtMs = Number.NEGATIVE_INFINITY;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  #pauseCheck = { atMs: Number.NEGATIVE_INFINITY, done: Promise.resolve() };

  constructor(provider: string, runtime: Runtime) {
    this.#provider = provider;
    this.#runtime = runtime;
  }

  get isPaused(): boolean {
    return this.#pausedUntilMs > this.#runtime.monotonicMs();
  }

  /** Whether the queue can be dropped. */
  isIdle(): boolean {
    this.#dropLeavers();
    return this.#places.length === 0 && !this.isPaused;
  }

  /**
   * Waits for a permit, and resolves to its monotonic time. `isFirst` puts the call ahead of the others.
   * @throws {NotYetError} if the permit is far away.
   */
  async next(request: PermitRequest, isFirst: boolean): Promise<number> {
    const place = this.#enter(request, isFirst);
    const forget = this.#present.add(place);
    try {
      return await this.#awaitPermit(place);
    } finally {
      forget();
      if (place.awayUntilMs === null) this.#remove(place);
      this.#reserve();
    }
  }

  /** Never rejects. If the store fails, this consumer still pauses, and its next reservation passes the pause on. */
  async pause(store: PermitStore, pauseMs: number): Promise<void> {
    this.#notePause(pauseMs);
    const names = [this.#provider, this.#pauseName];
    await Promise.allSettled(
      names.map((provider) => store.takePermit({ provider, intervalMs: 0, pauseMs, horizonMs: 0 })),
    );
  }

  /** A provider's own name has no control characters. */
  get #pauseName(): string {
    return `${this.#provider}\x1fpause`;
  }

  /** A very slow rate has permits of its own, or a deploy that raises it would have to wait out the old interval. */
  #permitsName(intervalMs: number): string {
    return intervalMs > minuteMs ? `${this.#provider}\x1f${Math.round(intervalMs)}` : this.#provider;
  }

  #enter({ callKey, intervalMs, store, revoked }: PermitRequest, isFirst: boolean): Place {
    this.#dropLeavers();
    const kept = this.#away.get(callKey);
    if (kept?.intervalMs !== intervalMs) {
      const place: Place = {
        callKey,
        intervalMs,
        revoked,
        store,
        permit: null,
        isReserving: false,
        failure: null,
        leadMs: firstLeadMs,
        awayUntilMs: null,
        wake: null,
      };
      this.#places.splice(isFirst ? 0 : this.#places.length, 0, place);
      this.#unreservedMs += intervalMs;
      return place;
    }
    const missedByMs = this.#runtime.monotonicMs() - (kept.permit?.atMs ?? Number.POSITIVE_INFINITY);
    if (missedByMs > 0) {
      // A handler that is slow to reach its call would otherwise miss every permit.
      kept.leadMs += missedByMs + firstLeadMs;
      this.#setPermit(kept, null);
    }
    this.#away.delete(callKey);
    kept.revoked = revoked;
    kept.store = store;
    kept.failure = null;
    kept.awayUntilMs = null;
    return kept;
  }

  #remove(place: Place): void {
    this.#places.splice(this.#places.indexOf(place), 1);
    if (place.permit === null) this.#unreservedMs -= place.intervalMs;
    place.isReserving = false;
  }

  #setPermit(place: Place, permit: Place['permit']): void {
    this.#unreservedMs += place.intervalMs * (Number(permit === null) - Number(place.permit === null));
    place.permit = permit;
  }

  #dropLeavers(): void {
    const nowMs = this.#runtime.monotonicMs();
    if (nowMs - this.#sweptAtMs < sweepIntervalMs) return;
    this.#sweptAtMs = nowMs;
    this.#places = this.#places.filter((place) => {
      const { callKey, awayUntilMs, revoked } = place;
      if (awayUntilMs === null || (awayUntilMs > nowMs - overdueMs && !revoked.aborted)) return true;
      if (this.#away.get(callKey) === place) this.#away.delete(callKey);
      return false;
    });
    this.#unreservedMs = unreservedMsOf(this.#places);
  }

  async #awaitPermit(place: Place): Promise<number> {
    const leaveAtMs = this.#runtime.monotonicMs() + longestStayMs;
    let exitAtMs: number | undefined;
    for (;;) {
      place.revoked.throwIfAborted();
      if (place.failure !== null) throw place.failure.error;
      const { permit } = place;
      const nowMs = this.#runtime.monotonicMs();
      // The check is made early, or it would delay some requests and not their neighbours.
      const earlyMs = permit?.needsCheck ? this.#roundTripMs : 0;
      if (permit !== null && permit.atMs - earlyMs <= nowMs) {
        if (!permit.needsCheck) return permit.atMs;
        await this.#checkPause(place.store!);
        permit.needsCheck = false;
        continue;
      }
      if (permit === null) this.#reserve();
      if (place.isReserving) {
        await this.#sleep(place, longestStayMs);
        continue;
      }
      const waitMs = (permit?.atMs ?? this.#estimate(place)) - nowMs;
      if (waitMs > 2 * place.leadMs || (permit === null && nowMs >= leaveAtMs)) {
        exitAtMs ??= Math.min(this.#takeExit(nowMs), leaveAtMs);
        if (nowMs >= exitAtMs) throw this.#leave(place, waitMs);
        await this.#sleep(place, exitAtMs - nowMs);
      } else await this.#sleep(place, permit === null ? leaveAtMs - nowMs : waitMs - earlyMs);
    }
  }

  /** Returns when a call may leave. */
  #takeExit(nowMs: number): number {
    const atMs = Math.max(nowMs, this.#nextExitAtMs);
    this.#nextExitAtMs = Math.min(atMs + exitGapMs, nowMs + longestStayMs);
    return atMs;
  }

  #sleep(place: Place, delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      const cancel = after(Math.ceil(delayMs), place.revoked, this.#runtime, wake);
      function wake(): void {
        place.wake = null;
        cancel();
        resolve();
      }
      place.wake = wake;
    });
  }

  #leave(place: Place, waitMs: number): NotYetError {
    const delayMs = Math.ceil(Math.max(0, waitMs - place.leadMs));
    place.awayUntilMs = this.#runtime.monotonicMs() + delayMs;
    place.store = null;
    this.#away.set(place.callKey, place);
    return new NotYetError(`The call waits for the rate limit of "${this.#provider}".`, { delayMs });
  }

  /** Returns the earliest time of a permit that is not reserved yet. */
  #estimate(place: Place): number {
    // A newcomer is near the end, and an event that has returned is usually near the front. The shorter side is added up.
    const index = this.#places.indexOf(place);
    const aheadMs =
      index < this.#places.length / 2
        ? unreservedMsOf(this.#places.slice(0, index))
        : this.#unreservedMs - unreservedMsOf(this.#places.slice(index));
    return Math.max(this.#runtime.monotonicMs(), this.#freeAtMs, this.#pausedUntilMs) + aheadMs;
  }

  /** Reserves the next batch, now or when the last one begins, if a handler is waiting for a permit. */
  #reserve(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = null;
    if (this.#isReserving) return;
    const waiting = Iterator.from(this.#present).find(needsPermit);
    if (waiting === undefined) return;
    const delayMs = this.#reserveAtMs - this.#runtime.monotonicMs();
    if (delayMs <= 0) return void this.#reserveBatch(waiting.store!);
    const timer = this.#runtime.schedule(Math.ceil(delayMs), () => this.#reserve());
    this.#cancelTimer = () => this.#runtime.cancel(timer);
  }

  #nextBatch(): { readonly batch: Place[]; readonly lengthMs: number } {
    const batch: Place[] = [];
    let lengthMs = 0;
    for (const place of this.#places) {
      const { intervalMs } = place;
      // At a slow rate, an event that is away needs its permit reserved, or each newcomer would get ahead of it.
      const isKept = place.permit === null && place.awayUntilMs !== null && intervalMs > firstLeadMs;
      if (!needsPermit(place) && !isKept) continue;
      if (batch.length > 0 && intervalMs !== batch[0]!.intervalMs) break;
      batch.push(place);
      lengthMs += intervalMs;
      if (lengthMs >= Math.max(shortestBatchMs, 2 * this.#roundTripMs)) break;
    }
    return { batch, lengthMs };
  }

  async #reserveBatch(store: PermitStore): Promise<void> {
    const { batch, lengthMs } = this.#nextBatch();
    const { intervalMs } = batch[0]!;
    const provider = this.#permitsName(intervalMs);
    const horizonMs = reach * Math.max(intervalMs, minuteMs);
    const askedMs = this.#runtime.monotonicMs();
    const pausedUntilMs = this.#pausedUntilMs;
    this.#isReserving = true;
    for (const place of batch) place.isReserving = true;
    let woken = batch;
    try {
      const pauseMs = Math.max(0, pausedUntilMs - askedMs);
      const waitMs = await store.takePermit({ provider, intervalMs: lengthMs, pauseMs, horizonMs });
      const nowMs = this.#runtime.monotonicMs();
      const startMs = nowMs + waitMs;
      // A stall must not make one batch so long that it keeps the other consumers waiting.
      this.#roundTripMs = Math.min(nowMs - askedMs, pauseCheckMs);
      const isTaken = waitMs <= horizonMs;
      this.#reserveAtMs = isTaken ? startMs : startMs - horizonMs / 2;
      this.#freeAtMs = this.#reserveAtMs + (isTaken ? lengthMs : 0);
      const wasPausedMeanwhile = pausedUntilMs !== this.#pausedUntilMs && startMs < this.#pausedUntilMs;
      if (isTaken && !wasPausedMeanwhile) {
        const needsCheck = waitMs > pauseCheckMs || provider !== this.#provider;
        for (const [index, place] of batch.entries())
          if (place.isReserving) this.#setPermit(place, { atMs: startMs + index * intervalMs, needsCheck });
      }
      // The estimates of the other calls have moved too.
      if (waitMs > firstLeadMs) woken = [...this.#present];
    } catch (error) {
      woken = [...this.#present].filter(needsPermit);
      for (const place of woken) place.failure = { error };
    }
    this.#isReserving = false;
    for (const place of batch) place.isReserving = false;
    for (const place of woken) place.wake?.();
    this.#reserve();
  }

  /** Calls share one request. If it fails they go on, since a store that is down refuses their start too. */
  #checkPause(store: PermitStore): Promise<void> {
    const atMs = this.#runtime.monotonicMs();
    if (atMs - this.#pauseCheck.atMs > pauseCheckMs) {
      const done = store.takePermit({ provider: this.#pauseName, intervalMs: 0, pauseMs: 0, horizonMs: 0 }).then(
        (pauseMs) => this.#notePause(pauseMs - this.#roundTripMs - pauseSlackMs),
        () => {},
      );
      this.#pauseCheck = { atMs, done };
    }
    return this.#pauseCheck.done;
  }

  #notePause(pauseMs: number): void {
    if (pauseMs <= 0) return;
    this.#pausedUntilMs = Math.max(this.#pausedUntilMs, this.#runtime.monotonicMs() + pauseMs);
    for (const place of this.#places) {
      if (place.permit !== null && place.permit.atMs < this.#pausedUntilMs) this.#setPermit(place, null);
      place.wake?.();
    }
  }
}

function needsPermit({ permit, awayUntilMs, failure, revoked }: Place): boolean {
  return permit === null && awayUntilMs === null && failure === null && !revoked.aborted;
}

function unreservedMsOf(places: readonly Place[]): number {
  return places.reduce((sumMs, { permit, intervalMs }) => (permit === null ? sumMs + intervalMs : sumMs), 0);
}
