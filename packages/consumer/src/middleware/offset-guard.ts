import type { Runtime } from '@sendonce/kafka-protocol/common';
import type { DedupOutcome, MessageDeduplicator } from '../model/deduplicator.ts';
import type { ConsumerMessage } from '../model/message.ts';
import { fieldOf } from '../model/thrown.ts';
import type { Partition } from '../partition/partition.ts';
import { namespaceTag, recordMoveBack, recordStored, type StoredRange } from '../partition/reading.ts';
import type { StoreWatch } from '../store/store-watch.ts';

/** Surrounds the calls of a deduplicator that commits offsets: tracks what its database has stored, and has the partition rewound if that is lost. */
export class OffsetGuard {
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
    process: () => Promise<readonly DedupOutcome[]>,
  ): Promise<readonly DedupOutcome[]> {
    const { topicId, pass } = partition;
    const { reading, concurrent } = partition.commits;
    if (reading === null) return process();
    if (concurrent !== null) {
      const outcomes = await process();
      if (outcomes[0]!.status === 'processed' && partition.commits.reading === reading)
        concurrent.noteProcessed(Number(messages[0]!.offset));
      await this.#checkIfFailed(partition, outcomes);
      return outcomes;
    }
    // Below the offset from which the row was moved back, an offset alone does not show a loss.
    if (!this.#isCheckedByDedup || (reading.movedBack !== null && reading.storedTo <= reading.movedBack.to)) {
      try {
        await this.#watch.check([partition]);
        if (pass.isCancelled) throw new Error('The partition was rewound or revoked.');
      } catch (error) {
        return messages.map(() => ({ status: 'failed', reason: 'store', error }));
      }
    }
    const outcomes = await process();
    // After a seek meanwhile this is another reading, of the same row.
    const current = partition.topicId === topicId ? partition.commits.reading : null;
    if (current === null) return outcomes;
    const range = storedRange(messages, outcomes);
    if (range !== null) recordStored(current, { ...range, storedBy: reading.ordinal }, this.#namespace, this.#runtime);
    if (current !== reading) {
      current.storedBefore = current.storedTo;
    } else if (outcomes.some(isOutage)) {
      // The transaction may have committed, and moved the offset back.
      const first = Number(messages[0]!.offset);
      if (first < current.storedTo) recordMoveBack(current, first, current.storedTo, this.#runtime);
      current.storedTo = Math.min(current.storedTo, first);
    } else if (!outcomes.every(isDone)) await this.#checkIfFailed(partition, outcomes);
    return outcomes;
  }

  /** A handler may also fail because an earlier effect is lost. That is no reason to dead-letter its message. */
  async #checkIfFailed(partition: Partition, outcomes: readonly DedupOutcome[]): Promise<void> {
    if (!outcomes.every(isDone) && !outcomes.some(isOutage)) await this.#watch.check([partition]).catch(() => {});
  }
}

/** Whether the message's effect was done, now or before. */
export function isDone(outcome: DedupOutcome): outcome is Extract<DedupOutcome, { status: 'processed' | 'duplicate' }> {
  return outcome.status === 'processed' || outcome.status === 'duplicate';
}

function isOutage(outcome: DedupOutcome): boolean {
  if (outcome.status !== 'failed' || outcome.reason !== 'store') return false;
  return fieldOf(outcome.error, 'code') !== 'STORE_BEHIND';
}

/** The stored offset stops at the first message that is not done, or has not run. `null` if no offset was stored for certain. */
function storedRange(
  messages: readonly ConsumerMessage[],
  outcomes: readonly DedupOutcome[],
): Omit<StoredRange, 'storedBy'> | null {
  const refused = outcomes.findIndex((outcome) => !isDone(outcome));
  const count = refused < 0 ? outcomes.length : refused;
  const processed = outcomes.findIndex(({ status }) => status === 'processed');
  // Duplicates alone do not show that the transaction committed: a failed handler rolls it back.
  if (count === 0 || (refused >= 0 && processed < 0)) return null;
  return {
    firstOffset: Number(messages[0]!.offset),
    processedFrom: processed >= 0 && processed < count ? Number(messages[processed]!.offset) : null,
    nextOffset: Number(messages[count - 1]!.offset) + 1,
  };
}
