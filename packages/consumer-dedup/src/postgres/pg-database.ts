import { EventEmitter } from 'node:events';
import { ignoreErrorEvents } from '@sendonce/kafka-protocol/common';
import { type DedupError, networkCode, StoreUnavailableError } from '../model/errors.ts';
import { renewalsPerLease } from '../run/lease-keeper.ts';
import { withTimeout } from '../run/timeout.ts';
import { ArrayParameter } from './array-parameter.ts';
import { closeGuard, declareGuard, endedByHandler, isGuardRefusal } from './commit-guard.ts';
import type { BeginOptions, Begun, Database, IsolationLevel, Loan, OpenTransaction, Row } from './database.ts';
import { HandlerSession } from './handler-session.ts';
import { pgHandlerClient } from './pg-handler-client.ts';
import { PoolLimiter } from './pool-limiter.ts';
import { resultParsers } from './result-parsers.ts';
import { isLeaseLost, sqlState } from './sql-state.ts';

interface QueryResult {
  readonly command: string;
  readonly rows: Row[];
}

/** What `pg`'s JavaScript client has beyond {@link PostgresClient}. `pg-native` and users' wrappers may lack it. */
interface JavaScriptClient {
  readonly connection: EventEmitter;
  getTypeParser(oid: number, format: string): unknown;
  query(config: { text: string; values: unknown[] | undefined; types: object }): Promise<unknown>;
}

/** The part of `pg`'s pool client that is used; the handler gets a client of the pool's own type. */
export interface PostgresClient {
  query(sql: string, parameters?: unknown[]): Promise<unknown>;
  release(destroy?: boolean | Error): void;
  on(event: 'error', listener: (error: Error) => void): unknown;
  removeListener(event: 'error', listener: (error: Error) => void): unknown;
}

/** The part of `pg`'s `Pool` that is used. */
export interface PostgresPool<Client extends PostgresClient = PostgresClient> {
  connect(): Promise<Client>;
}

/**
 * The client type of a pool. Ignores the callback overload of `connect` that `pg` also declares.
 */
export type ClientOf<Pool extends PostgresPool> = Pool['connect'] extends {
  (): Promise<infer Client extends PostgresClient>;
  (callback: never): unknown;
}
  ? Client
  : never;

/** `pg`: one pooled connection for each transaction. */
export class PgDatabase<Client extends PostgresClient> implements Database<Client> {
  readonly name = 'postgres';
  readonly warnings: readonly string[];
  readonly #pool: PostgresPool<Client>;
  readonly #limiter: PoolLimiter;

  constructor(pool: PostgresPool<Client>, reservedConnections?: number) {
    const max = Number((pool as { readonly options?: { readonly max?: unknown } }).options?.max);
    this.#pool = pool;
    ignoreErrorEvents(pool);
    this.#limiter = PoolLimiter.of(pool, Number.isFinite(max) && max >= 1 ? max : null, reservedConnections);
    this.warnings = max === 1 && reservedConnections === undefined ? [singleConnection] : [];
  }

  withPoolSlot<T>(work: () => Promise<T>): Promise<T> {
    return this.#limiter.run(work);
  }

  async begin({
    isolationLevel,
    preamble,
    guarded = false,
    timeoutMs,
    responseTimeoutMs,
    leaseMs,
  }: BeginOptions): Promise<Begun<Client>> {
    const open = new PgTransaction(await this.#connect(timeoutMs), isolationLevel);
    // A claim acts as a lock, and a host that disappears closes no connection, so only the database
    // can release it.
    const begin = `BEGIN ISOLATION LEVEL ${isolationLevel}; SET LOCAL idle_in_transaction_session_timeout = ${leaseMs}`;
    try {
      const results = await open.script(
        `${begin}; ${preamble}${guarded ? `\n; ${declareGuard}` : ''}`,
        responseTimeoutMs ?? timeoutMs,
      );
      if (guarded) open.guard();
      open.keepAlive(leaseMs);
      return { open, preamble: results.slice(2, guarded ? -1 : undefined).map(({ rows }) => rows) };
    } catch (error) {
      await open.rollback();
      throw error;
    }
  }

  async #connect(timeoutMs: number): Promise<Client> {
    const connecting = this.#pool.connect();
    try {
      return await withTimeout(connecting, timeoutMs, 'a connection from the pool');
    } catch (error) {
      // Release a connection that arrives late, or it would leak.
      connecting.then(
        (client) => client.release(),
        () => undefined,
      );
      throw error;
    }
  }
}

class PgTransaction<Client extends PostgresClient> implements OpenTransaction<Client> {
  readonly #own: Client;
  readonly #javaScript: JavaScriptClient | null;
  readonly #isolationLevel: IsolationLevel;
  #session: HandlerSession | null = null;
  #guarded = false;
  /** Set when a handler has ended or blocked the transaction. */
  #ended: DedupError | null = null;
  #broken = false;
  #released = false;
  #isLeaseLost = false;
  #outage: StoreUnavailableError | null = null;
  #renewals: NodeJS.Timeout | null = null;

  constructor(client: Client, isolationLevel: IsolationLevel) {
    this.#own = client;
    this.#javaScript = isJavaScriptClient(client) ? client : null;
    this.#isolationLevel = isolationLevel;
    // The pool listens for errors on idle clients only. Without this, a connection error would
    // crash the process.
    client.on('error', this.#onError);
  }

  get outage(): DedupError | null {
    return this.#outage;
  }

  get fault(): DedupError | null {
    return this.#outage ?? this.#ended ?? (this.#released ? endedByHandler() : null);
  }

  get isLeaseLost(): boolean {
    return this.#isLeaseLost;
  }

  /** To be called once the guard is declared. */
  guard(): void {
    this.#guarded = true;
    this.#javaScript?.connection.on('readyForQuery', this.#onReady);
  }

  lend(): Loan<Client> {
    const session = new HandlerSession(this, this.#isolationLevel);
    this.#session = session;
    return { session, client: pgHandlerClient(this.#own, session) };
  }

  async exec(sql: string): Promise<readonly Row[]> {
    return resultsOf(await this.#request(sql, undefined)).at(-1)!.rows;
  }

  abandon(cause: DedupError): void {
    this.#ended ??= cause;
    this.#release(true);
  }

  async verify(): Promise<void> {
    if (this.fault !== null) return;
    // `pg` reports a statement's error before it learns that the connection or the transaction went with it. An empty query also
    // works in an aborted transaction.
    await this.#own.query(';').catch(this.#onCleanupError);
    const { getTransactionStatus } = this.#own as { readonly getTransactionStatus?: () => unknown };
    this.#onReady({ status: getTransactionStatus?.call(this.#own) });
  }

  /**
   * Sends keep-alives while the handler is busy elsewhere, so that the database aborts only
   * abandoned transactions. A database that does not respond for a whole lease is down or has
   * released the claim, so the handler's queries must not wait for it either.
   */
  keepAlive(leaseMs: number): void {
    let pendingSinceMs: number | null = null;
    const renew = (): void => {
      if (this.#released) return;
      if (pendingSinceMs !== null) {
        if (performance.now() - pendingSinceMs < leaseMs) return;
        this.#onError(new StoreUnavailableError(`no response within ${leaseMs} ms`));
        this.#release(true);
        return;
      }
      // The session is not idle, and a second statement would only queue.
      if (this.#isWorking) return;
      pendingSinceMs = performance.now();
      const onResponse = (error: unknown): void => {
        pendingSinceMs = null;
        if (isLeaseLost(error)) this.#onError(error);
      };
      // Any response will do, even that the transaction has failed.
      // A wrapped client may throw instead of rejecting.
      (async () => this.#own.query('SELECT 1'))().then(() => onResponse(null), onResponse);
    };
    // Responses are read first: after a blocked event loop, timers run before I/O.
    this.#renewals = setInterval(() => setImmediate(renew), leaseMs / renewalsPerLease);
    // The handler keeps the process alive, or nothing should.
    this.#renewals.unref();
  }

  /**
   * Whether the database is running one of the handler's statements. `pg` exposes this; `pg-native`
   * does not.
   */
  get #isWorking(): boolean {
    return 'readyForQuery' in this.#own ? !this.#own.readyForQuery : this.#session?.busy === true;
  }

  async query(sql: string, parameters: readonly unknown[], timeoutMs: number): Promise<readonly Row[]> {
    if (this.fault !== null) throw this.fault;
    const result = await this.#send(this.#request(sql, this.#sendable(parameters)), timeoutMs);
    return (result as QueryResult).rows;
  }

  /** Several statements in one request. */
  async script(sql: string, timeoutMs: number): Promise<readonly QueryResult[]> {
    return resultsOf(await this.#send(this.#request(sql, undefined), timeoutMs));
  }

  async commit(timeoutMs: number): Promise<'committed' | 'ended'> {
    let results: unknown;
    try {
      results = await this.#send(this.#own.query(this.#guarded ? `${closeGuard}; COMMIT` : 'COMMIT'), timeoutMs);
    } catch (error) {
      if (isGuardRefusal(error)) {
        await this.rollback();
        return 'ended';
      }
      // Either the transaction or the connection is over.
      this.#release(true);
      throw error;
    }
    this.#release(false);
    return resultsOf(results).at(-1)!.command === 'COMMIT' ? 'committed' : 'ended';
  }

  async rollback(): Promise<void> {
    if (this.#released) return;
    let failed = this.#broken;
    if (!failed) {
      await this.#send(this.#own.query('ROLLBACK'), rollbackTimeoutMs).catch((error: unknown) => {
        failed = true;
        this.#onCleanupError(error);
      });
    }
    this.#release(failed);
  }

  /** Sends a statement whose rows are read by the store's parsers, and not by the application's. */
  #request(text: string, values: unknown[] | undefined): Promise<unknown> {
    const client = this.#javaScript;
    if (client === null) return values === undefined ? this.#own.query(text) : this.#own.query(text, values);
    const getTypeParser = (oid: number, format: string): unknown =>
      (format === 'binary' ? undefined : resultParsers[oid]) ?? client.getTypeParser(oid, format);
    return client.query({ text, values, types: { getTypeParser } });
  }

  async #send(request: Promise<unknown>, timeoutMs: number): Promise<unknown> {
    try {
      return await withTimeout(request, timeoutMs, 'a statement');
    } catch (error) {
      // A statement may still be running, so the connection must not be reused.
      if (error instanceof StoreUnavailableError) this.#broken = true;
      throw error;
    }
  }

  #sendable(parameters: readonly unknown[]): unknown[] {
    // `pg-native` sends text only.
    const isNative = 'native' in this.#own;
    return parameters.map((parameter) => {
      if (!(parameter instanceof ArrayParameter)) return parameter;
      return (isNative ? null : parameter.binary()) ?? parameter.values;
    });
  }

  readonly #onError = (cause: unknown): void => {
    this.#broken = true;
    this.#isLeaseLost ||= isLeaseLost(cause);
    this.#outage ??= new StoreUnavailableError(
      `the connection to the database was lost during the transaction${networkCode(cause)}; nothing was committed`,
      { cause },
    );
  };

  /** For a statement that the server rejects only when it closes the connection. */
  readonly #onCleanupError = (error: unknown): void => {
    if (sqlState(error) !== null) this.#onError(error);
  };

  /** `I`: the connection is in no transaction. */
  readonly #onReady = ({ status }: { readonly status: unknown }): void => {
    if (status === 'I') this.#ended ??= endedByHandler();
  };

  #release(destroy: boolean): void {
    if (this.#released) return;
    this.#released = true;
    if (this.#renewals !== null) clearInterval(this.#renewals);
    this.#own.removeListener('error', this.#onError);
    this.#javaScript?.connection.removeListener('readyForQuery', this.#onReady);
    this.#own.release(destroy || this.#broken);
  }
}

function isJavaScriptClient(client: object): client is JavaScriptClient {
  const { connection, getTypeParser } = client as Partial<JavaScriptClient>;
  return connection instanceof EventEmitter && typeof getTypeParser === 'function';
}

function resultsOf(results: unknown): readonly QueryResult[] {
  return Array.isArray(results) ? results : [results as QueryResult];
}

const singleConnection =
  'The pool has one connection, and the deduplication transaction holds it while a handler runs: a handler that queries the pool instead of its client waits for ever. Raise max to 2 or more, or set reservedConnections to 0 if no handler does that.';

/** A connection that can't even roll back in this time is closed instead. */
const rollbackTimeoutMs = 5_000;
