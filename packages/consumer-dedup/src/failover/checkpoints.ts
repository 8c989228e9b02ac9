import type { OffsetCheckpoint, TopicPartition } from '../model/message.ts';
import type { CommittedKey, DedupTransaction, NextOffset, StoredOffset, TransactionStore } from '../model/store.ts';
import type { Settings } from '../options.ts';
import { batched } from './batched.ts';

/** Until the checkpoint, only its key keeps a message from being handled again after a crash. */
const shortestRetentionMs = 3_600_000;

/**
 * Consecutive transactions of one reader in one partition. The first stored its offset, and each later one found the key of the one
 * before. So a database that has the last key has them all.
 */
interface Chain {
  /** Where the last transaction ended. */
  last: NextOffset;
  key: CommittedKey;
  /** What the offset row is known to have reached. */
  storedTo: bigint;
}

/** Stores the checkpoints of one deduplicator. Those that are requested together share a transaction. */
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

  /** `null` for another deduplicator's, whose database or namespace may differ. */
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

/** A chain as it was when its checkpoint began. */
interface DueCheckpoint {
  readonly offset: NextOffset;
  readonly key: CommittedKey;
  /** `row` is `null` if it or the key is missing. */
  mayReplace(row: StoredOffset | null): boolean;
  end(isStored: boolean): void;
}

/**
 * Saves a partition's transactions the update of its offset row, whose old versions pile up under an open snapshot.
 *
 * A broken chain is only forgotten. The row is then behind what the consumer expects, as after any failover, and the next transaction or
 * comparison finds that.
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
    // In a quiet partition, an update in the next transaction costs less than another checkpoint.
    this.interrupt();
    return Promise.resolve();
  }

  interrupt(): void {
    this.#isInterrupted = true;
  }

  /** Stores and ends the chain unless messages at `at` continue it, as after a seek. `null` if there is nothing to wait for. */
  prepare({ reader, expectedOffset }: TopicPartition): Promise<void> | null {
    const last = this.#chain?.last;
    if (last === undefined || (last.reader === reader && last.nextOffset === expectedOffset)) return null;
    return this.store().then(() => {
      this.#chain = null;
    });
  }

  /** For each attempt at a transaction, before its claim. */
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

  due(): DueCheckpoint | null {
    const chain = this.#chain;
    if (chain === null || !isAhead(chain)) return null;
    const { last, key, storedTo } = chain;
    return {
      // It never moves the row back: the next owner may have passed it.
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

/** One transaction's part in a chain. */
export interface Link {
  /** Of the transaction before it; `null` at the start of a chain. */
  readonly previousKey: CommittedKey | null;
  /** Returns what the transaction must store itself, if anything. `key` is one that it has processed. */
  defer(offset: NextOffset, key: CommittedKey | null): NextOffset | null;
  committed(): void;
}

function isAhead(chain: Chain | null): boolean {
  return chain !== null && chain.last.nextOffset > chain.storedTo;
}
