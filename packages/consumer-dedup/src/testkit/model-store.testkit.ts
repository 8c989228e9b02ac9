import { InProgressError } from '../model/errors.ts';
import { checkExpectedOffset } from '../model/expected-offset.ts';
import type {
  ClaimRequest,
  CommittedKey,
  DedupTransaction,
  NextOffset,
  StoredOffset,
  StoredRecord,
  TransactionSettings,
  TransactionStore,
} from '../model/store.ts';

export interface ModelClient {
  write(effect: string): void;
}

interface Tables {
  readonly keys: Map<string, StoredRecord>;
  readonly offsets: Map<number, StoredOffset>;
  readonly effects: string[];
}

type Change = (tables: Tables) => unknown;
type Store = Required<TransactionStore<ModelClient>>;

/** The store runs a transaction again if it fails with this error. */
export const deadlock = new Error('deadlock');

/**
 * A transaction store in memory for one namespace and topic, whose commits a test can refuse or lose. The tables are the result of
 * replaying the commits, so a failover is a shorter list of them.
 */
export class ModelStore implements TransactionStore<ModelClient> {
  readonly kind = 'transaction';
  readonly name = 'model';
  readonly checksOffsets = true;
  readonly commits: Change[][] = [];
  /** The idempotency key that another consumer holds. */
  held: string | null = null;
  /** Overrides the members of each transaction. */
  overrides: Partial<DedupTransaction<ModelClient>> = {};
  /** The settings of the latest transaction. */
  settings!: TransactionSettings;
  /** Runs before each commit, with the effects of its transaction, and refuses the commit by throwing. */
  beforeCommit: (effects: readonly string[]) => unknown = () => {};
  #clockMs = 0;

  get effects(): string {
    return this.#tables().effects.join(' ');
  }

  storedOffset(partition = 0): bigint | undefined {
    return this.#tables().offsets.get(partition)?.nextOffset;
  }

  /** Loses the last `count` commits. */
  failOver(count = 1): void {
    this.commits.splice(Math.max(0, this.commits.length - count));
  }

  open = async (): Promise<string[]> => [];
  maintain = async (): Promise<'none'> => 'none';
  offsets = async (): Promise<StoredOffset[]> => [...this.#tables().offsets.values()];

  async transaction<T>(
    settings: TransactionSettings,
    work: (transaction: DedupTransaction<ModelClient>) => Promise<T>,
  ): Promise<T> {
    this.settings = settings;
    for (let attempt = 1; ; attempt++) {
      const changes: Change[] = [];
      try {
        const result = await work(this.#begin(attempt, changes));
        await this.beforeCommit(this.#tables(changes).effects.slice(this.#tables().effects.length));
        this.commits.push(changes);
        return result;
      } catch (error) {
        if (error !== deadlock) throw error;
        settings.onRetry(attempt, error);
      }
    }
  }

  checkpoint: Store['checkpoint'] = async (_, partitions, decide) => {
    const { offsets } = this.#tables();
    const rows = partitions.map(({ offset, key }) => (this.#has(key) && offsets.get(offset.partition)) || null);
    await this.#commitOffsets(decide(rows));
  };

  checkpointKeys: Store['checkpointKeys'] = async (_namespace, _topics, keys, decide) => {
    await this.#commitOffsets(decide(await this.offsets(), new Set(keys.filter((key) => !this.#has(key)))));
  };

  #begin(attempt: number, changes: Change[]): DedupTransaction<ModelClient> {
    const startedAtMs = ++this.#clockMs;
    let expected: CommittedKey | null = null;
    const claim = ({ key, fingerprint, source, note }: ClaimRequest): 'fresh' | StoredRecord => {
      if (String(key).endsWith(`/${this.held}`)) throw new InProgressError('held');
      const found = this.#tables(changes).keys.get(String(key));
      const record = { processedAtMs: startedAtMs, source, fingerprint, note, result: null };
      if (found === undefined) changes.push(({ keys }) => keys.set(String(key), record));
      return found ?? 'fresh';
    };
    // Each request takes a turn of the event loop, so that a caller which does not await one is noticed.
    const transaction = {
      client: { write: (effect: string) => void changes.push(({ effects }) => effects.push(effect)) },
      startedAtMs,
      attempt,
      findsKeys: attempt === 1,
      hasExpectedKey: false,
      expectKey(key: CommittedKey) {
        expected = key;
      },
      claim: async (requests: readonly ClaimRequest[]) => {
        await nextTurn();
        transaction.hasExpectedKey = expected !== null && this.#has(expected);
        return requests.map(claim);
      },
      async forget(names: readonly Buffer[]) {
        await nextTurn();
        for (const name of names) changes.push(({ keys }) => keys.delete(String(name)));
      },
      keepResults: async () => {},
      storeOffsets: async (offsets: readonly NextOffset[]) => {
        await nextTurn();
        changes.push(...offsets.map((offset) => this.#offsetChange(offset)));
      },
      readOffset: (_: string, partition: number) => nextTurn().then(() => this.storedOffset(partition) ?? 0n),
      savepoint<T>(work: () => Promise<T>) {
        const { length } = changes;
        return work().catch((error: unknown) => {
          changes.length = length;
          throw error;
        });
      },
      wantsRetry: (error: unknown) => error === deadlock,
      ...this.overrides,
    };
    return transaction;
  }

  async #commitOffsets(offsets: readonly NextOffset[]): Promise<void> {
    await nextTurn();
    await this.beforeCommit([]);
    if (offsets.length > 0) this.commits.push(offsets.map((offset) => this.#offsetChange(offset)));
  }

  #offsetChange(offset: NextOffset): Change {
    const row = this.#tables().offsets.get(offset.partition);
    const isRecreated = Boolean(row?.topicId && offset.topicId && row.topicId !== offset.topicId);
    const stored = row === undefined || isRecreated ? 0n : row.nextOffset;
    checkExpectedOffset(offset, stored);
    const moves = stored < offset.nextOffset || (offset.processedFrom ?? stored) < stored;
    return ({ offsets }) => moves && offsets.set(offset.partition, offset);
  }

  #has({ key, processedAtMs }: CommittedKey): boolean {
    return this.#tables().keys.get(String(key))?.processedAtMs === processedAtMs;
  }

  #tables(uncommitted: readonly Change[] = []): Tables {
    const tables: Tables = { keys: new Map(), offsets: new Map(), effects: [] };
    for (const change of [...this.commits.flat(), ...uncommitted]) change(tables);
    return tables;
  }
}

export const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
