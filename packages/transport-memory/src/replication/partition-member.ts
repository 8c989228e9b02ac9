import type { Runtime, TimerHandle } from '@sendonce/foundation';
import { scheduleQuietly } from '../config/quiet-timer.ts';
import type { Replica } from '../log/replica.ts';
import { Verifications } from '../log/verification.ts';
import { type Leadership, noLeader } from './leadership.ts';

/** The process that a replica lives in. */
export interface BrokerProcess {
  readonly brokerId: number;
  /** Neither killed nor paused. */
  readonly isRunning: boolean;
}

/** A produce request that waits until the in-sync replicas have its batch. */
interface AckWaiter {
  readonly requiredOffset: number;
  readonly settle: (end: AckEnd) => void;
  readonly timer: TimerHandle;
}

export type AckEnd = 'replicated' | 'timed-out' | 'not-leader';

const noLeadership: Leadership = { leader: noLeader, leaderEpoch: -1, isr: [] };

/**
 * One broker's state for a partition: its replica, its view of the leadership and, as leader, the delayed Produce
 * requests. A paused or isolated broker keeps a stale view.
 */
export class PartitionMember {
  readonly process: BrokerProcess;
  readonly replica: Replica;
  view: Leadership = noLeadership;
  /** Whether a fetch from the leader is under way. */
  isFetching = false;
  /** The leader epoch for which the log was truncated. Replication must wait for truncation. */
  truncatedInEpoch = -1;
  /** Transaction verifications started as leader. */
  readonly verifications = new Verifications();
  readonly #runtime: Runtime;
  readonly #followerEnds = new Map<number, number>();
  #followerEndsEpoch = -1;
  #waiters: AckWaiter[] = [];

  constructor(process: BrokerProcess, replica: Replica, runtime: Runtime) {
    this.process = process;
    this.replica = replica;
    this.#runtime = runtime;
  }

  get brokerId(): number {
    return this.process.brokerId;
  }

  get believesItLeads(): boolean {
    return this.view.leader === this.brokerId;
  }

  /** Whether this one, as a follower, copies from `leader` now. */
  follows(leader: PartitionMember): boolean {
    return (
      this !== leader &&
      this.process.isRunning &&
      leader.process.isRunning &&
      leader.believesItLeads &&
      this.view.leader === leader.brokerId &&
      this.view.leaderEpoch === leader.view.leaderEpoch
    );
  }

  /** Records a follower's log end offset, as reported by its fetches. */
  noteFollowerEnd(brokerId: number, logEndOffset: number): void {
    if (this.#followerEndsEpoch !== this.view.leaderEpoch) {
      this.#followerEnds.clear();
      this.#followerEndsEpoch = this.view.leaderEpoch;
    }
    this.#followerEnds.set(brokerId, logEndOffset);
  }

  /**
   * A follower's known end offset in this leader's epoch. Its actual log cannot be used: if this leader is stale, that
   * log may contain another leader's records.
   */
  followerEnd(brokerId: number): number {
    const isKnown = this.#followerEndsEpoch === this.view.leaderEpoch;
    return (isKnown ? this.#followerEnds.get(brokerId) : undefined) ?? Number.NEGATIVE_INFINITY;
  }

  /** Calls `settle` once everything before `requiredOffset` is replicated, the time is over, or leadership is lost. */
  awaitReplication(requiredOffset: number, timeoutMs: number, settle: (end: AckEnd) => void): void {
    if (this.replica.highWatermark >= requiredOffset) {
      settle('replicated');
      return;
    }
    const waiter: AckWaiter = {
      requiredOffset,
      settle,
      timer: scheduleQuietly(this.#runtime, timeoutMs, () => {
        this.#waiters = this.#waiters.filter((other) => other !== waiter);
        settle('timed-out');
      }),
    };
    this.#waiters.push(waiter);
  }

  settleReplicated(): void {
    if (this.#waiters.length === 0) return;
    const { highWatermark } = this.replica;
    this.#settle('replicated', (waiter) => waiter.requiredOffset <= highWatermark);
  }

  loseLeadership(): void {
    this.#settle('not-leader', () => true);
  }

  /** The broker died: pending requests get no response, and the leadership must be learned again. */
  die(): void {
    for (const { timer } of this.#waiters) this.#runtime.cancel(timer);
    this.#waiters = [];
    this.verifications.clear();
    this.view = noLeadership;
    this.truncatedInEpoch = -1;
  }

  #settle(end: AckEnd, applies: (waiter: AckWaiter) => boolean): void {
    const settled = this.#waiters.filter(applies);
    if (settled.length === 0) return;
    this.#waiters = this.#waiters.filter((waiter) => !applies(waiter));
    for (const { timer, settle } of settled) {
      this.#runtime.cancel(timer);
      settle(end);
    }
  }
}
