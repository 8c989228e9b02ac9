import { setTimeout as delay } from 'node:timers/promises';
import { checkOptions } from '../call-checks.ts';
import { findLegacyKeys } from '../legacy/postgres-search.ts';
import { StoreSetupError, StoreUnavailableError } from '../model/errors.ts';
import { warn } from '../model/logger.ts';
import { choice, given, wholeNumber } from '../model/option-values.ts';
import type {
  Announcement,
  DedupTransaction,
  LegacyKeysAnswer,
  LegacyKeysQuery,
  MaintenanceStep,
  StoredOffset,
  TransactionSettings,
  TransactionStore,
} from '../model/store.ts';
import { announce } from './announcements.ts';
import { type Begun, type Database, type IsolationLevel, isolationLevels, ownLeaseMs } from './database.ts';
import { lockOf } from './generations.ts';
import { IsolationLevelRequired } from './inner-transactions.ts';
import { type Inspection, inspect, prepareSql, refuseLosses, repairSql } from './inspection.ts';
import { maintain } from './maintenance.ts';
import { type TableNames, tableNames, useSafeSearchPath } from './names.ts';
import { applyRetention, promise, readClocks } from './retention.ts';
import { migration1RanLast, requiredVersion, schemaSql, schemaVersion, upgradeSql } from './schema.ts';
import { checkSetup, notMigrated, selectSetup } from './setup.ts';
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
  /**
   * Creates or upgrades the tables, as `migrations/postgres.sql` does, and their schema if it does not exist. Recreates dropped objects that
   * held no keys, and rejects with `STORE_SETUP` if data is missing. Safe to call from many processes at once.
   */
  ensureSchema(): Promise<void>;
  /** Reports the state of the tables, and changes nothing. `postgresStore` and `pgliteStore` have it. */
  inspectSchema?(): Promise<SchemaStatus>;
  /**
   * Runs `work` in a transaction like a handler's, without a key: the same `client`, guards and retries. Needs no tables. `postgresStore` and
   * `pgliteStore` have it.
   */
  withTransaction?<T>(work: (client: Client) => T | Promise<T>): Promise<T>;
}

export interface SchemaStatus {
  /** The latest recorded migration; 0 if there is none, or this role may not read it. */
  readonly version: number;
  /** The store does not open below this version. */
  readonly requiredVersion: number;
  /** The version that `ensureSchema()` installs. */
  readonly latestVersion: number;
  /** Objects that were dropped, such as `view "public"."sendonce_dedup_keys"`. Empty if nothing is installed. */
  readonly missing: readonly string[];
  /** The retention in force; `null` until a deduplicator has opened the store. */
  readonly retentionMs: number | null;
}

const setupTimeoutMs = 30_000;
/** Adding a primary key reads its whole table. */
const repairTimeoutMs = 600_000;
const withoutKey: TransactionSettings = {
  namespace: '',
  waitMs: 30_000,
  storeTimeoutMs: 30_000,
  leaseMs: 30_000,
  onRetry: () => {},
};
const retryBackoffMs = 5;
const retryBackoffMaxMs = 500;
/** A transaction that finds a newer epoch begins again; epochs change far too rarely for this many in a row. */
const maxStaleEpochs = 20;
const announcementsVersion = 4;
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
  /** The schema version when it was last read. */
  #version = 0;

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

  async ensureSchema(): Promise<void> {
    const names = this.#names;
    await this.#migrate(prepareSql(names));
    const found = await this.#inspect();
    refuseLosses(found);
    const timeoutMs = found.withoutPrimaryKey.length > 0 ? repairTimeoutMs : setupTimeoutMs;
    await this.#migrate(`${repairSql(names, found)}${schemaSql(names)}`, timeoutMs);
    if (!found.isWiped) return;
    const what = `The tables (${names.state} and others) had been dropped, and were recreated without keys: duplicates of earlier messages are not detected. Exclude them from schema tools such as drizzle-kit push and prisma db push`;
    warn({}, 'SENDONCE_KEYS_LOST', what);
  }

  async inspectSchema(): Promise<SchemaStatus> {
    const { version, missing, state } = await this.#inspect();
    return { version, requiredVersion, latestVersion: schemaVersion, missing, retentionMs: state?.retentionMs || null };
  }

  async #inspect(): Promise<Inspection> {
    const found = await this.#apart(useSafeSearchPath, ({ open }) =>
      inspect((sql) => open.query(sql, [], setupTimeoutMs), this.#names),
    );
    this.#version = found.version;
    return found;
  }

  async #migrate(sql: string, timeoutMs?: number): Promise<void> {
    await this.#apart(`SELECT pg_catalog.pg_advisory_xact_lock(${schemaLock}); ${sql}`, async () => {}, timeoutMs);
  }

  /** Upgrades tables that this role owns, so that a program which never calls `ensureSchema()` survives an upgrade. */
  async #requireSchema(): Promise<void> {
    const names = this.#names;
    const { version, isUpgradable, withoutPrimaryKey } = await this.#inspect();
    if (version < requiredVersion) {
      if (!isUpgradable) throw notMigrated(names);
      return this.ensureSchema();
    }
    // Anything else that is missing makes a statement fail. This would make every key look new.
    const unguarded = names.keys.filter((table) => withoutPrimaryKey.includes(table));
    if (unguarded.length > 0) {
      throw new StoreSetupError(
        `the primary key of ${unguarded.join(', ')} is missing, so duplicates would not be detected; run ensureSchema() as the owner of the tables`,
      );
    }
    // Messages do not need these migrations: `announce` reports it if they are missing.
    if (version < schemaVersion && isUpgradable) await this.#migrate(upgradeSql(names, version)).catch(() => {});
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
    return this.#apart(useSafeSearchPath, ({ open }) =>
      findLegacyKeys(open, this.#names, migration1RanLast(this.#names), query),
    );
  }

  async announce(namespace: string, entry: string, keepMs: number): Promise<readonly Announcement[]> {
    // A table of that name is trusted only once the migration has checked its owner.
    if (this.#version < announcementsVersion && (await this.#inspect()).version < announcementsVersion) {
      throw new StoreSetupError(
        `the tables have schema version ${this.#version}; run ensureSchema() or migrations/postgres/004.sql as their owner`,
      );
    }
    const preamble = `${useSafeSearchPath}; SET LOCAL synchronous_commit = off`;
    return this.#apart(preamble, ({ open }) => announce(open, this.#names, namespace, entry, keepMs));
  }

  transaction<T>(
    settings: TransactionSettings,
    work: (transaction: DedupTransaction<Client>) => Promise<T>,
  ): Promise<T> {
    return this.#retried(settings, true, work);
  }

  withTransaction<T>(work: (client: Client) => T | Promise<T>): Promise<T> {
    return this.#retried(withoutKey, false, async (transaction) => {
      await transaction.begin();
      return work(transaction.client);
    });
  }

  async #retried<T>(
    settings: TransactionSettings,
    claims: boolean,
    work: (transaction: PostgresTransaction<Client>) => Promise<T>,
  ): Promise<T> {
    let level = this.#isolationLevel;
    for (let attempt = 1, staleEpochs = 0; ; ) {
      try {
        const run = (): Promise<T> => this.#next(settings, claims, attempt, level).run(work);
        // The slots are for handlers. A request's transaction must not wait behind those, which has no timeout.
        return await (claims ? this.#database.withPoolSlot(run) : run());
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

  #next(
    settings: TransactionSettings,
    claims: boolean,
    attempt: number,
    level: IsolationLevel,
  ): PostgresTransaction<Client> {
    const { epoch, statements } = this.#epochInUse;
    return new PostgresTransaction<Client>(
      (first, responseTimeoutMs) => this.#begin(settings, level, claims ? epoch : null, first, responseTimeoutMs),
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
    epoch: number | null,
    first: string | null,
    responseTimeoutMs: number,
  ): Promise<Begun<Client>> {
    const lock = epoch === null ? '' : `LOCK TABLE ${this.#names.epochs[lockOf(epoch)]} IN ACCESS SHARE MODE`;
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
  async #apart<T>(
    preamble: string,
    work: (begun: Begun<Client>) => Promise<T>,
    timeoutMs = setupTimeoutMs,
  ): Promise<T> {
    let begun: Begun<Client> | null = null;
    try {
      begun = await this.#database.begin({
        isolationLevel: 'read committed',
        preamble,
        timeoutMs: setupTimeoutMs,
        responseTimeoutMs: timeoutMs,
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
