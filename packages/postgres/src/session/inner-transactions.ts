import { misuse, StoreError, transactionEnded } from '../model/errors.ts';
import type { Control, IsolationLevel, Modes } from './transaction-control.ts';

/** Who sends a statement: the handler's client, or one connection of a `transactionPool`. */
export type Sender = object;

/** What replaces a transaction control statement. */
export interface Translation {
  /** The command tag that the original would have had. */
  readonly command: string;
  /** `null`: nothing needs to be sent. */
  readonly sql: string | null;
  /** To be called once `sql` has succeeded. */
  readonly done?: () => void;
  /** Why the handler's work must not commit any more. The statement itself succeeds, so that it hides no error of the handler. */
  readonly failure?: StoreError;
}

/** A savepoint cannot raise the isolation level, so the whole transaction must start again at that level. */
export class IsolationLevelRequired extends StoreError {
  readonly level: IsolationLevel;

  constructor(level: IsolationLevel) {
    super(
      `your code asked for isolation level ${level}, so it runs again in a new transaction at that level; set the store's isolationLevel to '${level}' to avoid the second run`,
      { code: 'ISOLATION_LEVEL', retriable: true },
    );
    this.level = level;
  }
}

export const readOnlySavepoint = 'sendonce_read_only';
/** It lasts until the savepoint is released. */
const setReadOnly = 'SET TRANSACTION READ ONLY';

interface Inner {
  readonly savepoint: string;
  readonly sender: Sender;
  readonly modes: Modes;
  /** Whether its savepoint may also cover work that is not its own, which a rollback would silently undo. */
  shared: boolean;
}

/** Decides how the transactions that one handler call starts map to savepoints. */
export class InnerTransactions {
  readonly #open: Inner[] = [];
  #started = 0;
  /** Whether an inner transaction ended and nothing was sent since. */
  #justEnded = false;

  /** Why the handler's work must not commit if the handler ends now. */
  get unfinished(): StoreError | null {
    if (this.#open.length === 0) return null;
    return misuse(
      'your code returned while a transaction that it started was open',
      'Await it, and end it with COMMIT or ROLLBACK',
    );
  }

  /** Records a statement. `null` for one whose sender is uncertain. */
  noteStatement(sender: Sender | null): void {
    this.#justEnded = false;
    for (const inner of this.#open) inner.shared ||= inner.sender !== sender;
  }

  /** Throws for what a savepoint cannot do. */
  translate(sender: Sender, control: Control): Translation {
    switch (control.kind) {
      case 'unsupported':
        throw unsupported(control.name);
      case 'set':
        // Only the end of a savepoint makes a transaction writable again.
        return {
          command: 'SET',
          sql: control.modes.readOnly
            ? joined(this.#open.length === 0 ? `SAVEPOINT ${readOnlySavepoint}` : null, setReadOnly)
            : null,
        };
      case 'begin':
        return this.#begin(sender, control.modes);
      default:
        return this.#end(sender, control.kind, control.chain);
    }
  }

  #begin(sender: Sender, modes: Modes): Translation {
    const savepoint = `sendonce_inner_${++this.#started}`;
    const done = (): void => {
      // On one client, nested transactions look the same as concurrent ones, so nobody knows whose a ROLLBACK is.
      const shared = this.#open.some((inner) => inner.sender === sender);
      this.noteStatement(null);
      this.#open.push({ savepoint, sender, modes, shared });
    };
    return { command: 'BEGIN', sql: joined(`SAVEPOINT ${savepoint}`, modes.readOnly ? setReadOnly : null), done };
  }

  #end(sender: Sender, kind: 'commit' | 'rollback', chain: boolean): Translation {
    const command = kind.toUpperCase();
    const inner = this.#open.findLast((open) => open.sender === sender);
    if (inner === undefined) {
      // The store commits when the handler has succeeded. A ROLLBACK in a `finally` after a COMMIT has nothing to undo.
      if (kind === 'commit' || this.#justEnded) return { command, sql: null };
      return { command, sql: null, failure: rolledBackAll() };
    }
    if (kind === 'rollback' && inner.shared) return { command, sql: null, failure: rolledBackShared() };
    const next = chain ? this.#begin(sender, inner.modes) : null;
    const sql = joined(
      kind === 'rollback' ? `ROLLBACK TO SAVEPOINT ${inner.savepoint}` : null,
      // Releasing a savepoint also releases the later ones, which concurrent transactions still need.
      inner === this.#open.at(-1) ? `RELEASE SAVEPOINT ${inner.savepoint}` : null,
      next?.sql ?? null,
    );
    const done = (): void => {
      this.#open.splice(this.#open.indexOf(inner), 1);
      this.#justEnded = true;
      next?.done?.();
    };
    return { command, sql, done };
  }
}

function joined(...statements: readonly (string | null)[]): string | null {
  return statements.filter((statement) => statement !== null).join('; ') || null;
}

function rolledBackAll(): StoreError {
  return transactionEnded(
    'your code sent ROLLBACK without BEGIN, which undoes the whole transaction; nothing was committed. Throw an error instead, or send BEGIN first to undo only a part',
  );
}

function rolledBackShared(): StoreError {
  return misuse(
    'your code rolled back a transaction that overlapped with other work on the same connection, which would be undone with it',
    'Run transactions one after the other, and nest them with SAVEPOINT or the ORM’s nested transactions',
  );
}

export function unsupported(what: string): StoreError {
  return misuse(`${what} cannot run inside this transaction`, 'Remove it');
}
