import { InProgressError } from '../model/errors.ts';
import { ArrayParameter } from './array-parameter.ts';
import { closeGuard, declareGuard, endedByHandler, isGuardGone, touchGuard } from './commit-guard.ts';
import { type BeginOptions, type Database, OpenTransaction, type Row, resultParsers } from './database.ts';
import type { HandlerSession } from './handler-session.ts';
import { pgliteHandlerClient } from './pglite-handler-client.ts';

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

  begin(options: BeginOptions): Promise<OpenTransaction<Transaction>> {
    return new Promise((resolve, reject) => {
      let waiting = true;
      const timer = setTimeout(() => {
        waiting = false;
        reject(new InProgressError('another transaction of this process is open, and PGlite runs one at a time'));
      }, options.waitMs);
      const ended: Promise<unknown> = this.#db.transaction(async (transaction) => {
        clearTimeout(timer);
        if (!waiting) return;
        const open = new PGliteOpenTransaction(transaction, options, () => ended);
        resolve(open.start());
        await open.end.promise;
      });
      ended.catch((error: unknown) => {
        clearTimeout(timer);
        reject(error);
      });
    });
  }
}

class PGliteOpenTransaction<Transaction extends PGliteTransaction> extends OpenTransaction<Transaction> {
  readonly combinesRequests = false;
  /** PGlite commits when this resolves, unless the transaction was rolled back before. */
  readonly end = Promise.withResolvers<void>();
  readonly #completion: () => Promise<unknown>;
  readonly #client: Transaction & WithOptions;
  #over = false;

  constructor(client: Transaction, options: BeginOptions, completion: () => Promise<unknown>) {
    super(options);
    this.#client = client;
    this.#completion = completion;
  }

  protected async sendBegin(): Promise<readonly Row[]> {
    const { isolationLevel, preamble, guarded } = this.options;
    const rows = await this.exec(`SET TRANSACTION ISOLATION LEVEL ${isolationLevel}; ${preamble}`);
    if (guarded) await this.exec(declareGuard);
    return rows;
  }

  protected clientOf(session: HandlerSession): Transaction {
    return pgliteHandlerClient<Transaction>(this.#client, session);
  }

  async exec(sql: string): Promise<readonly Row[]> {
    return ((await this.#client.exec(sql, ownParsers)).at(-1)?.rows ?? []) as Row[];
  }

  async verify(): Promise<void> {
    await this.#client.exec(touchGuard).catch((error: unknown) => {
      if (isGuardGone(error)) this.ended ??= endedByHandler();
    });
  }

  async query(sql: string, parameters: readonly unknown[]): Promise<readonly Row[]> {
    if (this.fault !== null) throw this.fault;
    const { rows } = await this.#client.query(sql, parameters.map(plain), ownParsers);
    return rows as Row[];
  }

  async commit(): Promise<'committed' | 'ended'> {
    // PGlite does not report a COMMIT that became a ROLLBACK, but an aborted transaction rejects
    // every statement.
    const alive = await this.#client.exec(this.options.guarded ? closeGuard : 'SELECT 1').then(
      () => true,
      () => false,
    );
    if (!alive) {
      await this.rollback();
      return 'ended';
    }
    this.#over = true;
    this.end.resolve();
    await this.#completion();
    return 'committed';
  }

  async rollback(): Promise<void> {
    if (this.#over) return;
    this.#over = true;
    await this.#client.rollback().catch(() => undefined);
    this.end.resolve();
    await this.#completion().catch(() => undefined);
  }
}

function plain(parameter: unknown): unknown {
  return parameter instanceof ArrayParameter ? parameter.values : parameter;
}
