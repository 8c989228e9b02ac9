import type { Statement } from '../model/statement.ts';
import type { SavepointAction } from './transaction-control.ts';

/** Turns rows that wait for the COMMIT into a statement. */
export interface Writer<Item = unknown> {
  /** `isLast`: nothing but the COMMIT follows, and the transaction has written no such rows before. */
  statementFor(items: readonly Item[], isLast: boolean): ExplainedStatement;
}

/** A statement of ours, with the meaning of its errors. */
export interface ExplainedStatement extends Statement {
  explain(error: unknown): unknown;
}

/** Never changed, so a savepoint is a reference to one. */
interface State {
  readonly last: { readonly writer: Writer; readonly items: readonly unknown[]; readonly before: State } | null;
  readonly bytes: number;
  readonly hasWritten: boolean;
}

const nothing: State = { last: null, bytes: 0, hasWritten: false };
const written: State = { ...nothing, hasWritten: true };

/** Above this, rows are written at once. Each open savepoint may keep as much again. */
const maxBytes = 1_048_576;
/** PostgreSQL truncates names to this many bytes. */
const maxNameBytes = 63;

/** The rows that a transaction writes with its COMMIT. They follow its savepoints, as if they were in the database. */
export class PendingWrites {
  #state: State = nothing;
  readonly #savepoints: { readonly name: string; readonly state: State }[] = [];

  get isFull(): boolean {
    return this.#state.bytes > maxBytes;
  }

  get isUsed(): boolean {
    return this.#state !== nothing;
  }

  add<Item>(writer: Writer<Item>, items: readonly Item[], bytes: number): void {
    const before = this.#state;
    this.#state = { last: { writer, items, before }, bytes: before.bytes + bytes, hasWritten: before.hasWritten };
  }

  /** The statements that write all that is pending, in order. */
  take(isCommit: boolean): ExplainedStatement[] {
    const isLast = isCommit && !this.#state.hasWritten;
    const added = [];
    for (let { last } = this.#state; last !== null; last = last.before.last) added.push(last);
    this.#state = written;
    if (added.length <= 1) return added.map(({ writer, items }) => writer.statementFor(items, isLast));
    const byWriter = new Map<Writer, unknown[]>();
    for (const { writer, items } of added.reverse()) {
      const all = byWriter.get(writer) ?? [];
      byWriter.set(writer, all);
      for (const item of items) all.push(item);
    }
    return Array.from(byWriter, ([writer, items]) => writer.statementFor(items, isLast));
  }

  /** Follows a statement that has succeeded. False if the savepoint is not known. */
  follow(action: SavepointAction, given: string | null): boolean {
    if (given === null || (action !== 'savepoint' && this.#savepoints.length === 0)) return false;
    const name = Buffer.from(given)
      .toString('utf8', 0, maxNameBytes)
      .replace(/\ufffd$/, '');
    if (action === 'savepoint') return this.#savepoints.push({ name, state: this.#state }) > 0;
    const index = this.#savepoints.findLastIndex((each) => each.name === name);
    if (index < 0) return false;
    if (action === 'rollback to') this.#state = this.#savepoints[index]!.state;
    this.#savepoints.length = action === 'release' ? index : index + 1;
    return true;
  }
}

const watchedTables = new Set<string>();

/** Pending rows are written before any statement that names this table, which may read them or add rows behind them. */
export function watchTable(name: string): void {
  watchedTables.add(name.toLowerCase());
}

export function namesWatchedTable(sql: string): boolean {
  const text = watchedTables.size === 0 ? '' : sql.toLowerCase();
  for (const name of watchedTables) if (text.includes(name)) return true;
  return false;
}
