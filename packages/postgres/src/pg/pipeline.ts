/** Several statements with bound parameters in one round trip, which `pg` has no method for. It takes them as a query object, like a cursor. */
import type { EventEmitter } from 'node:events';
import type { Socket } from 'node:net';
import { type Response, type Row, resultParsers, type Statement, scriptOf } from '../model/statement.ts';
import type { Columns, Prepared, PreparedStatements } from './prepared-statements.ts';
import { requestBytes } from './request-bytes.ts';

// Our statements share round trips with each other and with the application's. That is off with `pg-native`, pg's
// `pipeline` mode, and a client whose `query` method is replaced.
//
// Under a backlog, the request that commits a message also claims another, which saves a round trip: one that waits for a
// pool slot, or else the partition's next. Listeners for the pool's `acquire` or `release` event turn both off. Key
// functions, a `decode` that waits for I/O or reads another format than JSON, and tracing turn the second off.

/** `pg`'s `Connection`. */
export interface Wire extends EventEmitter {
  readonly stream: Socket;
  query(text: string): void;
  flush(): void;
  sync(): void;
}

interface Description {
  readonly fields: Columns;
}

interface DataRow {
  readonly fields: readonly (string | null)[];
}

/** `pg`'s `Query`. */
interface Submittable {
  submit(wire: Wire): unknown;
  handleRowDescription(message: Description): void;
  handleDataRow(message: DataRow): void;
  handleCommandComplete(message: unknown, wire: Wire): void;
  handleError(error: unknown, wire: Wire): void;
}

export type QueryClass = new (query: unknown, values: unknown) => Submittable;

/** A tracer may give `pg` a shallow copy, so what `pg` calls are own properties, and `callback` is read from the copy. */
export class Pipeline implements Submittable {
  /** `pg` sets it, and tracers wrap it. */
  callback?: (error: unknown, result?: object) => void;
  readonly results: Row[][] = [];
  readonly #statements: readonly Statement[];
  readonly #known: PreparedStatements | undefined;
  #prepared: readonly (Prepared | undefined)[] | undefined;
  /** Of the running statement, if the server has sent them. */
  #columns: Columns | undefined;
  #rows: Row[] = [];

  constructor(statements: readonly Statement[], known?: PreparedStatements) {
    this.#known = known;
    this.#statements = statements;
  }

  /** For tracers. */
  get text(): string {
    return scriptOf(this.#statements);
  }

  /** Some add a comment. */
  set text(_: string) {}

  readonly submit = (wire: Wire): void => {
    if (this.#statements.every(({ values }) => values === undefined)) wire.query(this.text);
    else this.#write(wire, true);
  };

  /** Only now is it known what is prepared: a query that was queued before may have discarded it. */
  #write(wire: Wire, endsRequest: boolean): void {
    this.#prepared = this.#statements.map((statement) => this.#known?.for(statement));
    if (wire.stream.writable) wire.stream.write(requestBytes(this.#statements, this.#prepared, endsRequest));
  }

  readonly handleRowDescription = ({ fields }: Description): void => {
    this.#columns = fields;
  };

  readonly handleDataRow = ({ fields }: DataRow): void => {
    const row: Record<string, unknown> = {};
    let index = 0;
    for (const { name, dataTypeID } of this.#columns ?? this.#prepared![this.results.length]!.columns!) {
      const text = fields[index++]!;
      row[name] = text === null ? null : (resultParsers[dataTypeID] ?? String)(text);
    }
    this.#rows.push(row);
  };

  readonly handleCommandComplete = (): void => {
    const prepared = this.#prepared?.[this.results.length];
    if (prepared !== undefined) prepared.columns ??= this.#columns ?? [];
    this.#columns = undefined;
    this.results.push(this.#rows);
    this.#rows = [];
  };

  readonly handleEmptyQuery = (): void => {};

  readonly handleError = function (this: Pipeline, error: unknown): void {
    this.callback?.(error);
  };

  readonly handleReadyForQuery = function (this: Pipeline): void {
    this.callback?.(null, { command: null, rowCount: null, rows: [], fields: [] });
  };

  /**
   * Makes these statements precede the application's query in its request. If one fails, the server skips the query, so that never runs
   * outside the transaction. The query must have parameters: only such a request ends with a Sync.
   */
  precede(query: Submittable, mayTimeOut: boolean, onResponse: (response: Response) => void): void {
    const { submit, handleRowDescription, handleDataRow, handleCommandComplete, handleError } = query;
    let isOver = false;
    let isSubmitting = false;
    const end = (error: unknown): void => {
      isOver = true;
      onResponse({ results: this.results, error });
    };
    const ours = this;
    Object.assign(query, {
      submit(wire) {
        // A tracer's copy has lost its other methods.
        if (this !== query) Object.setPrototypeOf(this, Object.getPrototypeOf(query));
        wire.stream.cork?.();
        try {
          ours.#write(wire, false);
          // Otherwise our responses wait for the query's, and its timeout looks like a failed BEGIN.
          if (mayTimeOut) wire.flush();
          isSubmitting = true;
          return submit.call(this, wire);
        } finally {
          isSubmitting = false;
          wire.stream.uncork?.();
        }
      },
      handleRowDescription(message) {
        return isOver ? handleRowDescription.call(this, message) : ours.handleRowDescription(message);
      },
      handleDataRow(message) {
        return isOver ? handleDataRow.call(this, message) : ours.handleDataRow(message);
      },
      handleCommandComplete(message, wire) {
        if (isOver) return handleCommandComplete.call(this, message, wire);
        ours.handleCommandComplete();
        if (ours.results.length === ours.#statements.length) end(null);
      },
      handleError(error, wire) {
        // While it submits, `pg` reports a value that it cannot convert. These statements still run.
        if (!isOver && !isSubmitting) end(error);
        handleError.call(this, error, wire);
      },
    } satisfies Submittable);
  }
}
