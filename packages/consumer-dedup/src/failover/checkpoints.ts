/**
 * How a database failover that has lost commits is noticed. This is the overview of the folder; the rest of this file implements check 2.
 *
 * The problem: a handler commits its effect and its key, and the consumer commits the offset to Kafka. Then the database fails over to a
 * replica that had not received that transaction. Kafka does not deliver the message again, so the effect is lost. Keys cannot reveal this,
 * because nobody asks for the key of a message that is not delivered.
 *
 * Every check rests on one fact: a failover loses only the end of the database's history. A database that has a transaction also has every
 * transaction that committed before it, provided that no failover came between the two.
 *
 * 1. The stored offset (option `commitOffsets`). The database has a row with each partition's next offset. A transaction that updates the
 *    row also passes the offset that the row must have reached. If the row is lower, the transaction rolls back with `StoreBehindError`. An
 *    unchecked update would move the row past the lost messages and hide the loss for ever. See `postgres/offsets.ts`.
 * 2. The previous message's key (`Checkpoint` below). Updating the row for every message is costly, so a transaction normally only checks
 *    that the key of the transaction before it exists. Before each commit to Kafka, a separate transaction, the checkpoint, looks for the
 *    last key and brings the row up to date. If a key is missing, the row stays behind, and check 1 fails.
 * 3. Every key (`concurrent-checkpoints.ts`). With the consumer's option `concurrency`, a partition's transactions commit in any order, so
 *    there is no "previous" one. Transactions store no offset, and the checkpoint stores one only after it has found every key.
 * 4. The order within a record key (`key-order.ts`). Check 3 finds a loss only at the next checkpoint. So that no message overtakes a lost
 *    one until then, each transaction also looks for the key of the previous message with the same record key.
 * 5. The commit count (`commit-counter.ts`). With `holdKeys` the stored offset stays at a waiting message, and proves nothing about later
 *    ones that have finished. A second row counts the partition's transactions, and checks 3 and 4 compare that count too.
 *
 * This package only detects a loss; `@sendonce/consumer` rewinds the partition and handles the lost messages again. Its
 * `store/store-watch.ts` compares the row with what the consumer has handled, also periodically, because an idle partition has no
 * transaction that could fail. Its `start/stored-start.ts` compares the row with the group's commit, so the next owner of the partition
 * finds the loss too. The outbox relay guards its cursor against the same problem with the `revision` column: see
 * `outbox/src/postgres/table.ts`.
 *
 * A key can also be missing because it has expired (`postgres/generations.ts`). So checks 2 and 4 then fall back on the stored offset, and
 * check 3 ignores keys that are older than the retention.
 *
 * For what an operator sees and can tune, see "Stored offsets" and "Held keys" in docs/internals/mechanisms.md.
 */
import type { OffsetCheckpoint, TopicPartition } from '../model/message.ts';
import type { CommittedKey, DedupTransaction, NextOffset, StoredOffset, TransactionStore } from '../model/store.ts';
import type { Settings } from '../options.ts';
import { batched } from './batched.ts';

/**
 * Checkpoints need at least this key retention. After a crash, the messages since the last checkpoint are read again, and only their keys
 * keep them from being handled twice.
 */
const shortestRetentionMs = 3_600_000;

/**
 * Consecutive transactions of one consumer in one partition. The first transaction stored its offset, and each later one found the key of
 * the one before it. So a database that has the last key has all transactions of the chain.
 */
interface Chain {
  /** The offset that the chain's last transaction has reached. The offset row may not have it yet. */
  last: NextOffset;
  /** A key that the chain's last transaction committed. */
  key: CommittedKey;
  /** The offset that the partition's row in the database is known to have reached. */
  storedTo: bigint;
}

/** Stores the checkpoints of one deduplicator's partitions. Checkpoints that are requested together share a transaction. */
export class Checkpoints {
  readonly #store: TransactionStore<unknown>;
  readonly #namespace: string;
  readonly #track: (work: Promise<void>) => Promise<void>;
  readonly #request = batched<Checkpoint>((requested) => this.#storeAll(requested));

  static areSupported(store: TransactionStore<unknown>, { commitOffsets, retentionMs }: Settings): boolean {
    return commitOffsets && retentionMs >= shortestRetentionMs && store.checkpoint !== undefined;
  }

  constructor(store: TransactionStore<unknown>, namespace: string, track: (work: Promise<void>) => Promise<void>) {
    this.#store = store;
    this.#namespace = namespace;
    this.#track = track;
  }

  /** Returns `at.checkpoint`, or `null` if there is none or another deduplicator created it, whose database or namespace may differ. */
  of(at: TopicPartition | undefined): Checkpoint | null {
    return at?.checkpoint instanceof Checkpoint && at.checkpoint.owner === this ? at.checkpoint : null;
  }

  store(checkpoint: Checkpoint): Promise<void> {
    return this.#track(this.#request(checkpoint));
  }

  async #storeAll(requested: readonly Checkpoint[]): Promise<void> {
    const due = requested.flatMap((checkpoint) => checkpoint.due() ?? []);
    if (due.length === 0) return;
    let accepted: readonly DueCheckpoint[] = [];
    await this.#store.checkpoint!(this.#namespace, due, (rows) => {
      accepted = due.filter((each, index) => each.mayReplace(rows[index] ?? null));
      return accepted.map(({ offset }) => offset);
    });
    for (const each of due) each.end(accepted.includes(each));
  }
}

/** A snapshot of a chain, taken when its checkpoint began. Further transactions may extend the chain while the checkpoint runs. */
interface DueCheckpoint {
  readonly offset: NextOffset;
  readonly key: CommittedKey;
  /**
   * Whether the checkpoint may overwrite the stored offset `row`, which is `null` if the database lacks the row or the chain's last key.
   */
  mayReplace(row: StoredOffset | null): boolean;
  end(isStored: boolean): void;
}

/**
 * Lets the transactions of one partition skip the update of its offset row. Each update leaves an old row version, and while a long
 * snapshot (such as `pg_dump`'s) is open, those pile up and slow down every further update.
 *
 * 1. A transaction stores its offset, which starts a {@link Chain}.
 * 2. Each later transaction looks for the chain's last key in its claim statement. If it finds the key and has processed a new message, it
 *    stores no offset and becomes the chain's end.
 * 3. `store()` looks for the last key once more, and writes the chain's offset to the row.
 *
 * A missing key is not reported here. A transaction that misses it stores its own offset, and a checkpoint that misses it drops the chain.
 * If commits were lost, the row is behind what the consumer expects, which the next update or the consumer's comparison finds.
 */
export class Checkpoint implements OffsetCheckpoint {
  readonly owner: Checkpoints;
  readonly #isSuperseded: (row: StoredOffset) => boolean;
  #chain: Chain | null = null;
  #isInterrupted = false;

  constructor(owner: Checkpoints, isSuperseded: (row: StoredOffset) => boolean) {
    this.owner = owner;
    this.#isSuperseded = isSuperseded;
  }

  store(): Promise<void> {
    if (isAhead(this.#chain)) return this.owner.store(this);
    // No transaction has skipped its update since the last checkpoint, so the partition is quiet. Letting the next transaction update the
    // row then costs less than a separate checkpoint transaction.
    this.interrupt();
    return Promise.resolve();
  }

  interrupt(): void {
    this.#isInterrupted = true;
  }

  /**
   * Called before a transaction. If the messages at `at` do not continue the chain, as after a seek, stores the chain's offset and ends the
   * chain. Returns `null` if there is nothing to wait for.
   */
  prepare({ reader, expectedOffset }: TopicPartition): Promise<void> | null {
    const last = this.#chain?.last;
    if (last === undefined || (last.reader === reader && last.nextOffset === expectedOffset)) return null;
    return this.store().then(() => {
      this.#chain = null;
    });
  }

  /** Has the transaction's claim look for the chain's last key. Call it before the claim, again in each attempt at the transaction. */
  link(transaction: DedupTransaction<unknown>): Link {
    const chain = this.#chain;
    if (chain !== null) transaction.expectKey?.(chain.key);
    let onCommit = (): void => {};
    return {
      previousKey: chain?.key ?? null,
      defer: (offset, key) => {
        const held = transaction.hasExpectedKey === true ? chain : null;
        const isLinkable = key !== null && offset.processedFrom !== null && transaction.findsKeys === true;
        if (held !== null && isLinkable && !this.#isInterrupted) {
          onCommit = () => {
            Object.assign(held, { last: offset, key });
          };
          return null;
        }
        onCommit = () => {
          this.#chain = isLinkable ? { last: offset, key, storedTo: offset.nextOffset } : null;
          this.#isInterrupted = false;
        };
        return held === null ? offset : { ...offset, expectedOffset: held.storedTo };
      },
      committed: () => onCommit(),
    };
  }

  /** Returns what a checkpoint has to check and store, or `null` if the offset row is up to date. */
  due(): DueCheckpoint | null {
    const chain = this.#chain;
    if (chain === null || !isAhead(chain)) return null;
    const { last, key, storedTo } = chain;
    return {
      // Without `processedFrom` the update never moves the row back. The partition's next owner may have stored a higher offset.
      offset: { ...last, processedFrom: null, expectedOffset: storedTo },
      key,
      mayReplace: (row) =>
        row !== null &&
        row.nextOffset >= storedTo &&
        (row.topicId === null || last.topicId === null || row.topicId === last.topicId) &&
        !this.#isSuperseded(row),
      end: (isStored) => {
        if (isStored) chain.storedTo = last.nextOffset;
        else if (this.#chain === chain) this.#chain = null;
      },
    };
  }
}

/** Connects one transaction to its partition's {@link Chain} of transactions that each found the key of the one before. */
export interface Link {
  /** The key that the partition's previous transaction committed, or `null` if this transaction starts a chain. */
  readonly previousKey: CommittedKey | null;
  /**
   * Leaves `offset` to the next checkpoint and returns `null` if possible. Otherwise returns the offset that the transaction must store
   * itself. `key` is a key that the transaction has newly processed, or `null` if it has none.
   */
  defer(offset: NextOffset, key: CommittedKey | null): NextOffset | null;
  committed(): void;
}

function isAhead(chain: Chain | null): boolean {
  return chain !== null && chain.last.nextOffset > chain.storedTo;
}
