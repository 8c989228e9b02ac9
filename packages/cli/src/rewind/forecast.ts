import { indexInSorted } from '../model/number-list.ts';
import { noRecordKey, type ReadRange } from './evidence.ts';
import { isForeign, type Place } from './ranges.ts';

/** What is known of a record, as bits. A record with none of the first three has no idempotency key, and runs because of the rewind. */
export const marks = {
  /** The event was handled in the period. */
  selected: 1,
  /** The event was handled, and keeps its idempotency key. */
  kept: 2,
  /** The event runs, or is ignored, whether or not this record is read again. */
  unaffected: 4,
  /** A copy of the event in a retry topic may run before the group reaches this record. */
  copied: 8,
  /** An operator has given the event up with `sendonce skip`. */
  givenUp: 16,
} as const;

export interface RecordCounts {
  /** The handled events of the period that the group reads again. */
  readonly events: number;
  /** The records that are read again and have no idempotency key. */
  readonly withoutKey: number;
  /** The records without an idempotency key that an operator has given up, and that a consumer with `holdKeys` does not run. */
  readonly givenUp: number;
  /** The records without an idempotency key that are so old that theirs may have expired. */
  readonly expired: number;
  /** The record keys whose last handled event does not run again, although an earlier one does. */
  readonly overwritten: number;
  /** The record keys with a copy in a retry topic that may overtake an earlier event. */
  readonly overtaken: number;
}

/** Works out what happens when the group reads one range again. */
export class Forecast {
  readonly range: ReadRange;
  readonly #offsets: Float64Array;
  readonly #marks: Uint8Array;

  constructor(range: ReadRange) {
    const { log, records, olderKeys } = range;
    this.range = range;
    this.#offsets = records.offsets.view;
    this.#marks = new Uint8Array(records.offsets.length);
    for (const offset of records.unaffected.view) this.mark({ offset }, marks.unaffected);
    for (const offset of records.givenUp.view) this.mark({ offset }, marks.givenUp);
    if (!isForeign(log)) for (const offset of olderKeys.view) this.mark({ offset }, marks.kept);
  }

  /** Returns whether Kafka has that record in this range. */
  mark({ offset, keyHash }: Omit<Place, 'log'>, mark: number): boolean {
    const row = indexInSorted(this.#offsets, offset);
    if (row === null || (keyHash !== undefined && keyHash !== this.range.records.keyHashes.at(row))) return false;
    this.#marks[row]! |= mark;
    return true;
  }

  /**
   * Lifts the skips of the events that can run without overtaking a later event of their record key, and returns their offsets. With
   * `isAgain`, the selected events run again, so those are not overtaken.
   */
  liftSkips(isAgain: boolean): number[] {
    const { givenUp, keyHashes } = this.range.records;
    const hashes = keyHashes.view;
    const isSkip = (mark: number): boolean => (mark & ~marks.copied) === marks.givenUp;
    const rows = Array.from(givenUp.view, (offset) => indexInSorted(this.#offsets, offset)!);
    // Whether a later record of the key stays as it is.
    const isPinned = new Map(rows.map((row) => [hashes[row]!, false]));
    const lifted: number[] = [];
    for (let row = this.#marks.length - 1; row >= (rows[0] ?? Infinity); row--) {
      const [hash, mark] = [hashes[row]!, this.#marks[row]!];
      if (isSkip(mark) && !isPinned.get(hash)) {
        this.#marks[row]! &= ~marks.givenUp;
        lifted.push(this.#offsets[row]!);
      } else if (hash !== noRecordKey && isPinned.has(hash) && !(isAgain && mark & marks.selected))
        isPinned.set(hash, true);
    }
    return lifted;
  }

  /** Returns the hashes of the record keys whose handled events have one of `wanted` as a mark, sorted. */
  keysWith(wanted: number): Float64Array {
    const hashes = this.range.records.keyHashes.view;
    return hashes.filter((hash, row) => hash !== noRecordKey && (this.#marks[row]! & wanted) !== 0).sort();
  }

  /** Idempotency keys from before `keptFromMs` may have expired. */
  counts(keptFromMs: number): RecordCounts {
    const counts = { events: 0, withoutKey: 0, givenUp: 0, expired: 0, ...this.#reorderedKeys() };
    this.#marks.forEach((mark, row) => {
      if (mark & marks.selected) counts.events++;
      if (mark & (marks.selected | marks.kept | marks.unaffected)) return;
      counts.withoutKey++;
      if (mark & marks.givenUp) counts.givenUp++;
      if (this.range.records.timestamps.at(row) < keptFromMs) counts.expired++;
    });
    return counts;
  }

  #reorderedKeys(): Pick<RecordCounts, 'overwritten' | 'overtaken'> {
    const hashes = this.range.records.keyHashes.view;
    // A record key's place in this array numbers it, in a fraction of the memory that a Map would take.
    const sorted = hashes.toSorted();
    const flags = (): Uint8Array => new Uint8Array(sorted.length);
    const [isRepeated, isOverwritten, isOvertaken] = [flags(), flags(), flags()];
    this.#marks.forEach((mark, row) => {
      if (hashes[row] === noRecordKey) return;
      const key = indexInSorted(sorted, hashes[row]!)!;
      const isSkipped = (mark & (marks.selected | marks.kept)) === marks.kept;
      if (isRepeated[key] && isSkipped) isOverwritten[key] = 1;
      else if (isRepeated[key] && mark & marks.copied) isOvertaken[key] = 1;
      if (mark & marks.selected) {
        isRepeated[key] = 1;
        isOverwritten[key] = 0;
      }
    });
    const count = (all: Uint8Array): number => all.reduce((sum, flag) => sum + flag, 0);
    return { overwritten: count(isOverwritten), overtaken: count(isOvertaken) };
  }
}
