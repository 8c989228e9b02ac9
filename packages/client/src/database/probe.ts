import { labelOf, type Runtime, reasonOf } from '@sendonce/foundation';
import { PgDatabase } from '@sendonce/postgres';
import { TimeLimit } from '../model/time.ts';

/** The state of Postgres or Redis in the client's `health()`. */
export interface DatabaseHealth {
  /** False while the database fails or does not respond, and while the pool has no free connection for a check. */
  readonly isAvailable: boolean;
  /** Why the database is unavailable, with the masked text of the driver's error, or `null` if it is available. */
  readonly reason: string | null;
}

interface Problem {
  readonly reason: string;
  readonly summary: string;
}

const intervalMs = 1_000;
/** How long another request stands in for a check. A relay makes two a second, so on average a failure is noticed as soon as without them. */
const trustedMs = 750;
/** A check that could be put off by less than this is made at once. */
const minDelayMs = 100;
export const probeTimeoutMs = 5_000;
/** How long a check may take over an open connection, where the server may only be slow. It equals the default `storeTimeoutMs`. */
const connectedTimeoutMs = 30_000;

/** Checks a database in the background, so that `health()` need not wait. */
export class Probe {
  readonly #name: string;
  readonly #check: () => Promise<unknown>;
  readonly #isConnected: () => boolean;
  readonly #shownAgoMs: () => number | null;
  #problem: Problem | null = null;
  #stop: (() => void) | null = null;
  #isClosed = false;
  /** Starts the next check if it is due. It is `null` while a check runs, and if the checks are periodic. */
  #onDemand: (() => void) | null = null;

  /** `shownAgoMs` says how long ago another request has shown what `check` would, or returns `null` if none can. */
  constructor(
    name: string,
    check: () => Promise<unknown>,
    isConnected: () => boolean = () => false,
    shownAgoMs: () => number | null = () => null,
  ) {
    this.#name = name;
    this.#check = check;
    this.#isConnected = isConnected;
    this.#shownAgoMs = shownAgoMs;
  }

  health(): DatabaseHealth {
    if (!this.#isClosed) this.#onDemand?.();
    return { isAvailable: this.#problem === null, reason: this.#problem?.reason ?? null };
  }

  /** Why the database is unavailable, without the text of the driver's error, or `null` if it is available. */
  get summary(): string | null {
    return this.#problem?.summary ?? null;
  }

  /** Starts the periodic checks. Resolves when the first has ended or timed out, and never rejects. */
  start(runtime: Runtime): Promise<void> {
    const startIn = (delayMs: number): void => this.#schedule(runtime, delayMs, () => void this.start(runtime));
    const leftMs = trustedMs - ((this.#problem === null ? this.#shownAgoMs() : null) ?? trustedMs);
    if (leftMs > minDelayMs) return Promise.resolve(startIn(leftMs));
    return this.#checkOnce(runtime, () => startIn(intervalMs));
  }

  /** Like {@link start}, but leaves no timer: `health()` starts each further check, and a later call shows its result. */
  startOnDemand(runtime: Runtime, untraced: <T>(work: () => T) => T): Promise<void> {
    this.#onDemand = null;
    const awaitDemand = (): void => {
      const dueAtMs = runtime.monotonicMs() + intervalMs;
      this.#stop?.();
      this.#onDemand = () => {
        if (runtime.monotonicMs() >= dueAtMs) void this.startOnDemand(runtime, untraced);
      };
    };
    return untraced(() => this.#checkOnce(runtime, awaitDemand));
  }

  async #checkOnce(runtime: Runtime, planNext: () => void): Promise<void> {
    const checking = this.#check().then(
      () => null,
      (error: unknown): Problem => {
        const what = PgDatabase.isFullPool(error) ? `The ${this.#name} pool is full` : `${this.#name} is unavailable`;
        return { reason: `${what}: ${reasonOf(error)}`, summary: `${what}: ${labelOf(error)}` };
      },
    );
    const giveUp = (afterMs: number): void => {
      const reason = `${this.#name} has not responded for ${afterMs / 1_000} s, or no connection is free.`;
      this.#problem = { reason, summary: reason };
    };
    const problem = await new TimeLimit(probeTimeoutMs).wait(checking);
    if (problem !== undefined) this.#problem = problem;
    else if (!this.#isConnected()) giveUp(probeTimeoutMs);
    else this.#schedule(runtime, connectedTimeoutMs - probeTimeoutMs, () => giveUp(connectedTimeoutMs));
    // The next check is scheduled only when this one has ended, or checks would queue up in the pool during an outage.
    void checking.then((late) => {
      this.#problem = late;
      planNext();
    });
  }

  /** Replaces the probe's one timer. */
  #schedule(runtime: Runtime, delayMs: number, task: () => void): void {
    this.#stop?.();
    if (this.#isClosed) return;
    const timer = runtime.schedule(delayMs, task);
    this.#stop = () => runtime.cancel(timer);
  }

  close(): void {
    this.#isClosed = true;
    this.#stop?.();
  }
}
