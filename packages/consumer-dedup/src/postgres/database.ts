import type { DedupError } from '../model/errors.ts';
import { HandlerSession, type TransactionConnection } from './handler-session.ts';
import type { IsolationLevel } from './transaction-control.ts';

export type Row = Readonly<Record<string, unknown>>;

/** Hides the differences between `pg` and PGlite. */
export interface Database<Client> {
  /** For events and messages. */
  readonly name: string;
  /** Warnings about its configuration. */
  readonly warnings: readonly string[];
  begin(options: BeginOptions): Promise<OpenTransaction<Client>>;
  /** Runs `work`, which holds a connection while a handler runs, once it may take one. */
  withPoolSlot?<T>(work: () => Promise<T>): Promise<T>;
}

export interface BeginOptions {
  readonly isolationLevel: IsolationLevel;
  /** Statements to run at once with the BEGIN; no parameters. */
  readonly preamble: string;
  /** For a transaction that a handler will use: see `commit-guard.ts`. */
  readonly guarded?: boolean;
  /** For getting a connection, and for the response. */
  readonly timeoutMs: number;
  /** For the response, if the preamble may wait for locks. */
  readonly responseTimeoutMs?: number;
  /** For another transaction of the same process to end, where there can be only one. */
  readonly waitMs: number;
  /** A remote database aborts the transaction, releasing its claims, after this long without activity from this process. */
  readonly leaseMs: number;
}

/** What saves a round trip if it is sent with a COMMIT. */
export interface WithCommit {
  /** The transaction's last statement. If the database refuses it, `commit` rejects with {@link LastStatementFailed}. */
  readonly last: string | null;
  /**
   * A guarded transaction that `begin` will probably be asked for at once. It may be begun in advance with `preamble`, which does the same
   * as that of `options` but waits only briefly for locks: the response to COMMIT waits with it.
   */
  readonly next: { readonly options: BeginOptions; readonly preamble: string } | null;
}

export class LastStatementFailed extends Error {}

/** Ends by exactly one `commit` or `rollback`. */
export abstract class OpenTransaction<Client> implements TransactionConnection {
  /** The rows of the preamble's last statement. */
  preambleRows: readonly Row[] = [];
  /** Set when the connection is known to be dead. */
  outage: DedupError | null = null;
  /** Whether the database is known to have aborted the transaction for inactivity. */
  isLeaseLost = false;
  /** Whether `commit` takes {@link WithCommit}. */
  abstract readonly combinesRequests: boolean;
  protected readonly options: BeginOptions;
  /** Set when a handler has ended or blocked the transaction. */
  protected ended: DedupError | null = null;
  protected session: HandlerSession | null = null;

  constructor(options: BeginOptions) {
    this.options = options;
  }

  get fault(): DedupError | null {
    return this.outage ?? this.ended;
  }

  async start(): Promise<this> {
    try {
      this.preambleRows = await this.sendBegin();
      return this;
    } catch (error) {
      await this.rollback();
      throw error;
    }
  }

  /** Starts one handler call's use of the transaction. */
  lend(): Loan<Client> {
    this.session = new HandlerSession(this, this.options.isolationLevel);
    return { session: this.session, client: this.clientOf(this.session) };
  }

  abandon(cause: DedupError): void {
    this.ended ??= cause;
  }

  abstract exec(sql: string): Promise<readonly Row[]>;
  abstract verify(): Promise<void>;
  abstract query(sql: string, parameters: readonly unknown[], timeoutMs: number): Promise<readonly Row[]>;
  /** `ended`: a failed statement or the handler had already ended the transaction; nothing was committed. */
  abstract commit(timeoutMs: number, more?: WithCommit): Promise<'committed' | 'ended'>;
  /** Never rejects: a connection that can't roll back is closed, which rolls back too. */
  abstract rollback(): Promise<void>;
  protected abstract sendBegin(): Promise<readonly Row[]>;
  protected abstract clientOf(session: HandlerSession): Client;
}

export interface Loan<Client> {
  readonly client: Client;
  readonly session: HandlerSession;
}

/**
 * How the store reads the results of its own statements, by type OID. Applications change the parsers of their driver (JSON as text,
 * numbers as strings or decimals), and that must affect only their own queries.
 */
export const resultParsers: Readonly<Record<number, (text: string) => unknown>> = {
  /* bool */ 16: (text) => text === 't',
  /* int4 */ 23: Number,
  /* text */ 25: String,
  /* json */ 114: (text) => JSON.parse(text),
  /* float8 */ 701: Number,
};
