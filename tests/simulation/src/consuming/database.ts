import {
  type CommittedKey,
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

type Waiting = Pick<TransactionSettings, 'waitMs'>;

const roundTripMaxMs = 4;
const checkpointWaitMs = 30_000;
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
  checkpoints = 0;

  constructor(runtime: Runtime) {
    this.#runtime = runtime;
  }

  get effects(): string[] {
    return this.#log.flatMap(({ effects }) => effects);
  }

  get mostEffectsPerTransaction(): number {
    return Math.max(0, ...this.#log.map(({ effects }) => effects.length));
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
    // A lost count of a partition's transactions is a loss that its consumer may report, although no effect is missing.
    for (const { topic, partition } of lost.flatMap(({ offsets }) => [...offsets.values()]))
      this.#rolledBack.add(rowOf({ topic: topic.split(' ')[0]!, partition }));
    // A transaction that left its offset to a checkpoint has written only keys.
    const partitions = lost.flatMap(({ offsets, keys }) => [
      // A row that counts a partition's transactions has a space in its topic, and is no offset.
      ...[...offsets.values()].filter(({ topic }) => !topic.includes(' ')),
      ...[...keys.values()].map(({ source }) => ({ topic: source.topic!, partition: source.partition! })),
    ]);
    const rewinds = [...new Map(partitions.map((each) => [rowOf(each), each]))].map(([row, { topic, partition }]) => {
      this.#rolledBack.add(row);
      return this.#offsets.get(row) ?? { topic, partition, topicId: null, reader: null, nextOffset: 0n };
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
      transaction: (settings, work) => this.#run(process, (open) => work(this.#transaction(open, settings))),
      checkpointKeys: (_, _topics, keys, decide) =>
        this.#run(process, async (open) => {
          const isMissing = ({ key }: CommittedKey): boolean => !this.#keys.has(key.toString('latin1'));
          const missing = await this.#query(process, open, () => new Set(keys.filter(isMissing)));
          const rows = await this.#query(process, open, () => [...this.#offsets.values()]);
          await this.#transaction(open, { waitMs: checkpointWaitMs }).storeOffsets(decide(rows, missing));
          this.checkpoints++;
        }),
      checkpoint: (_, partitions, decide) =>
        this.#run(process, async (open) => {
          const rows = await this.#query(process, open, () =>
            partitions.map(({ offset, key }) => (this.#has(key) ? (this.#offsets.get(rowOf(offset)) ?? null) : null)),
          );
          await this.#transaction(open, { waitMs: checkpointWaitMs }).storeOffsets(decide(rows));
          this.checkpoints++;
        }),
    };
  }

  async #run<T>(process: SimulatedProcess, work: (open: OpenTransaction) => Promise<T>): Promise<T> {
    const open: OpenTransaction = { process, failure: null, keys: new Map(), offsets: new Map(), effects: [] };
    this.#open.add(open);
    try {
      const result = await work(open);
      await this.#query(process, open, () => this.#commit(open));
      return result;
    } finally {
      this.#open.delete(open);
    }
  }

  #has({ key, processedAtMs }: CommittedKey): boolean {
    return this.#keys.get(key.toString('latin1'))?.processedAtMs === processedAtMs;
  }

  #transaction(open: OpenTransaction, settings: Waiting): DedupTransaction<DatabaseClient> {
    const startedAtMs = this.#runtime.wallClockMs();
    let expected: CommittedKey | null = null;
    let hasExpectedKey = false;
    const unused = (): never => {
      throw new Error('the consumer is not expected to use this');
    };
    return {
      client: { insert: (effect) => void open.effects.push(effect) },
      startedAtMs,
      attempt: 1,
      findsKeys: true,
      expectKey(key) {
        expected = key;
      },
      get hasExpectedKey() {
        return hasExpectedKey;
      },
      claim: (requests) => {
        const rows = requests.map(({ key }) => key.toString('latin1'));
        return this.#withLocks(open, settings, rows, () => {
          hasExpectedKey = expected !== null && this.#has(expected);
          return requests.map(({ source, fingerprint, note }, index) => {
            const stored = this.#keys.get(rows[index]!);
            if (stored !== undefined) return stored;
            open.keys.set(rows[index]!, { processedAtMs: startedAtMs, source, fingerprint, note, result: null });
            return 'fresh';
          });
        });
      },
      storeOffsets: (offsets) =>
        this.#withLocks(open, settings, offsets.map(rowOf), () => {
          for (const offset of offsets) this.#storeOffset(open, offset);
        }),
      readOffset: (topic, partition) =>
        this.#query(open.process, open, () => this.#offsets.get(rowOf({ topic, partition }))?.nextOffset ?? 0n),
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
    { waitMs }: Waiting,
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
