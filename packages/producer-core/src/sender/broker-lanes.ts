import type { Partition } from '../partition/partition.ts';
import { BrokerLane } from './broker-lane.ts';

// Under load, the sender lets a broker that has finished wait for the others. Brokers pay per batch. The callers that
// one response releases spread their next records over all brokers, so with three independent brokers a batch holds
// only 60% of the records that it could. The lane of a broker that finishes a request of several batches is therefore
// held, for no longer than a batch may linger (rule C18). It does not wait for a broker that is much slower, overdue or
// has several requests in flight.

/** The lanes of all brokers: which one each partition uses, and which need draining. */
export class BrokerLanes {
  readonly #lanes = new Map<number, BrokerLane>();
  readonly #touched: BrokerLane[] = [];
  readonly #held = new Set<BrokerLane>();

  /** The lane of the partition's leader; `null` while none is known. */
  of({ leaderId }: Partition): BrokerLane | null {
    if (leaderId < 0) return null;
    let lane = this.#lanes.get(leaderId);
    if (lane === undefined) {
      lane = new BrokerLane(leaderId);
      this.#lanes.set(leaderId, lane);
    }
    return lane;
  }

  /** Requests in flight to all brokers. */
  get inFlight(): number {
    let count = 0;
    for (const lane of this.#lanes.values()) count += lane.inFlight;
    return count;
  }

  dispatched(lane: BrokerLane, nowMs: number): void {
    lane.inFlight++;
    lane.sentAtMs = nowMs;
    if (lane.isHeld) this.#endHold(lane);
  }

  /** Lets the lane's open batches linger although its broker is idle, until `release` or its next request. */
  hold(lane: BrokerLane): void {
    lane.isHeld = true;
    this.#held.add(lane);
  }

  get someIsHeld(): boolean {
    return this.#held.size > 0;
  }

  /** Ends the holds that have no broker to wait for. Nobody waits for one that is slower than themselves, overdue or pipelining. */
  release(nowMs: number, lingerMs: number): BrokerLane[] {
    let quickestMs = Number.POSITIVE_INFINITY;
    for (const { inFlight, sentAtMs, responseTimes } of this.#lanes.values()) {
      if (inFlight === 1) quickestMs = Math.min(quickestMs, Math.max(responseTimes.usualMs, nowMs - sentAtMs));
    }
    const released = [...this.#held].filter(
      ({ responseTimes: { usualMs, backlogMs } }) => quickestMs > usualMs + backlogMs + lingerMs,
    );
    for (const lane of released) this.#endHold(lane);
    return released;
  }

  #endHold(lane: BrokerLane): void {
    lane.isHeld = false;
    this.#held.delete(lane);
  }

  /** The partition has another leader now; -1 while none is known. */
  move(partition: Partition, leaderId: number): void {
    const former = this.of(partition);
    partition.leaderId = leaderId;
    const lane = this.of(partition);
    if (lane !== null) lane.partitions++;
    if (former === null) return;
    former.leave(partition);
    former.partitions--;
    this.forgetIfUnused(former);
  }

  /** Brokers come and go, and metadata may name some that never were. */
  forgetIfUnused(lane: BrokerLane): void {
    if (lane.partitions === 0 && lane.inFlight === 0) this.#lanes.delete(lane.brokerId);
  }

  /** Has the sender drain the lane in its current pass. */
  touch(lane: BrokerLane): void {
    if (lane.isTouched) return;
    lane.isTouched = true;
    this.#touched.push(lane);
  }

  /** Takes the next lane to drain; `null` when none is left. */
  takeTouched(): BrokerLane | null {
    const lane = this.#touched.pop() ?? null;
    if (lane !== null) lane.isTouched = false;
    return lane;
  }
}
