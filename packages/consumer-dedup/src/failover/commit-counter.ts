/**
 * Notices lost commits with the consumer's options `holdKeys` and `concurrency` (check 5 of the overview in `checkpoints.ts`).
 *
 * With those, a partition's stored offset stays at a waiting message, so it proves nothing about the later messages that finish
 * meanwhile. Checkpoints could keep looking for all their keys, but that list would grow without bound. Instead, a second row of the
 * offsets table counts the partition's transactions:
 *
 * 1. Each finished message raises the count in memory.
 * 2. A checkpoint that has found the keys of those messages writes the count to the row, and the keys are forgotten. A database that has
 *    the count has those transactions too, so a row that is later found below the written count reveals a loss.
 * 3. The consumer commits the count to Kafka, together with the list of what has finished. The partition's next owner trusts that list only
 *    if the row has reached the count. Otherwise it handles all messages from the committed offset again.
 *
 * A count belongs to a series, a random number that the row keeps in its `reader` column. After a loss a new series begins. Otherwise the
 * count could catch up with that of an outdated Kafka commit, and make the commit look valid again.
 */
import type { CommitCount, NextOffset, StoredOffset } from '@sendonce/foundation';

type Row = Pick<StoredOffset, 'topic' | 'partition' | 'topicId'>;

/**
 * A partition's new owner starts counting this far above the stored count. A former owner that has not yet noticed its expulsion from the
 * group may still be counting, and must not reach the new owner's numbers.
 */
const ownerStep = 2 ** 24;

/**
 * Returns the highest stored count that can still be this owner's, given that it has recently reached `count`. A higher one was written by
 * the partition's next owner, who starts `ownerStep` above the count that it finds. The limit is only half a step above `count`, because a
 * failover may have lowered the stored count before that owner read it.
 */
export function ownCountMax(count: bigint): bigint {
  return count + BigInt(ownerStep / 2);
}

/** Returns the key of the row that counts a partition's database commits. Topic names have no spaces, so no real partition has that key. */
export function countRowOf({ topic, partition, topicId }: Row): Row {
  return { topic: `${topic} commits`, partition, topicId };
}

/** Whether the database has all counted transactions: its count, `row`, is of the same series as the given one, and at least as high. */
export function reaches(row: StoredOffset | null, { series, count }: CommitCount): boolean {
  return row?.reader === String(series) && row.nextOffset >= count;
}

export class CommitCounter {
  readonly row: Row;
  readonly #series: number;
  #count: number;
  #stored: number;

  /**
   * `found` is the count's row as the database has it. With `isContinued` the counter keeps that row's series, the random ID within which
   * counts can be compared. Otherwise, or if there is no row, it starts a new series.
   */
  constructor(row: Row, found: StoredOffset | null, isContinued: boolean) {
    this.row = row;
    this.#series = (isContinued && Number(found?.reader)) || 1 + Math.floor(Math.random() * 2 ** 40);
    this.#count = Number(found?.nextOffset ?? 0) + ownerStep;
    this.#stored = this.#count;
  }

  /** The count so far, including what no checkpoint has stored yet. It jumps with each new owner, so it serves only for comparisons. */
  get current(): CommitCount {
    return { series: this.#series, count: this.#count };
  }

  get stored(): CommitCount {
    return { series: this.#series, count: this.#stored };
  }

  /** Counts a message whose transaction has committed, and returns the new count. A database with that count has the transaction too. */
  next(): bigint {
    return BigInt(++this.#count);
  }

  offsetOf({ count }: CommitCount): NextOffset {
    return { ...this.row, nextOffset: BigInt(count), reader: String(this.#series), processedFrom: null };
  }

  noteStored({ count }: CommitCount): void {
    this.#stored = count;
  }
}
