/**
 * Maps the transactions that a handler's code begins to savepoints of the handler's transaction.
 *
 * Savepoints form one stack, but inner transactions may overlap, and a rollback undoes everything since its savepoint, whoever sent it. So each
 * savepoint records whose work it covers:
 *
 * - One that covers no work is *lifted* when another transaction's statement is next: it is released, and set again before its own next
 *   statement. A transaction that has only read can therefore roll back at any time, and its READ ONLY binds nobody else.
 * - A rollback to one that covers another's work fails the attempt.
 * - One that is released below another transaction's savepoint stays on the stack, since Postgres would release both.
 *
 * The savepoints that the code sets itself, as ORMs do for nested transactions, follow the same rules. One that is set outside any inner
 * transaction belongs to the handler's, and covers all that begins after it.
 */
import { misuse, StoreError, transactionEnded } from '../model/errors.ts';
import { isWithin, type Request, type Sender, tick } from './sender.ts';
import { LocalSettings, type Step } from './settings.ts';
import type { IsolationLevel, Modes, ParsedStatement } from './transaction-control.ts';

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

export interface InnerTransaction {
  readonly sender: Sender;
  /** The transaction that it is part of; `null` for the handler's. */
  readonly parent: InnerTransaction | null;
  readonly begunAt: number;
  modes: Modes;
  settings: LocalSettings | null;
  /** On one connection, nested transactions look the same as concurrent ones, so nobody knows whose a ROLLBACK is. */
  isAmbiguous: boolean;
}

/** The transaction that a statement belongs to; `null` for the handler's. */
export type Owner = InnerTransaction | null;

interface Savepoint {
  readonly name: string;
  readonly owner: Owner;
  /** Whether it stands for its owner's BEGIN. Otherwise the code has set it. */
  readonly isBegin: boolean;
  readonly setAt: number;
  isReleased: boolean;
  hasOwnWork: boolean;
  hasOtherWork: boolean;
}

export class InnerTransactions {
  #open: InnerTransaction[] = [];
  /** The savepoints as Postgres has them. */
  readonly #stack: Savepoint[] = [];
  #lifted: Savepoint[] = [];
  /** The transactions whose local settings are in effect, the outermost first. The last may have ended. */
  #applied: InnerTransaction[] = [];
  #lastOwner: Owner = null;
  #started = 0;

  /** Why the handler's work must not commit if the handler ends now. */
  get unfinished(): StoreError | null {
    return this.#open.length === 0 ? null : leftOpen();
  }

  get isUnused(): boolean {
    return this.#started === 0;
  }

  ownerOf(sender: Sender | null): Owner {
    return sender === null ? null : (this.transactionOf(sender) ?? this.ownerOf(sender.parent));
  }

  /** The transaction that the sender's COMMIT would end. */
  transactionOf(sender: Sender): InnerTransaction | undefined {
    return this.#open.findLast((inner) => inner.sender === sender);
  }

  /** The new transaction's savepoint is set by the steps towards it. */
  begin(sender: Sender, modes: Modes): InnerTransaction {
    const earlier = this.transactionOf(sender);
    if (earlier !== undefined) earlier.isAmbiguous = true;
    const parent = this.ownerOf(sender);
    const inner = { sender, parent, begunAt: tick(), modes, settings: null, isAmbiguous: earlier !== undefined };
    this.#open.push(inner);
    this.#lifted.push(newSavepoint(`sendonce_inner_${++this.#started}`, inner, true));
    return inner;
  }

  /** The step for SET TRANSACTION, if it needs one. */
  setModes(owner: Owner, { isolationLevel, readOnly }: Modes): Step | null {
    if (owner !== null) {
      const { modes } = owner;
      owner.modes = { isolationLevel: isolationLevel ?? modes.isolationLevel, readOnly: readOnly || modes.readOnly };
    }
    // Only the end of a savepoint makes a transaction writable again.
    return readOnly ? { sql: owner === null ? `SAVEPOINT ${readOnlySavepoint}; ${setReadOnly}` : setReadOnly } : null;
  }

  /** The next step that gives the connection the owner's savepoints and settings, or `null` once it has them. */
  stepTowards(owner: Owner): Step | null {
    if (this.#open.length + this.#applied.length > 0) {
      const step = this.#leaveSettings(owner) ?? this.#moveSavepoints(owner) ?? this.#enterSettings(owner);
      if (step !== null) return step;
    }
    this.#lastOwner = owner;
    return null;
  }

  /** Whether the owner's statement would run under another transaction's setting that cannot be taken back. */
  inheritsUnknownSetting(owner: Owner): boolean {
    return this.#applied.some((inner) => inner.settings!.hasUnknown && !isWithin(owner, inner));
  }

  #leaveSettings(owner: Owner): Step | null {
    const inner = this.#applied.at(-1);
    if (inner === undefined || isWithin(owner, inner)) return null;
    return andThen(inner.settings!.exchange(), () => this.#applied.pop());
  }

  #enterSettings(owner: Owner): Step | null {
    const inner = this.#firstUnapplied(owner);
    return inner && andThen(inner.settings!.exchange(), () => this.#applied.push(inner));
  }

  #firstUnapplied(owner: Owner): Owner {
    if (owner === null) return null;
    return this.#firstUnapplied(owner.parent) ?? (owner.settings && !this.#applied.includes(owner) ? owner : null);
  }

  #moveSavepoints(owner: Owner): Step | null {
    const stays = (each: Savepoint): boolean => !each.isReleased && (each.hasOwnWork || isWithin(owner, each.owner));
    const lifting = this.#stack.slice(this.#stack.findLastIndex(stays) + 1).reverse();
    // A transaction's settings come after its BEGIN, and before the savepoints that it has set since.
    const unapplied = this.#firstUnapplied(owner);
    const setting = this.#lifted
      .filter((each) => isWithin(owner, each.owner))
      .filter((each) => unapplied === null || each.setAt < unapplied.begunAt || isBeginOf(each, unapplied))
      .sort((one, other) => one.setAt - other.setAt);
    if (lifting.length + setting.length === 0) return null;
    const statements = [
      ...lifting.map(({ name }) => `RELEASE SAVEPOINT ${quoted(name)}`),
      ...setting.map(({ name, isBegin, owner: inner }) =>
        [`SAVEPOINT ${quoted(name)}`, ...(isBegin && inner!.modes.readOnly ? [setReadOnly] : [])].join('; '),
      ),
    ];
    const done = (): void => {
      this.#stack.splice(this.#stack.length - lifting.length, lifting.length, ...setting);
      this.#lifted = [...this.#lifted, ...lifting].filter((each) => !each.isReleased && !setting.includes(each));
      for (const savepoint of setting) savepoint.hasOtherWork = false;
    };
    return { sql: statements.join('; '), done };
  }

  /** Records a statement that is about to run. Returns the step that must precede it, if any. */
  record(owner: Owner, request: Request): Step | null {
    if (request.isAmbiguous && owner?.sender === request.sender) owner.isAmbiguous = true;
    if (this.#stack.length === 0) return null;
    const { isWork, settings } = request.footprint;
    const local = settings.filter(({ isLocal }) => isLocal);
    const isReadOnly = request.statements !== null && owner?.modes.readOnly === true;
    if (isWork && !isReadOnly) this.noteWork(owner);
    if (local.length === 0) return null;
    for (const savepoint of this.#stack) {
      // Setting a lifted savepoint again restores the settings only as of its transaction's BEGIN.
      if (savepoint.owner === owner) savepoint.hasOwnWork ||= !savepoint.isBegin;
      else savepoint.hasOtherWork ||= isWithin(savepoint.owner, owner);
    }
    if (owner === null) return null;
    if (owner.settings === null) this.#applied.push(owner);
    owner.settings ??= new LocalSettings();
    return owner.settings.beforeSetting(local);
  }

  /** Whether one of the owner's savepoints cannot be lifted. */
  hasWork(owner: Owner): boolean {
    return this.#stack.some((savepoint) => savepoint.owner === owner && savepoint.hasOwnWork);
  }

  /** A statement that has failed counts as work too, since only a rollback makes the transaction usable again. */
  noteWork(owner: Owner): void {
    for (const savepoint of this.#stack) {
      if (covers(savepoint, owner)) savepoint.hasOwnWork = true;
      else savepoint.hasOtherWork = true;
    }
  }

  /**
   * Decides on the code's own SAVEPOINT, RELEASE or ROLLBACK TO. The statement is sent only if `isSent`, and `done` is called once it has succeeded.
   * @throws {StoreError} if a rollback would undo other work.
   */
  savepointStep(owner: Owner, { action, name }: NonNullable<ParsedStatement['savepoint']>): SavepointStep {
    const stack = this.#stack;
    if (action === 'savepoint')
      return { isSent: true, done: () => name !== null && stack.push(newSavepoint(name, owner, false)) };
    const index = stack.findLastIndex((each) => each.name === name && each.owner === owner && !each.isReleased);
    const savepoint = stack[index];
    if (savepoint === undefined) {
      // Postgres rejects the name, or finds a savepoint that may be anywhere on the stack.
      const isShared = stack.some((each) => each.hasOtherWork || (each.name === name && !each.isReleased));
      if (action === 'rollback to' && isShared) throw rolledBackShared();
      return { isSent: true, done: () => {} };
    }
    const above = stack.slice(index + 1);
    const isReachable = above.every((each) => each.name !== name && (each.isReleased || each.owner === owner));
    if (action === 'release') {
      const own = [savepoint, ...above.filter((each) => each.owner === owner)];
      return { isSent: isReachable, done: () => (isReachable ? stack.splice(index) : own.forEach(markReleased)) };
    }
    if (!isReachable || savepoint.hasOtherWork) throw rolledBackShared();
    return {
      isSent: true,
      done: () => stack.splice(index, Number.POSITIVE_INFINITY, { ...savepoint, hasOwnWork: false }),
    };
  }

  /** Whether a rollback of this transaction must first take back the savepoints and settings of another. */
  isInterrupted(inner: InnerTransaction): boolean {
    return !isWithin(this.#lastOwner, inner) && this.#stack.some((each) => isBeginOf(each, inner));
  }

  /**
   * The step for a COMMIT or ROLLBACK. Its `sql` is empty if nothing needs to be sent.
   * @throws {StoreError} if the handler's work must not commit any more.
   */
  end(inner: InnerTransaction, kind: 'commit' | 'rollback'): Step {
    const isOwn = (owner: Owner): boolean => isWithin(owner, inner);
    const index = this.#stack.findLastIndex((each) => isBeginOf(each, inner));
    const own = index < 0 ? [] : this.#stack.slice(index);
    const isOnTop = own.length > 0 && own.every((each) => each.isReleased || isOwn(each.owner));
    if (kind === 'commit' && this.#open.some((each) => each !== inner && isOwn(each))) throw leftOpen();
    if (kind === 'rollback' && (inner.isAmbiguous || (index >= 0 && (!isOnTop || own[0]!.hasOtherWork))))
      throw rolledBackShared();
    const name = own[0]?.name;
    const release = isOnTop ? `RELEASE SAVEPOINT ${name}` : '';
    const done = (): void => {
      this.#open = this.#open.filter((each) => !isOwn(each));
      this.#lifted = this.#lifted.filter(({ owner }) => !isOwn(owner));
      if (isOnTop) this.#stack.length = index;
      else own.filter(({ owner }) => isOwn(owner)).forEach(markReleased);
      if (kind === 'rollback') this.#applied = this.#applied.filter((each) => !isOwn(each));
    };
    return { sql: kind === 'rollback' && isOnTop ? `ROLLBACK TO SAVEPOINT ${name}; ${release}` : release, done };
  }
}

interface SavepointStep {
  readonly isSent: boolean;
  done(): unknown;
}

function newSavepoint(name: string, owner: Owner, isBegin: boolean): Savepoint {
  return { name, owner, isBegin, setAt: tick(), isReleased: false, hasOwnWork: false, hasOtherWork: false };
}

function markReleased(savepoint: Savepoint): void {
  savepoint.isReleased = true;
}

function isBeginOf({ isBegin, owner }: Savepoint, inner: InnerTransaction): boolean {
  return isBegin && owner === inner;
}

/** Whether a rollback to the savepoint is meant to undo the owner's work: it is the savepoint's owner, or was begun in it since. */
function covers(savepoint: Savepoint, owner: Owner): boolean {
  if (owner === savepoint.owner) return true;
  return owner !== null && owner.begunAt > savepoint.setAt && covers(savepoint, owner.parent);
}

/** Adds to what a step does when it has succeeded. Without a step there is nothing to send. */
function andThen(step: Step | null, next: () => unknown): Step {
  const done: Step['done'] = (rows) => {
    step?.done?.(rows);
    next();
  };
  return { sql: '', ...step, done };
}

function quoted(name: string): string {
  return name.startsWith('sendonce_inner_') && /^\w+$/.test(name) ? name : `"${name.replaceAll('"', '""')}"`;
}

function leftOpen(): StoreError {
  return misuse(
    'your code returned while a transaction that it started was open',
    'Await it, and end it with COMMIT or ROLLBACK',
  );
}

export function rolledBackAll(): StoreError {
  return transactionEnded(
    'your code sent ROLLBACK without BEGIN, which undoes the whole transaction; nothing was committed. Throw an error instead, or send BEGIN first to undo only a part',
  );
}

function rolledBackShared(): StoreError {
  return misuse(
    'your code rolled back a transaction or savepoint while other work, such as a write or a publish, had run beside it and would be undone with it',
    'Do that work in the transaction, with { transaction } for a publish, or await it before or after the transaction',
  );
}

export function unsupported(what: string): StoreError {
  const advice =
    what === 'LISTEN'
      ? 'Its connection returns to the pool afterwards, so open the listener in outside()'
      : 'Remove it';
  return misuse(`${what} cannot run inside this transaction`, advice);
}
