/**
 * Sends several statements with bound parameters in one round trip.
 *
 * A message's transaction needs several statements of ours: BEGIN, the claim of its deduplication key, the guard against a COMMIT by the
 * application, outbox rows and COMMIT. `pg` waits for each query's response before it sends the next, so each would cost a round trip. A
 * script of several statements needs only one, but can have no parameters and cannot be prepared. Postgres's extended protocol allows all
 * of that, but `pg` has no method for it. It does accept a query object that writes its own messages, as a cursor does, and `Pipeline` is
 * such an object:
 *
 * 1. When the connection is free, `pg` calls `submit`, which writes the messages of all statements and then one Sync (`request-bytes.ts`).
 *    If no statement has parameters, it sends a plain script instead.
 * 2. The server runs the statements in order. After an error, it skips the rest, up to the Sync.
 * 3. `pg` passes each message of the response to a `handle…` method. CommandComplete ends the rows of one statement, so the number of
 *    results shows which statement is running, or has failed.
 *
 * With `precede`, the statements go in front of a query of the application instead, and share that query's Sync.
 *
 * `Pipeline` is not used with `pg-native`, in `pg`'s own `pipeline` mode, or on a client whose `query` method has been replaced.
 *
 * Under a backlog, the request that commits one message's transaction also begins another's and claims its key, which saves a further round
 * trip. The other message is (a) one that waits for a connection of the pool, or else (b) the partition's next message. Listeners for the
 * pool's `acquire` or `release` event turn off both cases. Key functions, tracing, and a `decode` that waits for I/O or reads a format
 * other than JSON turn off case (b).
 */
import type { EventEmitter } from 'node:events';
import type { Socket } from 'node:net';
import { type Response, type Row, resultParsers, type Statement, scriptOf } from '../model/statement.ts';
import type { Columns, Prepared, PreparedStatements } from './prepared-statements.ts';
import { requestBytes } from './request-bytes.ts';

/** The part of `pg`'s `Connection` that is used here: the object that writes protocol messages to the socket and emits the server's. */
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

/** The methods of `pg`'s `Query` that `pg` calls to send the query and to deliver its response. */
interface Submittable {
  submit(wire: Wire): unknown;
  handleRowDescription(message: Description): void;
  handleDataRow(message: DataRow): void;
  handleCommandComplete(message: unknown, wire: Wire): void;
  handleError(error: unknown, wire: Wire): void;
}

export type QueryClass = new (query: unknown, values: unknown) => Submittable;

/**
 * A query object for `pg` that sends several statements in one request. A tracing library may pass `pg` a shallow copy of the object. The
 * methods that `pg` calls are therefore own properties, which a copy keeps, and `callback` is read from the copy.
 */
export class Pipeline implements Submittable {
  /** Called when the request has ended. `pg` sets this property, and tracing libraries wrap it. */
  callback?: (error: unknown, result?: object) => void;
  readonly results: Row[][] = [];
  readonly #statements: readonly Statement[];
  readonly #known: PreparedStatements | undefined;
  #prepared: readonly (Prepared | undefined)[] | undefined;
  /** The columns of the running statement, if the server has described them. It describes a prepared statement only on its first run. */
  #columns: Columns | undefined;
  #rows: Row[] = [];

  constructor(statements: readonly Statement[], known?: PreparedStatements) {
    this.#known = known;
    this.#statements = statements;
  }

  /** The statements as one script. Tracing libraries read this property to describe the query. */
  get text(): string {
    return scriptOf(this.#statements);
  }

  /** Ignores assignments. Some tracing libraries append a SQL comment to `text`, which would throw if there were no setter. */
  set text(_: string) {}

  readonly submit = (wire: Wire): void => {
    if (this.#statements.every(({ values }) => values === undefined)) wire.query(this.text);
    else this.#write(wire, true);
  };

  /**
   * Writes the statements to the socket. Prepared statements are looked up here and not in the constructor, because a query that was queued
   * ahead of this one may have discarded them.
   */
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

  readonly handleEmptyQuery: () => void = ignore;
  readonly handleError: (error: unknown) => void = callBackWithError;
  readonly handleReadyForQuery: () => void = callBack;

  /**
   * Patches the application's `query` so that this pipeline's statements, such as BEGIN, are sent in front of it, in the same request.
   * Their responses go to `onResponse`, and the rest to the query. If one of the statements fails, the server skips the query, which
   * therefore never runs outside the transaction. The query must have parameters, because only then does `pg` use the extended protocol and
   * end the request with a Sync.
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
        // A tracing library's shallow copy of the query has lost its inherited methods, so they are restored.
        if (this !== query) Object.setPrototypeOf(this, Object.getPrototypeOf(query));
        wire.stream.cork?.();
        try {
          ours.#write(wire, false);
          // Without a Flush, the server holds back the responses to our statements until the application's query ends. If that query timed
          // out, we would have no response to our BEGIN, and would take the timeout for its failure.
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
        // An error during `submit` means that `pg` cannot convert a parameter of the application's query. Our statements still run, so the
        // error is not reported as theirs.
        if (!isOver && !isSubmitting) end(error);
        handleError.call(this, error, wire);
      },
    } satisfies Submittable);
  }
}

function ignore(): void {}

function callBackWithError(this: Pipeline, error: unknown): void {
  this.callback?.(error);
}

function callBack(this: Pipeline): void {
  this.callback?.(null, { command: null, rowCount: null, rows: [], fields: [] });
}
