import {
  type DedupTransaction,
  InProgressError,
  type NextOffset,
  StoreBehindError,
  type StoredOffset,
  type StoredRecord,
  StoreUnavailableError,
  type TransactionSettings,
  type TransactionStore,
} from '@sendonce/consumer-dedup';
import type { Runtime } from '@sendonce/producer-core/transport';
import type { SimulatedProcess } from '../simulated-process.ts';

/** What a handler writes its effect with. */
export interface DatabaseClient {
  insert(effect: string): void;
}

/** The rows that a transaction writes. */
interface Writes {
  readonly keys: Map<string, StoredRecord>;
  readonly offsets: Map<string, StoredOffset>;
  readonly effects: string[];
}

interface OpenTransaction extends Writes {
  readonly process: SimulatedProcess;
  /** Why the database has rolled it back. */
  failure: Error | null;
}

const roundTripMaxMs = 4;
const lockPollMs = 250;
const rowOf = ({ topic, partition }: Pick<StoredOffset, 'topic' | 'partition'>): string => `${topic}-${partition}`;

/**
 * A database for the real deduplicator, on virtual time, with row locks and the semantics of the Postgres store. Its replication is
 * asynchronous: a failover loses the last transactions.
 */
export class SimulatedDatabase {
  readonly #runtime: Runtime;
  /** Committed transactions, oldest first. */
  readonly #log: Writes[] = [];
  readonly #keys = new Map<string, StoredRecord>();
  readonly #offsets = new Map<string, StoredOffset>();
  readonly #open = new Set<OpenTransaction>();
  readonly #locks = new Map<string, OpenTransaction>();
  #downUntilMs = 0;
  /** Partitions whose stored offset was lost at some time. */
  readonly #rolledBack = new Set<string>();
  readonly deletedTopicIds = new Set<string | null>();

  constructor(runtime: Runtime) {
    this.#runtime = runtime;
  }

  get effects(): string[] {
    return this.#log.flatMap(({ effects }) => effects);
  }

  get mostEffectsPerTransaction(): number {
    return Math.max(0, ...this.#log.map(({ effects }) => effects.length));
  }

  /** Not one of a deleted topic. */
  offsetOf(partition: Pick<StoredOffset, 'topic' | 'partition'>): StoredOffset | undefined {
    const stored = this.#offsets.get(rowOf(partition));
    return stored && this.deletedTopicIds.has(stored.topicId) ? undefined : stored;
  }

  hasLostOffsetOf(partition: Pick<StoredOffset, 'topic' | 'partition'>): boolean {
    return this.#rolledBack.has(rowOf(partition));
  }

  /** A replica that lacks the last `transactions` takes over after `downMs`. Returns what they wrote, with the offsets that remain. */
  failOver(transactions: number, downMs: number): { effectsLost: number; rewinds: StoredOffset[] } {
    this.#downUntilMs = this.#runtime.monotonicMs() + downMs;
    for (const open of this.#open) open.failure ??= new StoreUnavailableError('the connection was lost');
    const lost = this.#log.splice(-transactions);
    this.#keys.clear();
    this.#offsets.clear();
    for (const writes of this.#log) this.#apply(writes);
    const rewinds = [...new Map(lost.flatMap(({ offsets }) => [...offsets]))].map(([row, offset]) => {
      this.#rolledBack.add(row);
      return this.#offsets.get(row) ?? { ...offset, nextOffset: 0n };
    });
    return { effectsLost: lost.flatMap(({ effects }) => effects).length, rewinds };
  }

  /** The store as one process sees it. */
  connect(process: SimulatedProcess): TransactionStore<DatabaseClient> {
    return {
      kind: 'transaction',
      name: 'simulated',
      checksOffsets: true,
      open: async () => [],
      maintain: async () => 'none',
      offsets: (_, topics) =>
        this.#query(process, null, () => [...this.#offsets.values()].filter(({ topic }) => topics.includes(topic))),
      transaction: async (settings, work) => {
        const open: OpenTransaction = { process, failure: null, keys: new Map(), offsets: new Map(), effects: [] };
        this.#open.add(open);
        try {
          const result = await work(this.#transaction(open, settings));
          await this.#query(process, open, () => this.#commit(open));
          return result;
        } finally {
          this.#open.delete(open);
        }
      },
    };
  }

  #transaction(open: OpenTransaction, settings: TransactionSettings): DedupTransaction<DatabaseClient> {
    const startedAtMs = this.#runtime.wallClockMs();
    const unused = (): never => {
      throw new Error('the consumer is not expected to use this');
    };
    return {
      client: { insert: (effect) => void open.effects.push(effect) },
      startedAtMs,
      attempt: 1,
      claim: (requests) => {
        const rows = requests.map(({ key }) => key.toString('latin1'));
        return this.#withLocks(open, settings, rows, () =>
          requests.map(({ source, fingerprint, note }, index) => {
            const stored = this.#keys.get(rows[index]!);
            if (stored !== undefined) return stored;
            open.keys.set(rows[index]!, { processedAtMs: startedAtMs, source, fingerprint, note, result: null });
            return 'fresh';
          }),
        );
      },
      storeOffsets: (offsets) =>
        this.#withLocks(open, settings, offsets.map(rowOf), () => {
          for (const offset of offsets) this.#storeOffset(open, offset);
        }),
      forget: (keys) =>
        this.#query(open.process, open, () => {
          for (const key of keys) open.keys.delete(key.toString('latin1'));
        }),
      keepResults: unused,
      savepoint: unused,
      wantsRetry: () => false,
    };
  }

  #storeOffset(open: OpenTransaction, { processedFrom, expectedOffset, ...offset }: NextOffset): void {
    const { topic, partition, nextOffset } = offset;
    const row = this.#offsets.get(rowOf(offset));
    const stored = row !== undefined && row.topicId === offset.topicId ? row.nextOffset : null;
    const isWritten = stored === null || stored < nextOffset || (processedFrom !== null && processedFrom < stored);
    if (!isWritten) return;
    if (expectedOffset !== undefined && (stored ?? 0n) < expectedOffset)
      throw new StoreBehindError({ topic, partition, expected: expectedOffset, stored });
    open.offsets.set(rowOf(offset), offset);
  }

  #commit(open: OpenTransaction): void {
    // An expelled member's transaction for a deleted topic takes the row of the recreated one.
    for (const [row, { topicId }] of open.offsets)
      if (this.deletedTopicIds.has(topicId) && (this.#offsets.get(row)?.topicId ?? topicId) !== topicId)
        this.#rolledBack.add(row);
    this.#log.push(open);
    this.#apply(open);
    this.#open.delete(open);
  }

  #apply({ keys, offsets }: Writes): void {
    for (const [row, record] of keys) this.#keys.set(row, record);
    for (const [row, offset] of offsets) this.#offsets.set(row, offset);
  }

  /** Runs `statement` once no other transaction holds one of the rows. */
  async #withLocks<T>(
    open: OpenTransaction,
    { waitMs }: TransactionSettings,
    rows: readonly string[],
    statement: () => T,
  ): Promise<T> {
    const deadlineMs = this.#runtime.monotonicMs() + waitMs;
    for (;;) {
      const done = await this.#query(open.process, open, () => {
        if (rows.some((row) => this.#isHeld(row, open))) return null;
        for (const row of rows) this.#locks.set(row, open);
        return { result: statement() };
      });
      if (done !== null) return done.result;
      if (this.#runtime.monotonicMs() >= deadlineMs) throw new InProgressError('another transaction holds the row');
      await new Promise<void>((resolve) => open.process.runtime.schedule(lockPollMs, resolve));
    }
  }

  /** The locks of a killed process end with its connection. */
  #isHeld(row: string, by: OpenTransaction): boolean {
    const holder = this.#locks.get(row);
    if (holder === undefined || holder === by) return false;
    return this.#open.has(holder) && holder.failure === null && !holder.process.isKilled;
  }

  /** Runs a statement at once. Its result reaches the process a moment later, if that still runs. */
  async #query<T>(process: SimulatedProcess, open: OpenTransaction | null, statement: () => T): Promise<T> {
    const isDown = this.#runtime.monotonicMs() < this.#downUntilMs;
    const failure = open?.failure ?? (isDown ? new StoreUnavailableError('the database is down') : null);
    const result = failure === null ? statement() : null;
    await new Promise<void>((resolve) => process.runtime.schedule(this.#runtime.random() * roundTripMaxMs, resolve));
    if (failure !== null) throw failure;
    return result as T;
  }
}
