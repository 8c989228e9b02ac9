import { EventEmitter } from 'node:events';
import { networkCode, type StoreError, StoreUnavailableError } from '../model/errors.ts';
import { isLeaseLost, readOnlyTransaction, sqlState, transactionAborted } from '../model/sql-state.ts';
import {
  onPrimary,
  type Response,
  type Results,
  type Row,
  requestsOf,
  resultParsers,
  rollback,
  type Statement,
} from '../model/statement.ts';
import { withTimeout } from '../model/timeout.ts';
import type { Connection } from '../session/connection.ts';
import type { HandlerSession } from '../session/handler-session.ts';
import { type Backend, cancelStatement } from './cancel.ts';
import { isSyncMissing } from './missing-sync.ts';
import { pgHandlerClient } from './pg-handler-client.ts';
import { Pipeline, type QueryClass, type Wire } from './pipeline.ts';
import { PreparedStatements, type Preparing } from './prepared-statements.ts';

/** The part of `pg`'s pool client that is used; the handler gets a client of the pool's own type. */
export interface PostgresClient {
  query(sql: string, parameters?: unknown[]): Promise<unknown>;
  release(destroy?: boolean | Error): void;
  on(event: 'error', listener: (error: Error) => void): unknown;
  removeListener(event: 'error', listener: (error: Error) => void): unknown;
}

/** What `pg`'s JavaScript client has beyond {@link PostgresClient}. `pg-native` and users' wrappers may lack it. */
interface JavaScriptClient extends Backend {
  readonly constructor: { readonly Query?: QueryClass };
  readonly connection: Backend['connection'] & Wire;
  readonly connectionParameters?: { readonly query_timeout?: unknown };
  binary?: boolean | undefined;
  readonly pipeline?: boolean;
  readonly readyForQuery: boolean;
  getTypeParser(oid: number, format: string): unknown;
  query(query: object, callback?: (error: unknown, result: unknown) => void): Promise<unknown>;
}

/** What a connection needs of its pool. */
export interface Checkouts extends Preparing {
  /** False if connections must go back to the pool between transactions. */
  readonly mayKeepConnection: boolean;
  /** The pool's option for sockets. */
  readonly stream: unknown;
}

/** Consecutive transactions keep a connection for this long, so that the pool can retire it or end. */
const maxHoldMs = 1_000;
/** A pooler's other clients, which cannot be seen, may be waiting for it. */
const maxPooledHoldMs = 50;
/** A connection that can't even roll back in this time is closed instead. */
const rollbackTimeoutMs = 5_000;
const keepAlivesPerLease = 3;
/** The application's statements have no timeout, so a BEGIN of its own must find a dead connection, unless that has responded just now. */
const recentMs = 1_000;
const beginTimeoutMs = 30_000;
const releasedAtMs = new WeakMap<object, number>();

export class PgConnection<Client extends PostgresClient> implements Connection<Client> {
  outage: StoreError | null = null;
  isLeaseLost = false;
  readonly #client: Client;
  readonly #javaScript: JavaScriptClient | null;
  /** A wrapped `query` may not pass a query object on, and `pg`'s own pipeline mode refuses it. */
  readonly #takesPipelines: boolean;
  readonly #checkouts: Checkouts;
  readonly #prepared: PreparedStatements | undefined;
  readonly #checkedOutAtMs = performance.now();
  #ahead: { readonly statements: readonly Statement[]; onResults(results: Results): void } | null = null;
  /** `I`: in no transaction. */
  #status: unknown = null;
  #running = 0;
  #isBroken = false;
  #isReadOnly = false;
  #isReleased = false;
  #keepAlives: NodeJS.Timeout | undefined;

  constructor(client: Client, checkouts: Checkouts) {
    const javaScript = isJavaScriptClient(client) ? client : null;
    this.#client = client;
    this.#javaScript = javaScript;
    this.#takesPipelines =
      javaScript !== null && !javaScript.pipeline && client.query === Object.getPrototypeOf(client)?.query;
    this.#checkouts = checkouts;
    if (this.#takesPipelines) this.#prepared = PreparedStatements.of(javaScript!.connection, checkouts);
    // The pool listens for errors on idle clients only. Without this, a connection error would crash the process.
    client.on('error', this.#onError);
    javaScript?.connection.on('readyForQuery', this.#onReady).on('errorMessage', this.#onRefusal);
  }

  get isOutsideTransaction(): boolean {
    return this.#status === 'I' || this.#isReleased;
  }

  get mayBeKept(): boolean {
    const holdMs = this.#checkouts.hasChangingSessions ? maxPooledHoldMs : maxHoldMs;
    return (
      this.#takesPipelines && this.#checkouts.mayKeepConnection && performance.now() < this.#checkedOutAtMs + holdMs
    );
  }

  noteBackend(processId: unknown): void {
    this.#prepared?.noteBackend(processId === this.#javaScript!.processID);
  }

  async send(given: readonly Statement[], timeoutMs: number | null): Promise<Response> {
    const ahead = this.#ahead;
    this.#ahead = null;
    const statements = ahead === null ? given : [...ahead.statements, ...given];
    const pipeline = new Pipeline(statements, this.#prepared);
    const { results } = pipeline;
    const sending = this.#track(this.#takesPipelines ? this.#submit(pipeline) : this.#sendInTurn(statements, results));
    let error: unknown = null;
    try {
      await (timeoutMs === null ? sending : withTimeout(sending, timeoutMs, 'a statement'));
    } catch (caught) {
      error = caught;
      // A statement may still be running, so the connection must not be reused.
      this.#isBroken ||= caught instanceof StoreUnavailableError;
    }
    if (ahead === null) return { results, error };
    const count = ahead.statements.length;
    if (results.length < count) this.#onError(error);
    else ahead.onResults(results.slice(0, count));
    return { results: results.slice(count), error };
  }

  #submit(query: object): Promise<unknown> {
    return new Promise((resolve, reject) => {
      void this.#javaScript!.query(query, (error, result) => (error ? reject(error) : resolve(result)));
    });
  }

  async #sendInTurn(statements: readonly Statement[], results: Row[][]): Promise<void> {
    for (const { sql, values } of requestsOf(statements)) {
      // The caller has given up, and the rest may commit.
      if (this.#isReleased) throw new StoreUnavailableError('the connection was given up');
      for (const { rows } of [await this.#request(sql, values)].flat() as { rows: Row[] }[]) results.push(rows);
    }
  }

  /** The rows are read by our parsers, and not by the application's. */
  #request(text: string, values: unknown[] | undefined): Promise<unknown> {
    const client = this.#javaScript;
    if (client === null) return values === undefined ? this.#client.query(text) : this.#client.query(text, values);
    const getTypeParser = (oid: number, format: string): unknown =>
      (format === 'binary' ? undefined : resultParsers[oid]) ?? client.getTypeParser(oid, format);
    // No option of a query overrides the client's, and pg has no binary parser for most types.
    const { binary } = client;
    if (binary) client.binary = false;
    try {
      return client.query({ text, values, types: { getTypeParser } });
    } finally {
      if (binary) client.binary = binary;
    }
  }

  sendWithNext(statements: readonly Statement[], onResults: (results: Results) => void): boolean {
    if (!this.#takesPipelines || !this.#javaScript!.readyForQuery || !this.#hasRespondedRecently) return false;
    this.#ahead = { statements, onResults };
    return true;
  }

  get #hasRespondedRecently(): boolean {
    return performance.now() - (releasedAtMs.get(this.#client) ?? Number.NEGATIVE_INFINITY) < recentMs;
  }

  clientFor(session: HandlerSession): Client {
    session.link.attach(this.#client, (query, values) => {
      const querying = this.#track(this.#query(query, values));
      querying.catch((error: unknown) => this.#supplySync(query, values, error));
      return querying;
    });
    return pgHandlerClient(session);
  }

  /** The application's statement. */
  async #query(query: unknown, values: unknown): Promise<unknown> {
    const ahead = this.#ahead;
    if (ahead === null) return this.#client.query(query as string, values as unknown[]);
    const { Query } = this.#javaScript!.constructor;
    if (Query === undefined || !endsWithSync(query, values) || !this.#hasRespondedRecently) {
      await this.send([], beginTimeoutMs);
      if (this.outage !== null) throw this.outage;
      return this.#client.query(query as string, values as unknown[]);
    }
    this.#ahead = null;
    const own = new Query(query, values);
    const mayTimeOut = Boolean(this.#javaScript!.connectionParameters?.query_timeout);
    new Pipeline(ahead.statements, this.#prepared).precede(own, mayTimeOut, ({ results, error }) =>
      error === null ? ahead.onResults(results) : this.#onError(error),
    );
    return this.#submit(own);
  }

  #supplySync(query: unknown, values: unknown, error: unknown): void {
    const client = this.#javaScript;
    if (client?.constructor.Query === undefined || client.readyForQuery || this.#isReleased) return;
    if (sqlState(error) === null && isSyncMissing(client.constructor.Query, query, values, error))
      client.connection.sync();
  }

  #track<T>(request: Promise<T>): Promise<T> {
    const ended = (): void => void this.#running--;
    this.#running++;
    request.then(ended, ended);
    return request;
  }

  async verify(): Promise<void> {
    if (this.outage !== null || this.isOutsideTransaction || this.#ahead !== null) return;
    // `pg` reports a statement's error before it learns that the connection or the transaction went with it. An empty query also
    // works in an aborted transaction.
    await this.#track(this.#client.query(';')).catch(this.#onCleanupError);
    const { getTransactionStatus } = this.#client as { readonly getTransactionStatus?: () => unknown };
    this.#status = getTransactionStatus?.call(this.#client) ?? this.#status;
  }

  /** A database that does not respond for a whole lease is down or has aborted the transaction, so the application must not wait for it either. */
  keepAlive(leaseMs: number, isBusy: () => boolean): void {
    let pendingSinceMs: number | null = null;
    const renew = (): void => {
      if (this.#isReleased || this.#ahead !== null) return;
      if (pendingSinceMs !== null) {
        if (performance.now() - pendingSinceMs < leaseMs) return;
        this.#onError(new StoreUnavailableError(`no response within ${leaseMs} ms`));
        this.release(true);
        return;
      }
      // The session is not idle, and a second statement would only queue. `pg-native` does not expose that.
      if (this.#javaScript === null ? isBusy() : !this.#javaScript.readyForQuery) return;
      pendingSinceMs = performance.now();
      const onResponse = (error: unknown): void => {
        pendingSinceMs = null;
        if (isLeaseLost(error)) this.#onError(error);
      };
      // Any response will do, even that the transaction has failed. SHOW takes no snapshot. A wrapped client may throw instead of rejecting.
      (async () => this.#client.query(`${onPrimary} SHOW role`))().then(() => onResponse(null), onResponse);
    };
    clearInterval(this.#keepAlives);
    // Responses are read first: after a blocked event loop, timers run before I/O. The handler keeps the process alive, or nothing should.
    this.#keepAlives = setInterval(() => setImmediate(renew), leaseMs / keepAlivesPerLease).unref();
  }

  async confirmRefusal(cleanUp: readonly Statement[]): Promise<boolean> {
    if (this.#isReleased) return false;
    const { error } = await this.send([rollback, ...cleanUp], rollbackTimeoutMs);
    this.release(error !== null);
    return error === null;
  }

  async rollback(cleanUp: readonly Statement[] = []): Promise<void> {
    if (this.#isReleased) return;
    const { error = null } =
      this.#isBroken || this.#ahead !== null ? {} : await this.send([rollback, ...cleanUp], rollbackTimeoutMs);
    this.#onCleanupError(error);
    this.release(error !== null);
  }

  release(isBroken: boolean): void {
    if (this.#isReleased) return;
    this.#isReleased = true;
    clearInterval(this.#keepAlives);
    const client = this.#javaScript;
    client?.connection.removeListener('readyForQuery', this.#onReady).removeListener('errorMessage', this.#onRefusal);
    const destroy = isBroken || this.#isBroken || this.#isReadOnly;
    const giveBack = (): void => {
      this.#client.removeListener('error', this.#onError);
      this.#client.release(destroy);
      // `pg` would wait for the server to close its side, and in pipeline mode for every response.
      if (destroy) client?.connection.stream.destroy();
    };
    if (!destroy && this.#status !== null) releasedAtMs.set(this.#client, performance.now());
    const isRunning = this.#running > 0 || client?.readyForQuery === false;
    if (!destroy || client === null || !isRunning || client.connection.stream.destroyed) giveBack();
    else void cancelStatement(client, this.#checkouts.stream).then(giveBack);
  }

  readonly #onError = (cause: unknown): void => {
    this.#isBroken = true;
    this.isLeaseLost ||= isLeaseLost(cause);
    this.outage ??= new StoreUnavailableError(
      `the connection to the database was lost during the transaction${networkCode(cause)}; nothing was committed`,
      { cause },
    );
  };

  /** For a statement that the server rejects only when it closes the connection. Pgpool-II also rejects it in an aborted transaction. */
  readonly #onCleanupError = (error: unknown): void => {
    const state = sqlState(error);
    if (state !== null && state !== transactionAborted) this.#onError(error);
  };

  readonly #onReady = ({ status }: { readonly status: unknown }): void => {
    this.#status = status;
  };

  /** After a failover the pool's address leads to the new primary, while a busy connection would stay with the old one. */
  readonly #onRefusal = (error: unknown): void => {
    this.#isReadOnly ||= sqlState(error) === readOnlyTransaction;
  };
}

function isJavaScriptClient(client: object): client is JavaScriptClient {
  const { connection, getTypeParser } = client as Partial<JavaScriptClient>;
  return connection instanceof EventEmitter && typeof getTypeParser === 'function';
}

/** Whether `pg` sends the query as one unnamed statement with parameters, and applies no option that a query object would lose. */
function endsWithSync(query: unknown, given: unknown): boolean {
  const config = (typeof query === 'string' ? { text: query } : query) as Readonly<Record<string, unknown>>;
  const values = given ?? config.values;
  const isPlain = !config.name && !config.rows && !config.submit && !config.query_timeout;
  return isPlain && typeof config.text === 'string' && Array.isArray(values) && values.length > 0;
}
