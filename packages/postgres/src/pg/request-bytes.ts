/** Encodes a list of statements as messages of Postgres's extended query protocol. */
import { ArrayParameter } from '../model/array-parameter.ts';
import type { Statement, Value } from '../model/statement.ts';
import type { Prepared } from './prepared-statements.ts';

const sync = Buffer.from('S\0\0\0\x04', 'latin1');
/** An Execute message for the unnamed portal, with no row limit. */
const execute = Buffer.from('E\0\0\0\x09\0\0\0\0\0', 'latin1');
const describeAndExecute = Buffer.concat([Buffer.from('D\0\0\0\x06P\0', 'latin1'), execute]);
const hasNoRows = /^(BEGIN|SET|LOCK|DECLARE|CLOSE|COMMIT)\b/;
/** Caches the encoded messages of statements without values, since most of those are constants that are sent again and again. */
const encoded = new WeakMap<Statement | Prepared, Buffer>();

/**
 * Encodes a request. `prepared` has an entry for each statement. Where that is `undefined`, the statement is sent unnamed, which also works
 * through a pooler. `endsRequest` adds the final Sync message.
 */
export function requestBytes(
  statements: readonly Statement[],
  prepared: readonly (Prepared | undefined)[],
  endsRequest: boolean,
): Buffer {
  const parts = statements.map((statement, index) => messagesOf(statement, prepared[index]));
  if (endsRequest) parts.push(sync);
  return Buffer.concat(parts);
}

function messagesOf(statement: Statement, prepared: Prepared | undefined): Buffer {
  // An earlier request may have prepared the statement and then failed. Preparing a name twice is an error, so it is closed first.
  if (prepared?.columns === null)
    return Buffer.concat([message('C', `S${prepared.name}\0`), parseAndRun(statement, prepared.name)]);
  const key = prepared ?? statement;
  const known = statement.values === undefined ? encoded.get(key) : undefined;
  if (known !== undefined) return known;
  const bytes = prepared ? bind(prepared.name, statement.values, execute) : parseAndRun(statement, '');
  // The cache gets a copy, because a small Buffer is a slice of Node's shared pool, and would keep that whole pool in memory.
  if (statement.values === undefined) encoded.set(key, Buffer.from(new Uint8Array(bytes).buffer));
  return bytes;
}

function parseAndRun({ sql, values }: Statement, name: string): Buffer {
  const run = hasNoRows.test(sql) ? execute : describeAndExecute;
  return Buffer.concat([message('P', `${name}\0${sql}\0\0\0`), bind(name, values, run)]);
}

function message(type: string, body: string): Buffer {
  const bytes = Buffer.from(`${type}\0\0\0\0${body}`);
  bytes.writeInt32BE(bytes.length - 1, 1);
  return bytes;
}

/** Encodes a Bind message, followed by the messages in `run`. Array parameters are sent in binary format, and all others as text. */
function bind(name: string, given: readonly Value[] | undefined, run: Buffer): Buffer {
  const values = given?.map(wireValue) ?? [];
  let size = 12 + name.length;
  for (const value of values) size += 6 + (value === null ? 0 : Buffer.byteLength(value));
  const bytes = Buffer.allocUnsafe(1 + size + run.length).fill(0);
  bytes[0] = 0x42;
  bytes.writeInt32BE(size, 1);
  let at = bytes.writeInt16BE(values.length, 7 + bytes.write(name, 6));
  for (const value of values) at = bytes.writeInt16BE(Buffer.isBuffer(value) ? 1 : 0, at);
  at = bytes.writeInt16BE(values.length, at);
  for (const value of values) {
    const length =
      value === null ? -1 : Buffer.isBuffer(value) ? value.copy(bytes, at + 4) : bytes.write(value, at + 4);
    at = bytes.writeInt32BE(length, at) + Math.max(0, length);
  }
  bytes.set(run, at + 2);
  return bytes;
}

function wireValue(value: Value): string | Buffer | null {
  if (value instanceof ArrayParameter) return value.binary();
  return value === null ? null : String(value);
}
