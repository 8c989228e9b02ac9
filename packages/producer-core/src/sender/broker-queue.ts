import type { Partition } from '../partition/partition.ts';
import type { Deadline } from '../time/deadline.ts';
import { ResponseTimes } from './response-times.ts';

// A batch waits for its broker, not just its partition (C18). A broker processes one request per connection at a time,
// and small batches cost it as much as full ones. The wait is at most `lingerMs` plus the broker's usual queueing
// delay, capped at one second. `lingerMs: 0` disables it.
//
// An asynchronous codec finishes a broker's batches one by one. If each left at once, five would use up `maxInFlight`,
// and the others would wait a whole round trip. So while the broker is busy, compressed batches gather briefly. The
// last free request is kept until the codec has finished or a response arrives, since a slow codec outlasts any timer.

/** How long compressed batches gather at most. A flush may be waiting, so a long `lingerMs` does not extend this time. */
const gatherMsMax = 5;

/** The send queue of one broker: its ready partitions and requests in flight. */
export class BrokerQueue {
  readonly brokerId: number;
  /** How many partitions the broker leads. */
  partitions = 0;
  /** Requests in flight, at most `maxInFlight`, since a broker remembers only five batches. */
  inFlight = 0;
  /** How many of the broker's batches an asynchronous codec is compressing. */
  compressing = 0;
  /** The deadline at which compressed batches stop waiting for the codec's other batches. */
  gathering: Deadline | null = null;
  /** When the last request was sent. */
  sentAtMs = 0;
  /** Whether the broker is idle, but its batches linger until other brokers respond. See `BrokerQueues.waitForOthers`. */
  awaitsOthers = false;
  /** Partitions that may have something to send, in round-robin order. Each is listed at most once. */
  ready: Partition[] = [];
  /** Partitions whose open batch lingers until a response arrives (C18). */
  #lingering: Partition[] = [];
  readonly responseTimes = new ResponseTimes();
  /** Whether the sender will drain this queue in its current `runOnce`. */
  isTouched = false;

  constructor(brokerId: number) {
    this.brokerId = brokerId;
  }

  /** Whether open batches linger, which they do only while the broker is busy. */
  get isBusy(): boolean {
    return this.inFlight > 0 || this.awaitsOthers;
  }

  /** Returns how long a batch that has just been compressed may wait for the others, or `Infinity` if no timer ends its wait. */
  gatherMs(lingerMs: number, maxInFlight: number): number {
    if (this.compressing === 0 || this.inFlight === 0 || lingerMs === 0) return 0;
    return this.inFlight + 1 < maxInFlight ? Math.min(lingerMs, gatherMsMax) : Number.POSITIVE_INFINITY;
  }

  enqueue(partition: Partition): void {
    if (partition.isInBrokerQueue) return;
    partition.isInBrokerQueue = true;
    this.ready.push(partition);
  }

  linger(partition: Partition): void {
    if (partition.isLingering) return;
    partition.isLingering = true;
    this.#lingering.push(partition);
  }

  takeLingering(): Partition[] {
    const taken = this.#lingering;
    this.#lingering = [];
    for (const partition of taken) partition.isLingering = false;
    return taken;
  }

  /** The partition has another leader now. */
  leave(partition: Partition): void {
    // The partition may return before this queue is drained, and must not then appear twice in one request.
    if (partition.isInBrokerQueue) this.ready = this.ready.filter((ready) => ready !== partition);
    partition.isInBrokerQueue = false;
    if (partition.isLingering) this.#lingering = this.#lingering.filter((lingering) => lingering !== partition);
    partition.isLingering = false;
  }
}
