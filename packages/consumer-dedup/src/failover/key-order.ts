/**
 * Keeps a message from overtaking an earlier one with the same record key that a failover has lost (check 4 of the overview in
 * `checkpoints.ts`). With `concurrency`, the checkpoint finds a loss only before the next commit to Kafka. By then a later message of the
 * record key could have committed, and the lost one would be handled again after it, out of order.
 *
 * 1. When a message commits, its key is remembered as the predecessor of the next message with that record key.
 * 2. The next message's claim also looks for the predecessor's key, which costs no further request.
 * 3. If that key is missing, or there is none to look for, the transaction reads the stored offset before the handler's statements run. It
 *    fails with `StoreBehindError` unless the offset covers the predecessor and has reached what checkpoints have stored.
 *
 * Predecessors cannot be remembered for ever, and reading the offset for every message without one would cost a request each. So a
 * transaction that has read and checked the stored offset leaves its own key as the fallback key. A database that has this key also has
 * every message below that offset. Those predecessors are forgotten, and a message without a predecessor looks for the fallback key
 * instead.
 *
 * An external call cannot be rolled back, so the statements on call records make the same check (`postgres/call-statements.ts`).
 */
import type { KeyGroup } from '../job/batch-plan.ts';
import type { Predecessor } from '../model/calls.ts';
import { checkExpectedOffset } from '../model/expected-offset.ts';
import type { TopicPartition } from '../model/message.ts';
import type { CommittedKey, DedupTransaction, StoredRecord } from '../model/store.ts';
import { ownCountMax } from './commit-counter.ts';

/**
 * Once more record keys than this are remembered, one transaction after each checkpoint reads the stored offset. Its key then serves as
 * evidence for all messages below that offset (the fallback key), so their record keys can be forgotten.
 */
const recordKeysMax = 256;

/** Remembers the last committed message of each record key in one partition, and checks that the database still has it. */
export class KeyOrder {
  /** Each record key's last committed message. A stored offset or commit count of at least `provenBy` shows that the database has it. */
  readonly #latest = new Map<string, CommittedKey & { readonly offset: bigint; readonly provenBy: bigint }>();
  /**
   * The database row in which a `CommitCounter` counts the partition's committed messages, or `null` without one. It is checked instead of
   * the stored offset, which stays at a waiting message while later ones finish, as with `holdKeys` or `concurrency`.
   */
  #row: Pick<Predecessor, 'topic' | 'partition'> | null = null;
  /**
   * For each message whose claim found no earlier key, so that `verify` checked the stored offset instead: the value that the stored offset
   * was confirmed to have reached.
   */
  readonly #verified = new WeakMap<object, bigint>();
  /** A message with no predecessor looks for this idempotency key. A database that has it has every message dropped from `#latest`. */
  #fallbackKey: CommittedKey | null = null;
  /**
   * Messages below this offset may have been dropped from `#latest`. The fallback key is the evidence that the database has them, so it
   * must come from a transaction which has confirmed that the stored offset is at least this high.
   */
  #forgottenTo = 0n;
  #storedTo = 0n;
  #wantsNewFallback = false;

  /**
   * Makes the transaction's claim look for the key of the message's predecessor (the previous message with the same record key). Call it
   * before the claim. Returns what the database must have before the message's handler may run.
   */
  expect(transaction: DedupTransaction<unknown>, group: KeyGroup<unknown>, at: TopicPartition): Predecessor {
    const offset = group.source.offset!;
    const recordKey = recordKeyOf(group);
    const latest = recordKey === null ? undefined : this.#latest.get(recordKey);
    const predecessor = latest !== undefined && latest.offset < offset ? latest : null;
    const key = predecessor ?? (this.#wantsNewFallback ? null : this.#fallbackKey);
    if (key === null) this.#wantsNewFallback = false;
    else transaction.expectKey?.(key);
    const storedTo =
      this.#row === null
        ? Math.max(Number(at.expectedOffset ?? 0), Math.min(Number(this.#storedTo), Number(offset)))
        : Number(this.#storedTo);
    const expectedOffset = BigInt(Math.max(storedTo, Number(predecessor?.provenBy ?? 0)));
    const { topic, partition } = this.#row ?? at;
    // A member that was removed from its group may still run this message after a failover, when the partition's next owner has stored its
    // own, higher commit count. That count does not show that the predecessor has survived, so `storedMax` rules it out. If there is no key to
    // look for, any count is accepted, because two groups may write the row for a long time, as while a group is renamed.
    const storedMax = this.#row === null || key === null ? undefined : ownCountMax(expectedOffset);
    return { key, topic, partition, expectedOffset, storedMax };
  }

  /**
   * Makes the checks read `row`, the row of a new `CommitCounter`. Call it while no transaction runs.
   *
   * The remembered messages are dropped. Those that the database has need no further check, because the new count was stored after them.
   * Those that it has lost could fail the check indefinitely, because the new count may never reach their `provenBy`.
   */
  useRow(row: Pick<Predecessor, 'topic' | 'partition'>): void {
    this.#row = row;
    this.#latest.clear();
    this.#fallbackKey = null;
  }

  /**
   * Checks the stored offset, unless the claim has found the expected key. Call it after each claim of a new message, before the handler's
   * statements.
   * @throws {StoreBehindError} if the database has lost an earlier message.
   */
  async verify(transaction: DedupTransaction<unknown>, group: KeyGroup<unknown>, expected: Predecessor): Promise<void> {
    this.#verified.delete(group);
    if (!transaction.expectKey || !transaction.readOffset || transaction.hasExpectedKey) return;
    // A missing key does not prove a loss, because it may have expired. The stored offset decides.
    const { topic, partition, expectedOffset, storedMax } = expected;
    if (expectedOffset > 0n) {
      const stored = await transaction.readOffset(topic, partition);
      checkExpectedOffset(expected, stored > (storedMax ?? stored) ? 0n : stored);
    }
    this.#verified.set(group, expectedOffset);
  }

  committed(
    group: KeyGroup<unknown>,
    { processedAtMs, source }: StoredRecord,
    isDuplicate: boolean,
    provenBy: bigint,
  ): void {
    const { key, source: own } = group;
    // The message is a duplicate of an event that was processed at another offset. Its key says nothing about the order at the message's
    // own offset, so it is not remembered.
    if (source.offset !== own.offset) return;
    const recordKey = recordKeyOf(group);
    if (recordKey !== null) this.#latest.set(recordKey, { key, processedAtMs, offset: own.offset!, provenBy });
    // Old entries of `#latest` are normally dropped once a new message's key can stand for them all, as the fallback key. Duplicates never
    // give such a key, so in a long series of them it is cleared. `stored` then drops the entries, and claims check the stored offset instead.
    if (isDuplicate && this.#latest.size > recordKeysMax) this.#fallbackKey = null;
    const storedTo = isDuplicate ? undefined : this.#verified.get(group);
    if (storedTo === undefined || storedTo < this.#forgottenTo) return;
    this.#fallbackKey = { key, processedAtMs };
    this.#forgetBelow(storedTo);
  }

  /** Notes that a checkpoint has stored this offset, or with a `CommitCounter` this commit count. */
  stored(nextOffset: bigint): void {
    this.#storedTo = nextOffset;
    if (nextOffset < this.#forgottenTo) this.#forgottenTo = nextOffset;
    if (this.#fallbackKey === null && this.#latest.size > recordKeysMax) this.#forgetBelow(nextOffset);
    this.#wantsNewFallback = this.#latest.size > recordKeysMax;
  }

  /**
   * Called when the consumer starts reading the partition anew, as after a seek. The remembered messages stay, because earlier
   * transactions may still be waiting for a connection, and must check their predecessors when they get one.
   */
  restart(): void {
    this.#storedTo = 0n;
    this.#forgottenTo = 0n;
    this.#fallbackKey = null;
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
