import type { Row } from '../model/statement.ts';
import { type Footprint, footprintOf, unknownWork } from './footprint.ts';
import type { ParsedStatement } from './transaction-control.ts';

/** Compares a joined pool with the connection that the session uses. `undefined` if there is nothing to compare. */
export type DestinationCheck = (host: {
  readonly database: object;
  exec(sql: string): Promise<readonly Row[]>;
}) => Promise<void> | undefined;

/** What the application takes for one connection: the handler's client, or a connection of a joined pool. All share the handler's session. */
export class Sender {
  /** The sender that began the nested `sendonce.transaction` in which this one was opened. Its statements belong to that transaction. */
  readonly parent: Sender | null;
  /** Set for a connection of a joined object. */
  checkDestination: DestinationCheck | null = null;
  /** Set when the function of the nested `sendonce.transaction` that this sender began has ended. It is called for each refused statement. */
  onLateUse: ((error: Error) => void) | null = null;
  queuedBegins = 0;
  /** How many of its statements may have rolled something back. */
  rollbacks = 0;
  /** Whether this sender's last statement ended a transaction. */
  hasJustEnded = false;

  constructor(parent: Sender | null = null) {
    this.parent = parent;
  }
}

/** Whether `item` is `outer`, or descends from it. `null` is the root of all. */
export function isWithin<Item extends { readonly parent: Item | null }>(
  item: Item | null,
  outer: Item | null,
): boolean {
  while (item !== null && item !== outer) item = item.parent;
  return item === outer;
}

/**
 * Marks the async context of a transaction's function, where we can wrap that function. Code with the mark is nested in the transaction, and
 * code without it runs beside the transaction.
 */
export interface CallbackMark {
  readonly id: number;
  readonly parent: CallbackMark | null;
  /** Whether a statement was sent under the mark. Only the first can be the transaction's BEGIN. */
  isUsed: boolean;
}

let clock = 0;

/** A number that orders the events of a session. */
export function tick(): number {
  return ++clock;
}

/** One request of the application, from the moment it is made. */
export class Request {
  readonly sender: Sender;
  readonly mark: CallbackMark | null;
  /** `null` for a statement of ours. */
  readonly statements: readonly ParsedStatement[] | null;
  readonly values: unknown;
  readonly madeAt: number;
  /** Whether the request is the first under its mark. */
  readonly opensMark: boolean;
  /** Whether its sender had not awaited an earlier BEGIN, so that the request may not belong to that transaction. */
  readonly isAmbiguous: boolean;
  #footprint: Footprint | undefined;

  /** `whole` is the script of which this request is one statement. */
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

  /** The same request, for some of its statements. */
  with(statements: readonly ParsedStatement[]): Request {
    return statements === this.statements ? this : new Request(this.sender, this.mark, statements, this.values, this);
  }

  /** It is read from the text only when needed, which it is not in a handler without inner transactions. */
  get footprint(): Footprint {
    if (this.statements === null || this.statements.length === 0) return unknownWork;
    this.#footprint ??= footprintOf(
      this.statements.flatMap(({ sql, control }) => (control === null ? sql : [])),
      this.values,
    );
    return this.#footprint;
  }
}
