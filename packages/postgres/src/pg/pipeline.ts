/** Several statements with bound parameters in one round trip, which `pg` has no method for. It takes them as a query object, like a cursor. */
import type { EventEmitter } from 'node:events';
import type { Socket } from 'node:net';
import { ArrayParameter } from '../model/array-parameter.ts';
import { type Response, type Row, resultParsers, type Statement, scriptOf, type Value } from '../model/statement.ts';

// Our statements share round trips with each other and with the application's. That is off with `pg-native`, pg's
// `pipeline` mode, and a client whose `query` method is replaced.
//
// Under a backlog, the request that commits a message also claims the next one, which saves a round trip. Key
// functions, a `decode` that waits for I/O or reads another format than JSON, tracing and listeners for the pool's
// `acquire` or `release` event turn that off.

/** `pg`'s `Connection`. */
export interface Wire extends EventEmitter {
  readonly stream: Socket;
  query(text: string): void;
}

interface Description {
  readonly fields: readonly { readonly name: string; readonly dataTypeID: number }[];
}

interface DataRow {
  readonly fields: readonly (string | null)[];
}

/** `pg`'s `Query`. */
export interface Submittable {
  submit(wire: Wire): unknown;
  handleRowDescription(message: Description): void;
  handleDataRow(message: DataRow): void;
  handleCommandComplete(message: unknown, wire: Wire): void;
  handleError(error: unknown, wire: Wire): void;
}

export class Pipeline implements Submittable {
  /** `pg` sets it, and tracers wrap it. */
  callback?: (error: unknown, result?: object) => void;
  readonly results: Row[][] = [];
  readonly #statements: readonly Statement[];
  #description: Description['fields'] = [];
  #rows: Row[] = [];

  constructor(statements: readonly Statement[]) {
    this.#statements = statements;
  }

  /** For tracers. */
  get text(): string {
    return scriptOf(this.#statements);
  }

  /** Some add a comment. */
  set text(_: string) {}

  submit(wire: Wire): void {
    if (this.#statements.every(({ values }) => values === undefined)) wire.query(this.text);
    else if (wire.stream.writable) wire.stream.write(encode(this.#statements, sync));
  }

  handleRowDescription({ fields }: Description): void {
    this.#description = fields;
  }

  handleDataRow({ fields }: DataRow): void {
    const row: Record<string, unknown> = {};
    let index = 0;
    for (const { name, dataTypeID } of this.#description) {
      const text = fields[index++]!;
      row[name] = text === null ? null : (resultParsers[dataTypeID] ?? String)(text);
    }
    this.#rows.push(row);
  }

  handleCommandComplete(): void {
    this.results.push(this.#rows);
    this.#rows = [];
  }

  handleEmptyQuery(): void {}

  handleError(error: unknown): void {
    this.callback?.(error);
  }

  handleReadyForQuery(): void {
    this.callback?.(null, { command: null, rowCount: null, rows: [], fields: [] });
  }

  /**
   * Makes these statements precede the application's query in its request. If one fails, the server skips the query, so that never runs
   * outside the transaction. The query must have parameters: only such a request ends with a Sync.
   */
  precede(query: Submittable, onResponse: (response: Response) => void): void {
    const { submit, handleRowDescription, handleDataRow, handleCommandComplete, handleError } = query;
    let isOver = false;
    let isSubmitting = false;
    const end = (error: unknown): void => {
      isOver = true;
      onResponse({ results: this.results, error });
    };
    query.submit = (wire) => {
      wire.stream.cork();
      try {
        if (wire.stream.writable) wire.stream.write(encode(this.#statements, nothing));
        isSubmitting = true;
        return submit.call(query, wire);
      } finally {
        isSubmitting = false;
        wire.stream.uncork();
      }
    };
    query.handleRowDescription = (message) =>
      isOver ? handleRowDescription.call(query, message) : this.handleRowDescription(message);
    query.handleDataRow = (message) => (isOver ? handleDataRow.call(query, message) : this.handleDataRow(message));
    query.handleCommandComplete = (message, wire) => {
      if (isOver) return handleCommandComplete.call(query, message, wire);
      this.handleCommandComplete();
      if (this.results.length === this.#statements.length) end(null);
    };
    query.handleError = (error, wire) => {
      // While it submits, `pg` reports a value that it cannot convert. These statements still run.
      if (!isOver && !isSubmitting) end(error);
      handleError.call(query, error, wire);
    };
  }
}

const nothing = Buffer.alloc(0);
const sync = Buffer.from('S\0\0\0\x04', 'latin1');
/** Of the unnamed portal. */
const execute = Buffer.from('E\0\0\0\x09\0\0\0\0\0', 'latin1');
const describeAndExecute = Buffer.concat([Buffer.from('D\0\0\0\x06P\0', 'latin1'), execute]);
const hasNoRows = /^(BEGIN|SET|LOCK|DECLARE|CLOSE|COMMIT)\b/;
/** Statements without values are mostly constants. */
const encoded = new WeakMap<Statement, Buffer>();

function encode(statements: readonly Statement[], end: Buffer): Buffer {
  const parts = statements.map((statement) => encoded.get(statement) ?? messagesOf(statement));
  parts.push(end);
  return Buffer.concat(parts);
}

/** Parse, Bind, Describe and Execute. All are unnamed, so a pooler needs no session. */
function messagesOf(statement: Statement): Buffer {
  const values = (statement.values ?? []).map(wireValue);
  const run = hasNoRows.test(statement.sql) ? execute : describeAndExecute;
  const parseBytes = 8 + Buffer.byteLength(statement.sql);
  let bindBytes = 12;
  for (const value of values) bindBytes += 6 + (value === null ? 0 : Buffer.byteLength(value));
  const bytes = Buffer.allocUnsafe(2 + parseBytes + bindBytes + run.length).fill(0);
  bytes[0] = 0x50;
  bytes.writeInt32BE(parseBytes, 1);
  bytes.write(statement.sql, 6);
  bytes[parseBytes + 1] = 0x42;
  let at = bytes.writeInt32BE(bindBytes, parseBytes + 2) + 2;
  at = bytes.writeInt16BE(values.length, at);
  for (const value of values) at = bytes.writeInt16BE(Buffer.isBuffer(value) ? 1 : 0, at);
  at = bytes.writeInt16BE(values.length, at);
  for (const value of values) {
    const length =
      value === null ? -1 : Buffer.isBuffer(value) ? value.copy(bytes, at + 4) : bytes.write(value, at + 4);
    at = bytes.writeInt32BE(length, at) + Math.max(0, length);
  }
  bytes.set(run, at + 2);
  // A copy, since a part of Node's shared pool would keep all of it.
  if (statement.values === undefined) encoded.set(statement, Buffer.from(new Uint8Array(bytes).buffer));
  return bytes;
}

function wireValue(value: Value): string | Buffer | null {
  if (value instanceof ArrayParameter) return value.binary();
  return value === null ? null : String(value);
}
