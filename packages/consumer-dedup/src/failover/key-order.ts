import type { KeyGroup } from '../job/batch-plan.ts';
import type { Predecessor } from '../model/calls.ts';
import { checkExpectedOffset } from '../model/expected-offset.ts';
import type { TopicPartition } from '../model/message.ts';
import type { CommittedKey, DedupTransaction, StoredRecord } from '../model/store.ts';

/** With more record keys than this, one transaction after each checkpoint becomes the new witness. */
const recordKeysMax = 256;

/**
 * Keeps a message from overtaking one with its record key that a failover has lost, until a checkpoint finds the loss.
 *
 * Each claim looks for the key of that predecessor. Old predecessors are forgotten in favour of a witness: a transaction that saw a stored
 * offset above them, so that a database with the witness has them too. Only a transaction that finds no key reads the offset.
 * Calls cannot be rolled back, so the statements on their records make the same check, also where a claim cannot.
 */
export class KeyOrder {
  /** By record key. A stored offset of at least `provenBy` shows that the database has the message. */
  readonly #latest = new Map<string, CommittedKey & { readonly offset: bigint; readonly provenBy: bigint }>();
  /** The row of a `CommitCounter`, whose count then takes the place of the partition's stored offset. */
  #row: Pick<Predecessor, 'topic' | 'partition'> | null = null;
  /** The stored offsets that running transactions have verified. */
  readonly #verified = new WeakMap<object, bigint>();
  #witness: CommittedKey | null = null;
  /** A witness must have seen this offset. */
  #forgottenTo = 0n;
  #storedTo = 0n;
  #wantsWitness = false;
  /** Remembered, since a retried transaction does not offer it. */
  #findsKeys = false;

  /** Called before the transaction's claim. Returns what the database must have before the message's handler may run. */
  expect(transaction: DedupTransaction<unknown>, group: KeyGroup<unknown>, at: TopicPartition): Predecessor {
    this.#findsKeys ||= transaction.findsKeys === true && transaction.readOffset !== undefined;
    const offset = group.source.offset!;
    const recordKey = recordKeyOf(group);
    const latest = recordKey === null ? undefined : this.#latest.get(recordKey);
    const predecessor = latest !== undefined && latest.offset < offset ? latest : null;
    const key = predecessor ?? (this.#wantsWitness ? null : this.#witness);
    if (key === null) this.#wantsWitness = false;
    else if (this.#findsKeys) transaction.expectKey?.(key);
    const storedTo =
      this.#row === null
        ? Math.max(Number(at.expectedOffset ?? 0), Math.min(Number(this.#storedTo), Number(offset)))
        : Number(this.#storedTo);
    const expectedOffset = BigInt(Math.max(storedTo, Number(predecessor?.provenBy ?? 0)));
    const { topic, partition } = this.#row ?? at;
    return { key, topic, partition, expectedOffset };
  }

  /** Called while no transaction runs. The new count vouches for every predecessor that is not lost, and may never reach those that are. */
  useRow(row: Pick<Predecessor, 'topic' | 'partition'>): void {
    this.#row = row;
    this.#latest.clear();
    this.#witness = null;
  }

  /** Called after each claim of a new message, before its handler's statements. @throws {StoreBehindError} */
  async verify(transaction: DedupTransaction<unknown>, group: KeyGroup<unknown>, expected: Predecessor): Promise<void> {
    this.#verified.delete(group);
    if (!this.#findsKeys || transaction.hasExpectedKey) return;
    // A missing key may only have expired.
    const { topic, partition, expectedOffset } = expected;
    if (expectedOffset > 0n) checkExpectedOffset(expected, await transaction.readOffset!(topic, partition));
    this.#verified.set(group, expectedOffset);
  }

  committed(
    group: KeyGroup<unknown>,
    { processedAtMs, source }: StoredRecord,
    isDuplicate: boolean,
    provenBy: bigint,
  ): void {
    const { key, source: own } = group;
    // An event that was sent twice had its turn as another record.
    if (source.offset !== own.offset) return;
    const recordKey = recordKeyOf(group);
    if (recordKey !== null) this.#latest.set(recordKey, { key, processedAtMs, offset: own.offset!, provenBy });
    // A duplicate cannot become the witness, so a long run of them would never be forgotten.
    if (isDuplicate && this.#latest.size > recordKeysMax) this.#witness = null;
    const storedTo = isDuplicate ? undefined : this.#verified.get(group);
    if (storedTo === undefined || storedTo < this.#forgottenTo) return;
    this.#witness = { key, processedAtMs };
    this.#forgetBelow(storedTo);
  }

  stored(nextOffset: bigint): void {
    this.#storedTo = nextOffset;
    if (nextOffset < this.#forgottenTo) this.#forgottenTo = nextOffset;
    if (this.#witness === null && this.#latest.size > recordKeysMax) this.#forgetBelow(nextOffset);
    this.#wantsWitness = this.#latest.size > recordKeysMax;
  }

  /** Keeps the predecessors, for transactions that are still waiting for a connection. */
  restart(): void {
    this.#storedTo = 0n;
    this.#forgottenTo = 0n;
    this.#witness = null;
  }

  #forgetBelow(nextOffset: bigint): void {
    this.#forgottenTo = nextOffset;
    for (const [recordKey, { provenBy }] of this.#latest) if (provenBy <= nextOffset) this.#latest.delete(recordKey);
  }
}

function recordKeyOf({ message }: KeyGroup<unknown>): string | null {
  const { key } = message as { readonly key?: unknown };
  return Buffer.isBuffer(key) ? key.toString('latin1') : typeof key === 'string' ? key : null;
}
