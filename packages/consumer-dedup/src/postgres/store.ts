import { setTimeout as delay } from 'node:timers/promises';
import { checkOptions } from '../call-checks.ts';
import { StoreUnavailableError } from '../model/errors.ts';
import { choice, given, wholeNumber } from '../model/option-values.ts';
import type {
  DedupTransaction,
  LegacyKeysAnswer,
  LegacyKeysQuery,
  MaintenanceStep,
  StoredOffset,
  TransactionSettings,
  TransactionStore,
} from '../model/store.ts';
import { type Begun, type Database, type IsolationLevel, isolationLevels, ownLeaseMs } from './database.ts';
import { lockOf } from './generations.ts';
import { IsolationLevelRequired } from './inner-transactions.ts';
import { findLegacyKeys } from './legacy-keys.ts';
import { maintain } from './maintenance.ts';
import { type TableNames, tableNames, useSafeSearchPath } from './names.ts';
import { applyRetention, promise, readClocks } from './retention.ts';
import { schemaSql, schemaVersion } from './schema.ts';
import { checkSetup, notMigrated, selectInstallation, selectSetup, selectVersion } from './setup.ts';
import { wantsRetry } from './sql-state.ts';
import { type ClaimStatements, claimStatements, type OffsetStatements, offsetStatements } from './statements.ts';
import { explain, PostgresTransaction, StaleEpoch } from './transaction.ts';

export interface PostgresStoreOptions {
  /**
   * The prefix of all table names, as `name` or `schema.name`. The schema defaults to `public`.
   * @defaultValue `'sendonce_dedup'`
   */
  readonly table?: string | undefined;
  /**
   * The isolation level of the handler's transaction. Above `read committed`, serialization
   * failures run the handler again. A handler that requests a stricter level runs again in a new
   * transaction at that level.
   * @defaultValue `'read committed'`
   */
  readonly isolationLevel?: IsolationLevel | undefined;
  /**
   * The maximum number of attempts for a transaction that fails with a deadlock or a serialization
   * failure.
   * @defaultValue `10`
   */
  readonly maxAttempts?: number | undefined;
}

/** A store whose tables `ensureSchema` can create. */
export interface PostgresStore<Client> extends TransactionStore<Client> {
  /** Creates or upgrades the tables, as `migrations/postgres.sql` does. Safe to call from many processes at once. */
  ensureSchema(): Promise<void>;
}

const setupTimeoutMs = 30_000;
const retryBackoffMs = 5;
const retryBackoffMaxMs = 500;
/** A transaction that finds a newer epoch begins again; epochs change far too rarely for this many in a row. */
const maxStaleEpochs = 20;
/** Serializes concurrent `ensureSchema`: CREATE TABLE IF NOT EXISTS fails when two run at the same moment. */
const schemaLock = 7_310_582_441;

interface EpochInUse {
  readonly epoch: number;
  readonly statements: ClaimStatements;
}

function epochOf(names: TableNames, epoch: number): EpochInUse {
  return { epoch, statements: claimStatements(names, epoch) };
}

/** The store on a {@link Database}, which hides the differences between PostgreSQL and PGlite. */
export class DatabaseStore<Client> implements PostgresStore<Client> {
  readonly kind = 'transaction';
  readonly checksOffsets = true;
  readonly #database: Database<Client>;
  readonly #names: TableNames;
  readonly #isolationLevel: IsolationLevel;
  readonly #maxAttempts: number;
  readonly #offsetStatements: OffsetStatements;
  /** The longest retention requested in this process; `null` before the first `open`. */
  #retentionMs: number | null = null;
  /** The last known; a transaction that finds another one begins again. */
  #epochInUse: EpochInUse;

  constructor(database: Database<Client>, options: PostgresStoreOptions) {
    checkOptions(options, ['table', 'isolationLevel', 'maxAttempts']);
    this.#database = database;
    this.#names = tableNames((given(options.table) ?? options.table) as string | undefined);
    this.#isolationLevel = choice('isolationLevel', options.isolationLevel, isolationLevels);
    this.#maxAttempts = wholeNumber('maxAttempts', options.maxAttempts, 10, 1, Number.MAX_SAFE_INTEGER);
    this.#offsetStatements = offsetStatements(this.#names);
    this.#epochInUse = epochOf(this.#names, 0);
  }

  get name(): string {
    return this.#database.name;
  }

  ensureSchema(): Promise<void> {
    const sql = `SELECT pg_catalog.pg_advisory_xact_lock(${schemaLock}); ${schemaSql(this.#names)}`;
    return this.#apart(sql, async () => undefined);
  }

  /** Upgrades tables that this role owns, so that a program which never calls `ensureSchema()` survives an upgrade. */
  async #requireSchema(): Promise<void> {
    const names = this.#names;
    const { version, upgradable } = await this.#apart(
      `${useSafeSearchPath}; ${selectInstallation(names)}`,
      async ({ open, preamble }) => {
        const { versioned, upgradable } = preamble[1]![0]!;
        const [row] = versioned === 'true' ? await open.query(selectVersion(names), [], setupTimeoutMs) : [];
        return { version: Number(row?.version ?? 0), upgradable: upgradable === 'true' };
      },
    );
    if (version >= schemaVersion) return;
    if (!upgradable) throw notMigrated(names);
    await this.ensureSchema();
  }

  async open(retentionMs: number): Promise<readonly string[]> {
    await this.#requireSchema();
    const clocks = readClocks();
    return this.#apart(`${useSafeSearchPath}; ${selectSetup(this.#names, clocks)}`, async ({ open, preamble }) => {
      const [row] = preamble[1]!;
      const warnings = checkSetup(row, this.#names);
      this.#moveTo(row!.epoch as number);
      await open.query(promise(this.#names, retentionMs, clocks), [], setupTimeoutMs);
      await open.query(applyRetention(this.#names, clocks), [], setupTimeoutMs);
      this.#retentionMs = Math.max(this.#retentionMs ?? 0, retentionMs);
      return [...warnings, ...this.#database.warnings];
    });
  }

  async findLegacyKeys(query: LegacyKeysQuery): Promise<LegacyKeysAnswer> {
    if (query.scopedKey === null) return { keys: 'absent' };
    return this.#apart(useSafeSearchPath, ({ open }) => findLegacyKeys(open, this.#names, query));
  }

  async transaction<T>(
    settings: TransactionSettings,
    work: (transaction: DedupTransaction<Client>) => Promise<T>,
  ): Promise<T> {
    let level = this.#isolationLevel;
    for (let attempt = 1, staleEpochs = 0; ; ) {
      try {
        return await this.#database.withPoolSlot(() => this.#next(settings, attempt, level).run(work));
      } catch (error) {
        if (error instanceof StaleEpoch) {
          this.#moveTo(error.epoch);
          if (++staleEpochs < maxStaleEpochs) continue;
          throw new StoreUnavailableError(
            "the key tables were rotated repeatedly during the transaction's attempts; nothing was committed",
          );
        }
        if (
          error instanceof IsolationLevelRequired &&
          isolationLevels.indexOf(error.level) > isolationLevels.indexOf(level)
        ) {
          level = error.level;
          settings.onRetry(attempt++, error);
          continue;
        }
        if (!wantsRetry(error) || attempt >= this.#maxAttempts) throw error;
        settings.onRetry(attempt, error);
      }
      const backoffMs = Math.min(retryBackoffMs * 2 ** attempt, retryBackoffMaxMs);
      attempt++;
      // Jitter, so that two transactions that conflicted do not collide again.
      await delay(backoffMs * (0.5 + Math.random()));
    }
  }

  #next(settings: TransactionSettings, attempt: number, level: IsolationLevel): PostgresTransaction<Client> {
    const { epoch, statements } = this.#epochInUse;
    return new PostgresTransaction<Client>(
      (first, responseTimeoutMs) => this.#begin(settings, level, epoch, first, responseTimeoutMs),
      attempt,
      settings,
      epoch,
      statements,
      this.#offsetStatements,
    );
  }

  /**
   * The lock comes first, and LOCK TABLE takes no snapshot: what is read after it is true for as long as the lock is held,
   * at every isolation level. The claim reads the epoch under it, and does nothing when it is not the one the lock is for.
   */
  async #begin(
    { waitMs, storeTimeoutMs, leaseMs }: TransactionSettings,
    isolationLevel: IsolationLevel,
    epoch: number,
    first: string | null,
    responseTimeoutMs: number,
  ): Promise<Begun<Client>> {
    const lock = `LOCK TABLE ${this.#names.epochs[lockOf(epoch)]} IN ACCESS SHARE MODE`;
    try {
      return await this.#database.begin({
        isolationLevel,
        guarded: true,
        preamble: first === null ? lock : `${lock}; ${first}`,
        timeoutMs: storeTimeoutMs,
        responseTimeoutMs,
        waitMs,
        leaseMs,
      });
    } catch (error) {
      throw explain(error);
    }
  }

  #moveTo(epoch: number): void {
    if (epoch !== this.#epochInUse.epoch) this.#epochInUse = epochOf(this.#names, epoch);
  }

  offsets(namespace: string, topics: readonly string[]): Promise<readonly StoredOffset[]> {
    return this.#apart(useSafeSearchPath, async ({ open }) => {
      const rows = await open.query(this.#offsetStatements.read, [namespace, topics], setupTimeoutMs);
      return rows.map((row) => ({
        topic: row.topic as string,
        topicId: row.topic_id as string | null,
        partition: row.partition as number,
        nextOffset: BigInt(row.next_offset as string),
        reader: row.reader as string | null,
      }));
    });
  }

  maintain(): Promise<MaintenanceStep> {
    return maintain(this.#database, this.#names, this.#retentionMs);
  }

  /** Runs one of the store's own transactions, separate from any message. */
  async #apart<T>(preamble: string, work: (begun: Begun<Client>) => Promise<T>): Promise<T> {
    let begun: Begun<Client> | null = null;
    try {
      begun = await this.#database.begin({
        isolationLevel: 'read committed',
        preamble,
        timeoutMs: setupTimeoutMs,
        waitMs: setupTimeoutMs,
        leaseMs: ownLeaseMs,
      });
      const result = await work(begun);
      await begun.open.commit(setupTimeoutMs);
      return result;
    } catch (error) {
      await begun?.open.rollback();
      throw explain(error);
    }
  }
}
