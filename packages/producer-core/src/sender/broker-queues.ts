import type { Partition } from '../partition/partition.ts';
import { BrokerQueue } from './broker-queue.ts';

// Under load, the sender lets a broker that has finished wait for the others. Brokers pay per batch. The callers that one response releases
// spread their next records over all brokers, so with three independent brokers a batch holds only 60% of the records that it could. A
// broker that finishes a request of several batches therefore waits, for no longer than a batch may linger (rule C18). It does not wait for
// a broker that is much slower, overdue or has several requests in flight.

/** The queues of all brokers: which one each partition uses, and which need draining. */
export class BrokerQueues {
  readonly #queues = new Map<number, BrokerQueue>();
  readonly #touched: BrokerQueue[] = [];
  readonly #waiting = new Set<BrokerQueue>();

  /** The queue of the partition's leader; `null` while none is known. */
  of({ leaderId }: Partition): BrokerQueue | null {
    if (leaderId < 0) return null;
    let queue = this.#queues.get(leaderId);
    if (queue === undefined) {
      queue = new BrokerQueue(leaderId);
      this.#queues.set(leaderId, queue);
    }
    return queue;
  }

  /** Requests in flight to all brokers. */
  get inFlight(): number {
    let count = 0;
    for (const queue of this.#queues.values()) count += queue.inFlight;
    return count;
  }

  dispatched(queue: BrokerQueue, nowMs: number): void {
    queue.inFlight++;
    queue.sentAtMs = nowMs;
    if (queue.awaitsOthers) this.#endWait(queue);
  }

  /** Lets the queue's open batches linger although its broker is idle, until `release` or its next request. */
  waitForOthers(queue: BrokerQueue): void {
    queue.awaitsOthers = true;
    this.#waiting.add(queue);
  }

  get someAwaitsOthers(): boolean {
    return this.#waiting.size > 0;
  }

  /** Ends the wait of each idle broker that has nobody to wait for. None waits for a broker that is slower, overdue or has several requests. */
  release(nowMs: number, lingerMs: number): BrokerQueue[] {
    let quickestMs = Number.POSITIVE_INFINITY;
    for (const { inFlight, sentAtMs, responseTimes } of this.#queues.values()) {
      if (inFlight === 1) quickestMs = Math.min(quickestMs, Math.max(responseTimes.usualMs, nowMs - sentAtMs));
    }
    const released = [...this.#waiting].filter(
      ({ responseTimes: { usualMs, backlogMs } }) => quickestMs > usualMs + backlogMs + lingerMs,
    );
    for (const queue of released) this.#endWait(queue);
    return released;
  }

  #endWait(queue: BrokerQueue): void {
    queue.awaitsOthers = false;
    this.#waiting.delete(queue);
  }

  /** The partition has another leader now; -1 while none is known. */
  move(partition: Partition, leaderId: number): void {
    const former = this.of(partition);
    partition.leaderId = leaderId;
    const queue = this.of(partition);
    if (queue !== null) queue.partitions++;
    if (former === null) return;
    former.leave(partition);
    former.partitions--;
    this.forgetIfUnused(former);
  }

  /** Drops the queue of a broker that leads no partition and has no request in flight, so that those of former brokers do not accumulate. */
  forgetIfUnused(queue: BrokerQueue): void {
    if (queue.partitions === 0 && queue.inFlight === 0) this.#queues.delete(queue.brokerId);
  }

  /** Has the sender drain the queue in its current `runOnce`. */
  touch(queue: BrokerQueue): void {
    if (queue.isTouched) return;
    queue.isTouched = true;
    this.#touched.push(queue);
  }

  /** Takes the next queue to drain; `null` when none is left. */
  takeTouched(): BrokerQueue | null {
    const queue = this.#touched.pop() ?? null;
    if (queue !== null) queue.isTouched = false;
    return queue;
  }
}
