import type { StoreError } from '../model/errors.ts';
import type { Row, Statement, Value } from '../model/statement.ts';
import type { PendingWrites } from './pending-writes.ts';
import type { CallbackMark } from './sender.ts';
import type { IsolationLevel, ParsedStatement } from './transaction-control.ts';

/** What a statement may do besides setting a role for the transaction, which any function can do unseen. */
export interface SettingChanges {
  readonly mayOutlast: boolean;
  readonly mayChangeUser: boolean;
}

/** What a handler's session needs of its transaction. */
export interface SessionHost {
  /** The same for all transactions on one pool. */
  readonly database: object;
  readonly writes: PendingWrites;
  readonly holdsPoolSlot: boolean;
  /** Why nothing more may be sent: the connection is dead, or the transaction is over. */
  readonly fault: StoreError | null;
  /** Whether the transaction runs above READ COMMITTED. It is known once a statement has run. */
  readonly keepsSnapshot: boolean;
  /** Set by the session. The transaction then releases the connection's advisory locks when it ends. */
  mayHoldSessionLocks: boolean;
  /** The innermost mark in the caller's async context. */
  readonly callerMark: CallbackMark | null;
  isolationLevel(): Promise<IsolationLevel>;
  /** What a statement must wait for if the transaction was suspended. Never rejects. */
  resume(): Promise<unknown> | undefined;
  /** Whether the caller is the function of an external call, which this transaction's statements wait for. */
  readonly isCallerInCall: boolean;
  /** What a request of the handler must wait for, until the transaction has its snapshot. */
  before(statements: readonly ParsedStatement[]): Promise<void> | undefined;
  /** Called before each statement of the handler. */
  noteStatement(changes: SettingChanges): void;
  /** Runs statements on the handler's behalf, so without a timeout. Resolves to the rows of the last one. */
  exec(sql: string, values?: readonly Value[]): Promise<readonly Row[]>;
  /** Runs a statement of ours. */
  query(statement: Statement): Promise<readonly Row[]>;
  /** Waits for everything that was sent, and brings {@link fault} up to date. Never rejects. */
  verify(): Promise<void>;
  /** Gives up a connection that is blocked by the handler. `cause` becomes the {@link fault}. */
  abandon(cause: StoreError): void;
}
