/**
 * With `holdKeys`, a partition's stored offset stays at a waiting message, so it vouches for none of the messages that finish after it. Keeping
 * all their keys for the checkpoints to look for would grow without bound. Instead a second row of the offsets table counts the partition's
 * transactions. A checkpoint raises the count once it has found their keys, and then forgets them: a database with the count has them too.
 *
 * The consumer commits the count to Kafka with what has finished, and the next owner compares it with the row. After a loss the count starts a new
 * series, so that it cannot make an outdated commit valid again by catching up with it.
 */
import type { CommitCount, NextOffset, StoredOffset } from '../model/offsets.ts';

type Row = Pick<StoredOffset, 'topic' | 'partition' | 'topicId'>;

/** Each owner starts this far above the row, so that one which was expelled unnoticed cannot reach its counts. */
const ownerStep = 2 ** 24;

/** A topic's name has no space, so this row is nobody's offset. */
export function countRowOf({ topic, partition, topicId }: Row): Row {
  return { topic: `${topic} commits`, partition, topicId };
}

/** Whether the row has the transactions up to this count. */
export function reaches(row: StoredOffset | null, { series, count }: CommitCount): boolean {
  return row?.reader === String(series) && row.nextOffset >= count;
}

export class CommitCounter {
  readonly row: Row;
  readonly #series: number;
  #count: number;
  #stored: number;

  /** `found` is the row as it is. Its series goes on if `isContinued`. */
  constructor(row: Row, found: StoredOffset | null, isContinued: boolean) {
    this.row = row;
    this.#series = (isContinued && Number(found?.reader)) || 1 + Math.floor(Math.random() * 2 ** 40);
    this.#count = Number(found?.nextOffset ?? 0) + ownerStep;
    this.#stored = this.#count;
  }

  /** It includes the transactions that the next checkpoint will store. */
  get current(): CommitCount {
    return { series: this.#series, count: this.#count };
  }

  get stored(): CommitCount {
    return { series: this.#series, count: this.#stored };
  }

  /** Counts a transaction, and returns the count that vouches for it. */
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
