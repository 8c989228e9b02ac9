import { fieldOf, type Runtime } from '@sendonce/foundation';
import type { DedupOutcome, MessageDeduplicator } from '../model/deduplicator.ts';
import type { ConsumerMessage } from '../model/message.ts';
import type { Partition } from '../partition/partition.ts';
import { namespaceTag, recordMoveBack, recordStored, type StoredRange } from '../partition/reading.ts';
import type { StoreWatch } from '../store/store-watch.ts';

/** What a deduplicator's `process` or `processBatch` resolves with. */
export type Outcomes = DedupOutcome | readonly DedupOutcome[];

export function listOf(outcomes: Outcomes): readonly DedupOutcome[] {
  return 'status' in outcomes ? [outcomes] : outcomes;
}

/**
 * Wraps the calls of a deduplicator that stores offsets in its database. A failover of that database may lose transactions whose offsets
 * Kafka has already committed. The guard records which offset the database should have, in `partition.commits.reading`. Where the
 * deduplicator's own check is not enough, the guard has `StoreWatch` compare that offset with the database, and rewind the partition if
 * transactions were lost. `failover/checkpoints.ts` of the deduplicator has the overview.
 */
export class OffsetGuard {
  /** Whether the deduplicator itself fails a message if the stored offset is behind the expected one. */
  readonly #isCheckedByDedup: boolean;
  readonly #namespace: string;
  readonly #watch: StoreWatch;
  readonly #runtime: Runtime;

  constructor(dedup: MessageDeduplicator<object, object>, watch: StoreWatch, runtime: Runtime) {
    this.#isCheckedByDedup = dedup.checksOffsets === true;
    this.#namespace = namespaceTag(dedup.namespace);
    this.#watch = watch;
    this.#runtime = runtime;
  }

  async run(
    partition: Partition,
    messages: readonly ConsumerMessage[],
    process: () => Promise<Outcomes>,
  ): Promise<Outcomes> {
    const { topicId, pass } = partition;
    const { reading, concurrent } = partition.commits;
    if (reading === null) return process();
    if (concurrent !== null) {
      const outcomes = listOf(await process());
      if (outcomes[0]!.status === 'processed' && partition.commits.reading === reading)
        concurrent.noteProcessed(Number(messages[0]!.offset));
      await this.#checkIfFailed(partition, outcomes);
      return outcomes;
    }
    // The deduplicator's own check only notices a stored offset that is too low. After a seek or truncation has moved the stored offset
    // back, a failover may restore the older, higher one. So until the partition has passed that higher offset again, the consumer checks
    // the database's offset row itself before each call.
    if (!this.#isCheckedByDedup || (reading.movedBack !== null && reading.storedTo <= reading.movedBack.to)) {
      try {
        await this.#watch.check([partition]);
        if (pass.isCancelled) throw new Error('The partition was rewound or revoked.');
      } catch (error) {
        return messages.map(() => ({ status: 'failed', reason: 'store', error }));
      }
    }
    const outcomes = listOf(await process());
    // If a seek happened during the call, the partition has a new `reading` (the state of its run since the last start or seek). The call
    // still wrote the partition's one offset row, so what it stored is recorded in the new reading.
    const current = partition.topicId === topicId ? partition.commits.reading : null;
    if (current === null) return outcomes;
    const range = storedRange(messages, outcomes);
    if (range !== null) recordStored(current, { ...range, storedBy: reading.ordinal }, this.#namespace, this.#runtime);
    if (current !== reading) {
      current.storedBefore = current.storedTo;
    } else if (outcomes.some(isStoreOutage)) {
      // The store failed, but the transaction may have committed all the same, and so may have moved the stored offset back to these
      // messages. The lower of the two possible offsets is therefore expected from now on.
      const first = Number(messages[0]!.offset);
      if (first < current.storedTo) recordMoveBack(current, first, current.storedTo, this.#runtime);
      current.storedTo = Math.min(current.storedTo, first);
    } else if (!outcomes.every(isDone)) await this.#checkIfFailed(partition, outcomes);
    return outcomes;
  }

  /**
   * After a failed message, checks whether the database still has the partition's expected offset. The handler may have failed because a
   * failover has lost an earlier message's effect. In that case the check rewinds the partition, and the message is not dead-lettered.
   */
  async #checkIfFailed(partition: Partition, outcomes: readonly DedupOutcome[]): Promise<void> {
    if (!outcomes.every(isDone) && !outcomes.some(isStoreOutage)) await this.#watch.check([partition]).catch(() => {});
  }
}

/** Returns whether the message's effect is complete: it was processed by this call, or is a duplicate of one that was. */
export function isDone(outcome: DedupOutcome): outcome is Extract<DedupOutcome, { status: 'processed' | 'duplicate' }> {
  return outcome.status === 'processed' || outcome.status === 'duplicate';
}

function isStoreOutage(outcome: DedupOutcome): boolean {
  if (outcome.status !== 'failed' || outcome.reason !== 'store') return false;
  return fieldOf(outcome.error, 'code') !== 'STORE_BEHIND';
}

/**
 * Returns the offsets that a call has stored, or `null` if it is not certain that it stored any. The stored offset stops at the first
 * message that failed or did not run.
 */
function storedRange(
  messages: readonly ConsumerMessage[],
  outcomes: readonly DedupOutcome[],
): Omit<StoredRange, 'storedBy'> | null {
  const refused = outcomes.findIndex((outcome) => !isDone(outcome));
  const count = refused < 0 ? outcomes.length : refused;
  const processed = outcomes.findIndex(({ status }) => status === 'processed');
  // If a message failed, duplicates alone do not show that the transaction committed: a failed handler rolls it back.
  if (count === 0 || (refused >= 0 && processed < 0)) return null;
  return {
    firstOffset: Number(messages[0]!.offset),
    processedFrom: processed >= 0 && processed < count ? Number(messages[processed]!.offset) : null,
    nextOffset: Number(messages[count - 1]!.offset) + 1,
  };
}
