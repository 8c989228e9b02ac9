import { EventEmitter } from 'node:events';
import { type DedupError, networkCode, StoreUnavailableError } from '../model/errors.ts';
import { renewalsPerLease } from '../run/lease-keeper.ts';
import { withTimeout } from '../run/timeout.ts';
import { ArrayParameter } from './array-parameter.ts';
import { closeGuard, declareGuard, endedByHandler, isGuardRefusal } from './commit-guard.ts';
import {
  type BeginOptions,
  LastStatementFailed,
  OpenTransaction,
  type Row,
  resultParsers,
  type WithCommit,
} from './database.ts';
import type { HandlerSession } from './handler-session.ts';
import { pgHandlerClient } from './pg-handler-client.ts';
import { isLeaseLost, isRefusal, sqlState } from './sql-state.ts';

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

/** Takes a transaction that was begun in advance. */
export interface Handover<Client extends PostgresClient> {
  /** False if the connection must go back to the pool between transactions. */
  readonly mayKeepConnection: boolean;
  offer(script: string, open: PgTransaction<Client>): void;
}

/** Consecutive transactions keep a connection for this long. PgBouncer's other clients, which cannot be seen, may be waiting for it. */
const maxHoldMs = 50;

export function beginScript(
  { isolationLevel, leaseMs, guarded, preamble }: BeginOptions,
  instead: string = preamble,
): string {
  // A claim acts as a lock, and a host that disappears closes no connection, so only the database can release it.
  const begin = `BEGIN ISOLATION LEVEL ${isolationLevel}; SET LOCAL idle_in_transaction_session_timeout = ${leaseMs}; ${instead}`;
  return guarded ? `${begin}\n; ${declareGuard}` : begin;
}

/** A transaction on a pooled connection. If its commit begins the next one, it stands for that from then on. */
export class PgTransaction<Client extends PostgresClient> extends OpenTransaction<Client> {
  readonly combinesRequests: boolean;
  readonly #own: Client;
  readonly #javaScript: JavaScriptClient | null;
  readonly #handover: Handover<Client>;
  readonly #holdUntilMs = performance.now() + maxHoldMs;
  /** How far the request with the COMMIT got. `pg` reports only its error. */
  #commitStage: 'sent' | 'guard closed' | 'committed' = 'sent';
  #isOutsideTransaction = false;
  #broken = false;
  #released = false;
  #renewals: NodeJS.Timeout | undefined;

  constructor(client: Client, options: BeginOptions, handover: Handover<Client>) {
    super(options);
    this.#own = client;
    this.#javaScript = isJavaScriptClient(client) ? client : null;
    this.combinesRequests = this.#javaScript !== null;
    this.#handover = handover;
    // The pool listens for errors on idle clients only. Without this, a connection error would
    // crash the process.
    client.on('error', this.#onError);
  }

  override get fault(): DedupError | null {
    if (this.#isOutsideTransaction || this.#released) this.ended ??= endedByHandler();
    return super.fault;
  }

  protected async sendBegin(): Promise<readonly Row[]> {
    const { guarded, timeoutMs, responseTimeoutMs = timeoutMs, leaseMs } = this.options;
    const results = resultsOf(await this.#send(beginScript(this.options), undefined, responseTimeoutMs));
    if (guarded) this.#javaScript?.connection.on('readyForQuery', this.#onReady).on('commandComplete', this.#onCommand);
    this.#keepAlive(leaseMs);
    return results.at(guarded ? -2 : -1)?.rows ?? [];
  }

  protected clientOf(session: HandlerSession): Client {
    return pgHandlerClient(this.#own, session);
  }

  async exec(sql: string): Promise<readonly Row[]> {
    return resultsOf(await this.#request(sql, undefined)).at(-1)!.rows;
  }

  override abandon(cause: DedupError): void {
    super.abandon(cause);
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
  #keepAlive(leaseMs: number): void {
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
    return 'readyForQuery' in this.#own ? !this.#own.readyForQuery : this.session?.busy === true;
  }

  async query(sql: string, parameters: readonly unknown[], timeoutMs: number): Promise<readonly Row[]> {
    if (this.fault !== null) throw this.fault;
    const result = await this.#send(sql, this.#sendable(parameters), timeoutMs);
    return (result as QueryResult).rows;
  }

  async commit(timeoutMs: number, more?: WithCommit): Promise<'committed' | 'ended'> {
    const next =
      more?.next && this.#handover.mayKeepConnection && performance.now() < this.#holdUntilMs ? more.next : null;
    let sql = this.options.guarded ? `${closeGuard}; COMMIT` : 'COMMIT';
    if (more?.last) sql = `${more.last}; ${sql}`;
    if (next !== null) sql = `${sql}; ${beginScript(next.options, next.preamble)}`;
    this.#commitStage = 'sent';
    let results: readonly QueryResult[];
    try {
      results = resultsOf(await this.#send(sql, undefined, timeoutMs));
    } catch (error) {
      return this.#afterFailedCommit(error, Boolean(more?.last));
    }
    if (next === null) {
      this.#release(false);
      return results.at(-1)!.command === 'COMMIT' ? 'committed' : 'ended';
    }
    // The guard was closed, so the COMMIT was not a ROLLBACK.
    this.preambleRows = results.at(-2)!.rows;
    this.#handover.offer(beginScript(next.options), this);
    return 'committed';
  }

  async #afterFailedCommit(error: unknown, hasLast: boolean): Promise<'committed' | 'ended'> {
    const stage = this.#commitStage;
    const isLastRefused = hasLast && stage === 'sent' && isRefusal(error);
    if (stage !== 'committed' && !isGuardRefusal(error) && !isLastRefused) {
      // Either the transaction or the connection is over.
      this.#release(true);
      throw error;
    }
    await this.rollback();
    // Only the next transaction has failed. Its message will find out why.
    if (stage === 'committed') return 'committed';
    if (isGuardRefusal(error)) return 'ended';
    throw new LastStatementFailed('the statement before COMMIT failed', { cause: error });
  }

  async rollback(): Promise<void> {
    if (this.#released) return;
    let failed = this.#broken;
    if (!failed) {
      await this.#send('ROLLBACK', undefined, rollbackTimeoutMs).catch((error: unknown) => {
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

  async #send(text: string, values: unknown[] | undefined, timeoutMs: number): Promise<unknown> {
    try {
      return await withTimeout(this.#request(text, values), timeoutMs, 'a statement');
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
    this.isLeaseLost ||= isLeaseLost(cause);
    this.outage ??= new StoreUnavailableError(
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
    if (status === 'I') this.#isOutsideTransaction = true;
  };

  readonly #onCommand = ({ text }: { readonly text: string }): void => {
    if (text === 'CLOSE CURSOR') this.#commitStage = 'guard closed';
    else if (text === 'COMMIT') this.#commitStage = 'committed';
  };

  #release(destroy: boolean): void {
    if (this.#released) return;
    this.#released = true;
    clearInterval(this.#renewals);
    this.#own.removeListener('error', this.#onError);
    this.#javaScript?.connection
      .removeListener('readyForQuery', this.#onReady)
      .removeListener('commandComplete', this.#onCommand);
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

/** A connection that can't even roll back in this time is closed instead. */
const rollbackTimeoutMs = 5_000;
