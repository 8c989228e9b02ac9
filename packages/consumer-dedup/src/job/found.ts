import { InProgressError } from '../model/errors.ts';
import { type FailureReason, type InProgress, inProgress, type Outcome } from '../model/outcome.ts';
import type { StoredRecord } from '../model/store.ts';
import type { KeyGroup } from './batch-plan.ts';
import { repeatOf } from './repeats.ts';

type Group = KeyGroup<unknown>;

// See rule D5 (sorted claims, one for each idempotency key).
/**
 * The outcomes that are known so far in one job or transaction, by the messages' indexes. Both kinds of store fill it in, for a key at a time.
 *
 * If the key is stored, later messages with that key are duplicates or conflicts. Otherwise they share the first message's outcome.
 */
export class Found<R> {
  readonly outcomes: (Outcome<R> | undefined)[];
  /** What the store has for each message's key. */
  readonly records: (StoredRecord | undefined)[];

  constructor(outcomes: (Outcome<R> | undefined)[] = [], records: (StoredRecord | undefined)[] = []) {
    this.outcomes = outcomes;
    this.records = records;
  }

  /** Returns a copy for one transaction to fill in. If that transaction rolls back, its outcomes are discarded with the copy. */
  copy(): Found<R> {
    return new Found(this.outcomes.slice(), this.records.slice());
  }

  /** Whether a group, that is, the job's messages with one idempotency key, has no outcome yet. */
  isOpen({ index }: Group): boolean {
    return this.outcomes[index] === undefined;
  }

  processed(group: Group, record: StoredRecord, result: R, attempt: number): void {
    this.#stored(group, { status: 'processed', key: group.businessKey, result, attempt }, record);
  }

  /** Notes that the key was processed before. */
  repeated(group: Group, record: StoredRecord): void {
    this.#stored(group, repeatOf(group, record), record);
  }

  /** Gives the groups the outcome `failed`. Like `heldElsewhere` and `holdBack`, it leaves alone a group that has an outcome already. */
  fail(groups: Iterable<Group>, reason: FailureReason, error: unknown): this {
    return this.#refuse(groups, (key) => ({ status: 'failed', key, reason, error }));
  }

  /** Notes that another consumer holds the keys. */
  heldElsewhere(groups: Iterable<Group>): this {
    return this.#refuse(groups, inProgress);
  }

  /** Notes that the messages wait for an earlier one. They share one error, since a stack trace for each would be slow. */
  holdBack(groups: Iterable<Group>): this {
    let first: InProgress | undefined;
    return this.#refuse(groups, (key) => {
      first ??= heldBack(key);
      return { ...first, key };
    });
  }

  #stored({ index, repeats }: Group, outcome: Outcome<R>, record: StoredRecord): void {
    this.outcomes[index] = outcome;
    this.records[index] = record;
    for (const repeat of repeats) {
      this.outcomes[repeat.index] = repeatOf(repeat, record);
      this.records[repeat.index] = record;
    }
  }

  #refuse(groups: Iterable<Group>, outcomeOf: (key: Buffer) => Outcome<never>): this {
    for (const group of groups) {
      if (!this.isOpen(group)) continue;
      const outcome = outcomeOf(group.businessKey);
      for (const { index } of [group, ...group.repeats]) this.outcomes[index] = outcome;
    }
    return this;
  }
}

/** What a store keeps of a group's first message. `result` is the JSON for `keepResult`. */
export function recordOf(
  { source, fingerprint, note }: Group,
  processedAtMs: number,
  result: string | null,
): StoredRecord {
  return { processedAtMs, source, fingerprint, note, result };
}

/** The outcome of a message that waits for an earlier one. */
export function heldBack(key: Buffer): InProgress {
  const error = new InProgressError(
    'an earlier message of the batch is not done; submit this message again when that one is done or given up',
  );
  return { status: 'in-progress', key, error, isHeldBack: true };
}
