// A send that waits for memory, metadata or a producer keeps its record outside `bufferMemory`. If callers do not await their
// sends, an outage would fill the heap. But a plain limit would also refuse a healthy burst, such as `Promise.all` over a large
// file. So new sends are refused only while the waiting ones are above their limit and are not moving (rule C14).
//
// A timer decides that, and not `send` itself, for two reasons:
//
// - The decision cannot change within a turn of the event loop. So it is the same for all records of a `sendBatch`, whatever their
//   size, and no record of a key is accepted behind one that the same call had refused.
// - The timer counts its own runs instead of elapsed time, so a busy event loop does not look like a silent broker.

import type { Runtime } from '@sendonce/foundation';
import { BufferFullError } from '../errors.ts';
import { outageAfterMs } from '../observe/outages.ts';
import { CallbackDeadline } from '../time/deadline.ts';
import type { DeadlineQueue } from '../time/deadline-queue.ts';

const checkEveryMs = 25;
/** The approximate size of a waiting send's objects and promise. */
const sendOverheadBytes = 512;

/** Counts the memory of waiting sends, and decides when no more may wait. */
export class Backlog {
  readonly #limitBytes: number;
  readonly #deadlines: DeadlineQueue;
  readonly #runtime: Runtime;
  readonly #isUnreachable: (nowMs: number) => boolean;
  readonly #check = new CallbackDeadline((nowMs) => this.#decide(nowMs));
  #bytes = 0;
  /** The checks since a send last moved on. */
  #idleChecks = 0;
  /** A queue takes no more sends if its oldest has waited since this time. */
  #stuckSinceMs = Number.NEGATIVE_INFINITY;

  constructor(
    bufferMemory: number,
    deadlines: DeadlineQueue,
    runtime: Runtime,
    isUnreachable: (nowMs: number) => boolean = () => false,
  ) {
    this.#limitBytes = Math.ceil(bufferMemory / 2);
    this.#deadlines = deadlines;
    this.#runtime = runtime;
    this.#isUnreachable = isUnreachable;
  }

  /**
   * Counts a send. `oldestAtMs` is the time of the oldest call in the queue that it joins, if that has any.
   * @throws {BufferFullError} if that queue takes no more.
   */
  add(recordBytes: number, oldestAtMs: number | undefined): void {
    if (oldestAtMs !== undefined && oldestAtMs <= this.#stuckSinceMs) {
      throw new BufferFullError(
        `Kafka is not taking records, and the sends that wait for it already hold over ${this.#limitBytes} bytes. ` +
          'The record was not sent. Await the earlier sends, and then send it again, before any later record of its key.',
      );
    }
    this.#bytes += recordBytes + sendOverheadBytes;
    if (this.#bytes > this.#limitBytes && !this.#check.isSet)
      this.#deadlines.set(this.#check, this.#runtime.monotonicMs() + checkEveryMs);
  }

  /** Stops counting a send. `hasMoved` is false if it has failed. */
  remove(recordBytes: number, hasMoved: boolean): void {
    this.#bytes -= recordBytes + sendOverheadBytes;
    if (hasMoved) this.#idleChecks = 0;
    if (this.#bytes > 0) return;
    this.#deadlines.remove(this.#check);
    this.#reset();
  }

  #decide(nowMs: number): void {
    if (this.#bytes <= this.#limitBytes) {
      this.#reset();
      return;
    }
    const isSilent = ++this.#idleChecks * checkEveryMs > outageAfterMs;
    if (this.#isUnreachable(nowMs)) this.#stuckSinceMs = nowMs;
    else this.#stuckSinceMs = isSilent ? nowMs - outageAfterMs : Number.NEGATIVE_INFINITY;
    this.#deadlines.set(this.#check, nowMs + checkEveryMs);
  }

  #reset(): void {
    this.#idleChecks = 0;
    this.#stuckSinceMs = Number.NEGATIVE_INFINITY;
  }
}
