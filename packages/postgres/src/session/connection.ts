import type { StoreError } from '../model/errors.ts';
import type { Response, Results, Statement } from '../model/statement.ts';
import type { HandlerSession } from './handler-session.ts';

/** A `pg` pool or a PGlite database. */
export interface SqlDatabase<Client> {
  /** For events and messages. */
  readonly name: string;
  /** Whether a transaction could outlive this process. */
  readonly isRemote: boolean;
  /** `waitMs` is for another transaction of this process to end, where there can be only one. */
  connect(timeoutMs: number, waitMs: number): Promise<Connection<Client>>;
  /**
   * Runs a script as one request and one transaction, and resolves to the rows of each statement. `timeoutMs` applies to getting a
   * connection, and again to the response. Rejects with the driver's error, or the one of `check`; either ends the connection.
   */
  script(sql: string, timeoutMs: number, check?: (results: Results) => void): Promise<Results>;
  /** It has ended or is somebody else's, and only shows what the driver's client looks like. */
  readonly lastConnection?: Connection<Client> | undefined;
  readonly limiter?: PoolSlots;
  /** Runs `work`, and calls `onUse` whenever it asks the pool for a connection. An error from `onUse` fails that request. */
  watchPool?<T>(onUse: () => Error | null, work: () => T): T;
}

/** A slot is the right to hold a connection while a handler runs. */
export interface PoolSlots {
  readonly hasWaiting: boolean;
  take(successor: Successor | null): Promise<void> | undefined;
  /** Removes the first waiter if it is a successor. The caller must `admit` it instead of giving up its own slot. */
  reserveNext(): SlotWaiter | null;
  giveUp(): void;
}

/** A transaction that the request of another's COMMIT may begin. */
export interface Successor {
  statements(): readonly Statement[];
  offer(connection: Connection<unknown>, results: Results): void;
}

export interface SlotWaiter {
  readonly successor: Successor | null;
  admit(): void;
}

/** One checkout, which ends with `release`. */
export interface Connection<Client> {
  /** Set when the connection is known to be dead. */
  readonly outage: StoreError | null;
  /** Whether the database is known to have aborted the transaction for inactivity. */
  readonly isLeaseLost: boolean;
  /** Whether the transaction that was begun on it is known to be over. */
  readonly isOutsideTransaction: boolean;
  /** Whether the request that commits may begin the next transaction, instead of the connection going back to the pool. */
  readonly mayBeKept: boolean;
  /** Takes the result of `pg_backend_pid()`. */
  noteBackend?(processId: unknown): void;
  /** Sends the statements in as few requests as the driver allows. Never rejects. */
  send(statements: readonly Statement[], timeoutMs: number | null): Promise<Response>;
  /** Has the statements precede the next ones in their request, if that is safe, in place of any that wait. Their failure becomes the {@link outage}. */
  sendWithNext(statements: readonly Statement[], onResults: (results: Results) => void): boolean;
  /** Keeps the database from aborting the transaction while this process is alive. */
  keepAlive(leaseMs: number, isBusy: () => boolean): void;
  /** Waits for everything that was sent, and brings the fields up to date. Never rejects. */
  verify(): Promise<void>;
  /** The driver's own kind of client, whose statements all pass through the session. The session's earlier clients move to this connection. */
  clientFor(session: HandlerSession): Client;
  /** As {@link rollback}, after a failed COMMIT. False if the session has ended, so that the error may be a pooler's or a crash's. */
  confirmRefusal?(cleanUp: readonly Statement[]): Promise<boolean>;
  /** Rolls back whatever is open, runs `cleanUp` in the same request if the connection returns to a pool, and releases it. Never rejects. */
  rollback(cleanUp?: readonly Statement[]): Promise<void>;
  /** With `isBroken` the connection ends, and so does a statement that the server is running for it. */
  release(isBroken: boolean): void;
}
