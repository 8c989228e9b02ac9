import type { Row } from '../model/statement.ts';
import { type Footprint, footprintOf, unknownWork } from './footprint.ts';
import type { ParsedStatement } from './transaction-control.ts';

/**
 * Checks that a pool which was passed to `joined` leads to the same database as the handler's connection, on which its statements really
 * run. Returns `undefined` if no check is needed.
 */
export type DestinationCheck = (host: {
  readonly database: object;
  exec(sql: string): Promise<readonly Row[]>;
}) => Promise<void> | undefined;

/**
 * A sender is what the application believes to be one connection: the handler's client, or a connection from a joined pool. In fact all
 * senders of a handler share its session, and so one real connection.
 */
export class Sender {
  /**
   * If this sender was created inside a nested `sendonce.transaction`, the sender that began that transaction; otherwise `null`. This
   * sender's statements then belong to that transaction.
   */
  readonly parent: Sender | null;
  /** The check to run before this sender's queries if it is a connection of a joined pool or ORM; otherwise `null`. */
  checkDestination: DestinationCheck | null = null;
  /**
   * `null` unless this sender has begun a nested `sendonce.transaction` whose function has ended. From then on, statements that belong to
   * that transaction are refused, and this is called with the error of each.
   */
  onLateUse: ((error: Error) => void) | null = null;
  /** How many of this sender's requests contain a BEGIN and have not ended yet. */
  queuedBegins = 0;
  /** How many requests with a ROLLBACK or ROLLBACK TO this sender has made. */
  rollbacks = 0;
  /** Whether this sender's last statement ended a transaction. */
  hasJustEnded = false;

  constructor(parent: Sender | null = null) {
    this.parent = parent;
  }
}

/** Whether `item` is `outer` or one of its descendants. `null` stands for the root, so every item is within `null`. */
export function isWithin<Item extends { readonly parent: Item | null }>(
  item: Item | null,
  outer: Item | null,
): boolean {
  while (item !== null && item !== outer) item = item.parent;
  return item === outer;
}

/**
 * Marks the async context in which an inner transaction's callback runs, for the APIs whose callback we can wrap, such as Prisma's
 * `$transaction`. A request that carries the mark was made inside the callback, so the transaction may be awaiting it. A request without
 * the mark comes from code that runs in parallel. turns.ts decides by this how long a request waits.
 */
export interface CallbackMark {
  readonly id: number;
  readonly parent: CallbackMark | null;
  /** Whether a request has been made with this mark. Only the first such request can be the BEGIN of the mark's transaction. */
  isUsed: boolean;
}

let clock = 0;

/** Returns the next value of a logical clock, which tells which of two events in a session came first. */
export function tick(): number {
  return ++clock;
}

/** One request of the application, with what was known at the moment it was made. It may run much later. */
export class Request {
  readonly sender: Sender;
  readonly mark: CallbackMark | null;
  /** The statements in the request's text, or `null` if the request runs statements of ours, as for a `publish`. */
  readonly statements: readonly ParsedStatement[] | null;
  readonly values: unknown;
  readonly madeAt: number;
  /** Whether this is the first request with its callback mark. If it is a BEGIN, the mark belongs to the transaction that it begins. */
  readonly opensMark: boolean;
  /**
   * Whether the request was made while a BEGIN of the same sender was still pending. The request may then come from concurrent code, and
   * not belong to that transaction.
   */
  readonly isAmbiguous: boolean;
  #footprint: Footprint | undefined;

  /** If this request is one statement of a longer script, `whole` is the request for that script. */
  constructor(
    sender: Sender,
    mark: CallbackMark | null,
    statements: readonly ParsedStatement[] | null,
    values?: unknown,
    whole?: Request,
  ) {
    this.sender = sender;
    this.mark = mark;
    this.statements = statements;
    this.values = values;
    this.madeAt = whole?.madeAt ?? tick();
    this.opensMark = whole?.opensMark ?? mark?.isUsed === false;
    this.isAmbiguous = whole?.isAmbiguous ?? sender.queuedBegins > 0;
    if (mark !== null) mark.isUsed = true;
  }

  /** Returns a request with the same origin and time, but with these statements. */
  with(statements: readonly ParsedStatement[]): Request {
    return statements === this.statements ? this : new Request(this.sender, this.mark, statements, this.values, this);
  }

  /**
   * What the request may read, write, lock and set. It is computed on first use, since most handlers have no inner transaction and never
   * need it.
   */
  get footprint(): Footprint {
    if (this.statements === null || this.statements.length === 0) return unknownWork;
    this.#footprint ??= footprintOf(
      this.statements.flatMap(({ sql, control }) => (control === null ? sql : [])),
      this.values,
    );
    return this.#footprint;
  }
}
