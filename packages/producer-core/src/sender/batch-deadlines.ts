import { outageAfterMs } from '../observe/outages.ts';
import type { Throttles } from '../observe/throttles.ts';
import type { ProducerBatch } from '../partition/batch.ts';
import type { Partition } from '../partition/partition.ts';
import type { Deadline } from '../time/deadline.ts';
import type { DeadlineQueue } from '../time/deadline-queue.ts';

interface Silence {
  readonly partition: Partition;
  readonly brokerId: number;
  readonly sinceMs: number;
}

// Rule C8: one deadline covers a batch's queueing, attempts and backoff.
/**
 * Tracks pending batches and their delivery timeouts. While any is pending, it also checks every few seconds for
 * unresponsive brokers, since a frozen broker fails no request before it times out.
 */
export class BatchDeadlines {
  readonly #queue: DeadlineQueue;
  readonly #nextCheck: Deadline;
  #count = 0;
  /** When the process last resumed after a pause, which is not the broker's silence. */
  #resumedAtMs = Number.NEGATIVE_INFINITY;

  /** When `nextCheck` is due, its owner calls {@link findSilences}. */
  constructor(queue: DeadlineQueue, nextCheck: Deadline) {
    this.#queue = queue;
    this.#nextCheck = nextCheck;
  }

  add(batch: ProducerBatch, deadlineMs: number): void {
    // The earlier one first, so that the queue sets its timer once: a single caller comes here for each record.
    if (this.#count++ === 0) this.#queue.set(this.#nextCheck, batch.createdAtMs + outageAfterMs);
    this.#queue.set(batch, deadlineMs);
  }

  remove(batch: ProducerBatch): void {
    this.#queue.remove(batch);
    if (--this.#count === 0) this.#queue.remove(this.#nextCheck);
  }

  /** Returns the partitions that have had no response for as long as an outage takes, and schedules the next check. */
  findSilences(partitions: Iterable<Partition>, throttles: Throttles, nowMs: number): readonly Silence[] {
    if (this.#nextCheck.wasMissed(nowMs)) this.#resumedAtMs = nowMs;
    const silences: Silence[] = [];
    let nextAtMs = nowMs + outageAfterMs;
    for (const partition of partitions) {
      for (const { attempt, state } of partition.sequenced) {
        if (attempt === null || state === 'settled') continue;
        // A broker that still responds to earlier requests is only slow.
        const sinceMs = Math.max(
          attempt.startedAtMs,
          partition.respondedAtMs,
          throttles.untilMs(attempt.brokerId),
          this.#resumedAtMs,
        );
        const lateAtMs = sinceMs + outageAfterMs;
        if (lateAtMs <= nowMs) silences.push({ partition, brokerId: attempt.brokerId, sinceMs });
        else nextAtMs = Math.min(nextAtMs, lateAtMs);
      }
    }
    this.#queue.set(this.#nextCheck, nextAtMs);
    return silences;
  }
}
