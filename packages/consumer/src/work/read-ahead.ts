/**
 * Decides how far a partition with `concurrency` or `holdKeys` may read beyond its oldest unfinished message, and how many of its messages
 * may wait.
 *
 * A window of a few messages for each handler is enough while record keys vary. One key's backlog fills any window, though, and the other
 * keys' messages then wait behind it while handlers are idle. So the partition *looks further* while a handler is idle, and queues the busy
 * key's messages in memory. Dropping them and fetching them again would need no memory, but would take quadratic time. A commit has room
 * for the result, since it needs only one entry for each busy key.
 *
 * Queued and waiting messages cannot be evicted, so both count against limits of the whole consumer (`partition/memory-budget.ts`).
 */
import type { PartitionParts } from './parts.ts';

/** How many messages a partition normally reads ahead, per unit of `concurrency`. It bounds the record keys that a commit has to list. */
const aheadPerHandler = 32;
/** The limit for unfinished messages per unit of `concurrency` while memory is short. */
const unfinishedPerHandler = 2;

/**
 * The most keys of a partition that may wait for a retry, which is as many as fit in a commit's metadata. The limit also bounds the
 * first attempts that a failing downstream service gets while every key fails.
 *
 * After a deploy or a rebalance, a partition's next consumer rereads everything since the oldest held event before it reaches new ones.
 * That takes about three seconds for a million events. Do not leave a record key held for days on a busy topic.
 */
export const maxWaitingKeys = 200;

/** The memory charged for a waiting message. Its timer, suspended calls and a plain error take half; the rest allows for an error's causes. */
export const bytesPerWait = 16_384;

/** For this long after its start, a partition that has read beyond its window does not reset its crash count by progress (see `isOnTrial`). */
const trialMs = 10_000;

export interface ReadState {
  /** How many messages it keeps in log order, from the oldest unfinished one on. */
  readonly aheadCount: number;
  /** How many of those have not finished. */
  readonly unfinishedCount: number;
  /** How many messages wait without a handler's slot. */
  readonly waitingCount: number;
  readonly hasIdleHandler: boolean;
}

export class ReadAhead {
  readonly #deps: PartitionParts;
  #firstReadAtMs: number | null = null;
  #hasLookedFurther = false;

  constructor(deps: PartitionParts) {
    this.#deps = deps;
  }

  /**
   * Whether the partition has only just started, and has looked further. If a message far ahead crashes the process, the busy key still
   * advances a little after each start. That must not count as progress, or the message would be found only after the whole backlog.
   */
  get isOnTrial(): boolean {
    return this.#hasLookedFurther && this.#deps.options.runtime.monotonicMs() < this.#firstReadAtMs! + trialMs;
  }

  /** Records that a message has been read. `aheadCount` is how many the strategy then has, from the oldest unfinished one on. */
  noteRead(aheadCount: number): void {
    const { runtime, concurrency } = this.#deps.options;
    this.#firstReadAtMs ??= runtime.monotonicMs();
    if (aheadCount > concurrency * aheadPerHandler) this.#hasLookedFurther = true;
  }

  /** Returns whether the partition must stop reading. */
  isTooFar(state: ReadState): boolean {
    const { options, partition, block } = this.#deps;
    const { budget, account } = partition.buffer;
    const window = options.concurrency * aheadPerHandler;
    const isBeyondWindow = state.aheadCount >= window;
    if (!isBeyondWindow && state.unfinishedCount < options.concurrency * unfinishedPerHandler) return false;
    if (budget.isTight || account.queued.isUsedUp()) return true;
    // The partition reads beyond its window only for an idle handler, and not while a message blocks it, or so many wait that more would
    // too.
    const mayLookFurther =
      state.hasIdleHandler && !block.isReported && state.waitingCount < Math.min(window, maxWaitingKeys);
    return isBeyondWindow && !mayLookFurther;
  }

  /**
   * Returns whether so many messages wait that no first attempt may start. The limit on reading is not enough, since every message that has
   * been read may yet come to wait. As many may always wait as may run.
   */
  hasTooManyWaits(waitingCount: number): boolean {
    const { options, partition } = this.#deps;
    return (
      waitingCount >= options.concurrency && partition.buffer.account.waiting.isUsedUpBy(waitingCount * bytesPerWait)
    );
  }
}
