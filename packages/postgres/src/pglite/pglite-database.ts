import { InProgressError } from '../model/errors.ts';
import type { Results } from '../model/statement.ts';
import { commit, type Response, type Row, requestsOf, resultParsers, type Statement } from '../model/statement.ts';
import { isGuardGone, touchGuard } from '../session/commit-guard.ts';
import type { Connection, SqlDatabase } from '../session/connection.ts';
import type { HandlerSession } from '../session/handler-session.ts';
import { Run } from '../session/run.ts';
import { pgliteHandlerClient } from './pglite-handler-client.ts';

interface Result {
  readonly rows: unknown[];
}

/** The part of PGlite's transaction that sendonce uses. The handler gets a transaction of PGlite's own type. */
export interface PGliteTransaction {
  query(sql: string, parameters?: unknown[]): Promise<Result>;
  exec(sql: string): Promise<readonly Result[]>;
  rollback(): Promise<void>;
}

interface WithOptions {
  query(sql: string, parameters: unknown[], options: object): Promise<Result>;
  exec(sql: string, options: object): Promise<readonly Result[]>;
}

const ownParsers = { parsers: resultParsers };

/** The part of `PGlite` that sendonce uses. */
export interface PGliteDatabaseLike<Transaction extends PGliteTransaction> {
  transaction(work: (transaction: Transaction) => Promise<unknown>): Promise<unknown>;
}

/** Runs transactions and scripts on PGlite. PGlite has only one connection, so transactions run one after the other. */
export class PGliteDatabase<Transaction extends PGliteTransaction> implements SqlDatabase<Transaction> {
  readonly name = 'pglite';
  readonly isRemote = false;
  lastConnection: Connection<Transaction> | undefined;
  readonly #db: PGliteDatabaseLike<Transaction> & WithOptions;

  /** `db` needs a `transaction` method only if `connect` is called, and an `exec` method only if `script` is called. */
  constructor(db: PGliteDatabaseLike<Transaction> | { exec(sql: string): Promise<unknown> }) {
    this.#db = db as PGliteDatabaseLike<Transaction> & WithOptions;
  }

  connect(_: number, waitMs: number): Promise<Connection<Transaction>> {
    return new Promise((resolve, reject) => {
      let waiting = true;
      const timer = setTimeout(() => {
        waiting = false;
        reject(new InProgressError('another transaction of this process is open, and PGlite runs one at a time'));
      }, waitMs);
      const hold = async (transaction: Transaction): Promise<void> => {
        clearTimeout(timer);
        if (!waiting) return;
        const connection = new PGliteConnection(transaction, () => ended);
        this.lastConnection = connection;
        resolve(connection);
        await connection.end.promise;
      };
      const ended: Promise<unknown> = Run.own(() => this.#db.transaction(hold));
      ended.catch((error: unknown) => {
        clearTimeout(timer);
        reject(error);
      });
    });
  }

  runAlone<Result>(send: (client: unknown) => Promise<Result>): Promise<Result> {
    return Run.own(() => send(this.#db));
  }

  isPool(db: object): boolean {
    return db === this.#db;
  }

  async script(sql: string, _: number, check?: (results: Results) => void): Promise<Results> {
    const results = (await Run.own(() => this.#db.exec(sql, ownParsers))).map(({ rows }) => rows as Row[]);
    check?.(results);
    return results;
  }
}

/**
 * Presents a running `db.transaction()` callback as a connection. PGlite has already begun the transaction, so the BEGIN that we send only
 * sets its isolation level.
 */
class PGliteConnection<Transaction extends PGliteTransaction> implements Connection<Transaction> {
  readonly outage = null;
  readonly isLeaseLost = false;
  readonly mayBeKept = false;
  isOutsideTransaction = false;
  /** Resolving this ends the `db.transaction()` callback. PGlite then commits, unless the transaction has been rolled back. */
  readonly end = Promise.withResolvers<void>();
  readonly #completion: () => Promise<unknown>;
  readonly #client: Transaction & WithOptions;
  #isOver = false;

  constructor(client: Transaction, completion: () => Promise<unknown>) {
    this.#client = client;
    this.#completion = completion;
  }

  async send(statements: readonly Statement[]): Promise<Response> {
    const results: Row[][] = [];
    const commits = statements.at(-1) === commit;
    try {
      for (const { sql, values } of requestsOf(commits ? statements.slice(0, -1) : statements)) {
        const client = this.#client;
        const response = await (values ? client.query(sql, values, ownParsers) : client.exec(sql, ownParsers));
        for (const { rows } of [response].flat()) results.push(rows as Row[]);
      }
      if (!commits) return { results, error: null };
      this.#isOver = true;
      this.end.resolve();
      await this.#completion();
      return { results: [...results, []], error: null };
    } catch (error) {
      return { results, error };
    }
  }

  sendWithNext(): boolean {
    return false;
  }

  keepAlive(): void {}

  clientFor(session: HandlerSession): Transaction {
    session.link.attach(this.#client);
    return pgliteHandlerClient(session);
  }

  async verify(): Promise<void> {
    await this.#client.exec(touchGuard.sql).catch((error: unknown) => {
      this.isOutsideTransaction ||= isGuardGone(error);
    });
  }

  async rollback(): Promise<void> {
    if (this.#isOver) return;
    this.#isOver = true;
    await this.#client.rollback().catch(() => undefined);
    this.end.resolve();
    await this.#completion().catch(() => undefined);
  }

  release(): void {
    void this.rollback();
  }
}
