import type { Partition } from '../partition/partition.ts';
import { ResponseTimes } from './response-times.ts';

// A batch waits for its broker, not just its partition (C18). A broker processes one request per connection at a time,
// and small batches cost it as much as full ones. The wait is at most `lingerMs` plus the broker's usual queueing
// delay, capped at one second. `lingerMs: 0` disables it.

/** The send queue of one broker: its ready partitions and requests in flight. */
export class BrokerLane {
  readonly brokerId: number;
  /** How many partitions the broker leads. */
  partitions = 0;
  // See rule C5.
  /** Requests in flight, at most `maxInFlight`. */
  inFlight = 0;
  /** When the last request was sent. */
  sentAtMs = 0;
  /** Idle, but its batches linger until other brokers respond: see `BrokerLanes.hold`. */
  isHeld = false;
  /** Partitions that may have something to send, in turn. A partition is in it at most once. */
  ready: Partition[] = [];
  /** Partitions whose open batch lingers until a response arrives (C18). */
  #lingering: Partition[] = [];
  readonly responseTimes = new ResponseTimes();
  /** In the list of lanes that the sender will come to in its present pass. */
  isTouched = false;

  constructor(brokerId: number) {
    this.brokerId = brokerId;
  }

  // See rule C18.
  /** Whether open batches linger. */
  get isBusy(): boolean {
    return this.inFlight > 0 || this.isHeld;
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
    // It may come back before this lane is looked at, and a request has each partition once.
    if (partition.isInLane) this.ready = this.ready.filter((ready) => ready !== partition);
    partition.isInLane = false;
    if (partition.isLingering) this.#lingering = this.#lingering.filter((lingering) => lingering !== partition);
    partition.isLingering = false;
  }
}
