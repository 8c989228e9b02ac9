import type { DedupError } from '../model/errors.ts';

export type Row = Readonly<Record<string, unknown>>;

/** Begins transactions on what the caller gave us. */
export interface Database<Client> {
  /** For events and messages. */
  readonly name: string;
  /** Warnings about its configuration. */
  readonly warnings: readonly string[];
  begin(options: BeginOptions): Promise<Begun<Client>>;
  /** Runs `work`, which holds a connection while a handler runs, once it may take one. */
  withPoolSlot<T>(work: () => Promise<T>): Promise<T>;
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
  /**
   * A remote database aborts the transaction, releasing its claims, after this long without
   * activity from this process.
   */
  readonly leaseMs: number;
}

export interface Begun<Client> {
  readonly open: OpenTransaction<Client>;
  /** Rows of the preamble's statements, in order. */
  readonly preamble: readonly (readonly Row[])[];
}

/** What a handler's session needs of its transaction. */
export interface TransactionConnection {
  /** Why nothing more may be sent: the connection is dead, or the transaction is over. */
  readonly fault: DedupError | null;
  /** Runs statements on the handler's behalf, so without a timeout. Resolves to the rows of the last one. */
  exec(sql: string): Promise<readonly Row[]>;
  /** Waits for everything that was sent, and brings {@link fault} up to date. Never rejects. */
  verify(): Promise<void>;
  /** Gives up a connection that is blocked by the handler. `cause` becomes the {@link fault}. */
  abandon(cause: DedupError): void;
}

export interface Loan<Client> {
  readonly client: Client;
  readonly session: Session;
}

/** What the store needs of a handler's session. */
export interface Session {
  /** Why the handler's work must not commit, or `null`. Final once {@link close} has resolved. */
  readonly failure: unknown;
  /** What calls for a new transaction if this one fails, or `null`. The session sees it first, so it does not matter how an ORM wraps it. */
  readonly retryCause: unknown;
  /** Refuses further statements, and waits for those that the handler did not await. Never rejects. */
  close(timeoutMs: number): Promise<void>;
}

/** Ends by exactly one `commit` or `rollback`. */
export interface OpenTransaction<Client> extends TransactionConnection {
  /** Starts one handler call's use of the transaction. */
  lend(): Loan<Client>;
  /** Set when the connection is known to be dead. */
  readonly outage: DedupError | null;
  /** Whether the database is known to have aborted the transaction for inactivity. */
  readonly isLeaseLost: boolean;
  query(sql: string, parameters: readonly unknown[], timeoutMs: number): Promise<readonly Row[]>;
  /**
   * `ended`: a failed statement or the handler had already ended the transaction; nothing was
   * committed.
   */
  commit(timeoutMs: number): Promise<'committed' | 'ended'>;
  /** Never rejects: a connection that can't roll back is closed, which rolls back too. */
  rollback(): Promise<void>;
}

/**
 * For the store's own transactions, which never wait for application code and may hold contended
 * locks.
 */
export const ownLeaseMs = 5_000;

export type IsolationLevel = 'read committed' | 'repeatable read' | 'serializable';
/** The weakest first. */
export const isolationLevels: readonly IsolationLevel[] = ['read committed', 'repeatable read', 'serializable'];
