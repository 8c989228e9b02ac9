import { type DedupError, InProgressError } from '../model/errors.ts';
import { ArrayParameter } from './array-parameter.ts';
import { closeGuard, declareGuard, endedByHandler, isGuardGone, touchGuard } from './commit-guard.ts';
import type { BeginOptions, Begun, Database, IsolationLevel, Loan, OpenTransaction, Row } from './database.ts';
import { HandlerSession } from './handler-session.ts';
import { pgliteHandlerClient } from './pglite-handler-client.ts';
import { resultParsers } from './result-parsers.ts';

interface Results {
  readonly rows: unknown[];
}

/** The part of PGlite's transaction that is used; the handler gets a transaction of PGlite's own type. */
export interface PGliteTransaction {
  query(sql: string, parameters?: unknown[]): Promise<Results>;
  exec(sql: string): Promise<readonly Results[]>;
  rollback(): Promise<void>;
}

interface WithOptions {
  query(sql: string, parameters: unknown[], options: object): Promise<Results>;
  exec(sql: string, options: object): Promise<readonly Results[]>;
}

const ownParsers = { parsers: resultParsers };

/** The part of `PGlite` that is used. */
export interface PGliteDatabaseLike<Transaction extends PGliteTransaction> {
  transaction(work: (transaction: Transaction) => Promise<unknown>): Promise<unknown>;
}

/** PGlite: one connection, so transactions run one after the other. */
export class PGliteDatabase<Transaction extends PGliteTransaction> implements Database<Transaction> {
  readonly name = 'pglite';
  readonly warnings = [];
  readonly #db: PGliteDatabaseLike<Transaction>;

  constructor(db: PGliteDatabaseLike<Transaction>) {
    this.#db = db;
  }

  /** PGlite has its own queue. */
  withPoolSlot<T>(work: () => Promise<T>): Promise<T> {
    return work();
  }

  async begin(options: BeginOptions): Promise<Begun<Transaction>> {
    const { isolationLevel, preamble, guarded = false } = options;
    const open = await this.#turn(options);
    try {
      const results = await open.script(`SET TRANSACTION ISOLATION LEVEL ${isolationLevel}; ${preamble}`);
      if (guarded) await open.script(declareGuard);
      return { open, preamble: results.slice(1) };
    } catch (error) {
      await open.rollback();
      throw error;
    }
  }

  #turn({ waitMs, isolationLevel, guarded = false }: BeginOptions): Promise<PGliteOpenTransaction<Transaction>> {
    return new Promise((resolve, reject) => {
      let waiting = true;
      const timer = setTimeout(() => {
        waiting = false;
        reject(new InProgressError('another transaction of this process is open, and PGlite runs one at a time'));
      }, waitMs);
      const ended: Promise<unknown> = this.#db.transaction(async (transaction) => {
        clearTimeout(timer);
        if (!waiting) return;
        const open = new PGliteOpenTransaction(transaction, isolationLevel, guarded, () => ended);
        resolve(open);
        await open.end;
      });
      ended.catch((error: unknown) => {
        clearTimeout(timer);
        reject(error);
      });
    });
  }
}

class PGliteOpenTransaction<Transaction extends PGliteTransaction> implements OpenTransaction<Transaction> {
  /** The database lives and dies with this process. */
  readonly isLeaseLost = false;
  readonly outage = null;
  /** PGlite commits when this resolves, unless the transaction was rolled back before. */
  readonly end: Promise<void>;
  readonly #finish: () => void;
  readonly #ended: () => Promise<unknown>;
  readonly #client: Transaction & WithOptions;
  readonly #isolationLevel: IsolationLevel;
  readonly #guarded: boolean;
  #fault: DedupError | null = null;
  #over = false;

  constructor(client: Transaction, isolationLevel: IsolationLevel, guarded: boolean, ended: () => Promise<unknown>) {
    this.#client = client;
    this.#isolationLevel = isolationLevel;
    this.#guarded = guarded;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.end = promise;
    this.#finish = resolve;
    this.#ended = ended;
  }

  get fault(): DedupError | null {
    return this.#fault;
  }

  lend(): Loan<Transaction> {
    const session = new HandlerSession(this, this.#isolationLevel);
    return { session, client: pgliteHandlerClient<Transaction>(this.#client, session) };
  }

  /** The rows of each statement. */
  async script(sql: string): Promise<readonly (readonly Row[])[]> {
    const results = await this.#client.exec(sql, ownParsers);
    return results.map(({ rows }) => rows as Row[]);
  }

  async exec(sql: string): Promise<readonly Row[]> {
    return (await this.script(sql)).at(-1) ?? [];
  }

  abandon(cause: DedupError): void {
    this.#fault ??= cause;
  }

  async verify(): Promise<void> {
    await this.#client.exec(touchGuard).catch((error: unknown) => {
      if (isGuardGone(error)) this.#fault ??= endedByHandler();
    });
  }

  async query(sql: string, parameters: readonly unknown[]): Promise<readonly Row[]> {
    if (this.#fault !== null) throw this.#fault;
    const { rows } = await this.#client.query(sql, parameters.map(plain), ownParsers);
    return rows as Row[];
  }

  async commit(): Promise<'committed' | 'ended'> {
    // PGlite does not report a COMMIT that became a ROLLBACK, but an aborted transaction rejects
    // every statement.
    const alive = await this.#client.exec(this.#guarded ? closeGuard : 'SELECT 1').then(
      () => true,
      () => false,
    );
    if (!alive) {
      await this.rollback();
      return 'ended';
    }
    this.#over = true;
    this.#finish();
    await this.#ended();
    return 'committed';
  }

  async rollback(): Promise<void> {
    if (this.#over) return;
    this.#over = true;
    await this.#client.rollback().catch(() => undefined);
    this.#finish();
    await this.#ended().catch(() => undefined);
  }
}

function plain(parameter: unknown): unknown {
  return parameter instanceof ArrayParameter ? parameter.values : parameter;
}
