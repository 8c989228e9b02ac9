import type { Runtime, TimerHandle } from '@sendonce/foundation';
import { scheduleQuietly } from './quiet-timer.ts';

/** A delay in milliseconds, drawn at random from this range each time. */
export interface DelayRange {
  /** The shortest delay. */
  readonly minMs: number;
  /** The longest delay. */
  readonly maxMs: number;
}

export function drawDelayMs({ minMs, maxMs }: DelayRange, runtime: Runtime): number {
  return minMs === maxMs ? minMs : minMs + runtime.random() * (maxMs - minMs);
}

interface Waiting<T> {
  readonly item: T;
  readonly dueMs: number;
}

/**
 * One direction of a connection: delivers items in FIFO order, each after its own delay, with head-of-line blocking.
 * Bounded by the sender's in-flight limit.
 */
export class DelayLine<T> {
  readonly #runtime: Runtime;
  readonly #deliver: (item: T) => void;
  #waiting: Waiting<T>[] = [];
  #timer: TimerHandle | null = null;

  constructor(runtime: Runtime, deliver: (item: T) => void) {
    this.#runtime = runtime;
    this.#deliver = deliver;
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  /** Delivers synchronously if there is no delay and the queue is empty. */
  push(item: T, delayMs: number): void {
    const last = this.#waiting[this.#waiting.length - 1];
    if (last === undefined && delayMs <= 0) {
      this.#deliver(item);
      return;
    }
    const dueMs = this.#runtime.monotonicMs() + Math.max(0, delayMs);
    this.#waiting.push({ item, dueMs });
    this.#arm();
  }

  /** Discards undelivered items. */
  drop(): void {
    this.#waiting = [];
    if (this.#timer !== null) this.#runtime.cancel(this.#timer);
    this.#timer = null;
  }

  #arm(): void {
    const first = this.#waiting[0];
    if (first === undefined || this.#timer !== null) return;
    this.#timer = scheduleQuietly(this.#runtime, first.dueMs - this.#runtime.monotonicMs(), () => this.#deliverDue());
  }

  #deliverDue(): void {
    this.#timer = null;
    const nowMs = this.#runtime.monotonicMs();
    // An item stays queued during delivery, so that anything its delivery pushes goes behind the others.
    while (this.#waiting.length > 0 && this.#waiting[0]!.dueMs <= nowMs) {
      const { item } = this.#waiting[0]!;
      this.#deliver(item);
      this.#waiting.shift();
    }
    this.#arm();
  }
}
