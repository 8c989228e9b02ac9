/** Encodes a list of statements as messages of Postgres's extended query protocol. */
import { ArrayParameter } from '../model/array-parameter.ts';
import type { Statement, Value } from '../model/statement.ts';
import type { Prepared } from './prepared-statements.ts';

const hasNoRows = /^(BEGIN|SET|LOCK|DECLARE|CLOSE|COMMIT)\b/;
/** Up to this length, a loop copies ASCII text faster than a call into Node does. */
const shortText = 64;
/** Most requests fit in this buffer, and are copied out of it. Encoding is synchronous and runs no code of the application. */
const scratch = Buffer.allocUnsafeSlow(16_384);

/**
 * Encodes a request. `prepared` has an entry for each statement. Where that is `undefined`, the statement is sent unnamed, which also works
 * through a pooler. `endsRequest` adds the final Sync message.
 */
export function requestBytes(
  statements: readonly Statement[],
  prepared: readonly (Prepared | undefined)[],
  endsRequest: boolean,
): Buffer {
  const out = new MessageWriter();
  for (let index = 0; index < statements.length; index++) writeStatement(out, statements[index]!, prepared[index]);
  if (endsRequest) out.begin('S').end();
  return out.finish();
}

function writeStatement(out: MessageWriter, { sql, values: given }: Statement, prepared: Prepared | undefined): void {
  const values = given === undefined ? [] : given.map(wireValue);
  const name = prepared?.name ?? '';
  const isParsed = prepared !== undefined && prepared.columns !== null;
  // An earlier request may have prepared the statement and then failed. Preparing a name twice is an error, so it is closed first.
  if (prepared?.columns === null) out.begin('C').name(`S${name}`).end();
  if (!isParsed) out.begin('P').name(name).name(sql).int16(0).end();
  // Bind to the unnamed portal. Array parameters are sent in binary format, and all others as text.
  out.begin('B').name('').name(name).int16(values.length);
  for (const value of values) out.int16(typeof value === 'string' || value === null ? 0 : 1);
  out.int16(values.length);
  for (const value of values) out.value(value);
  out.int16(0).end();
  if (!isParsed && !hasNoRows.test(sql)) out.begin('D').name('P').end();
  // Execute the unnamed portal, with no row limit.
  out.begin('E').name('').int32(0).end();
}

function wireValue(value: Value): string | Buffer | null {
  if (value instanceof ArrayParameter) return value.binary();
  return value === null ? null : String(value);
}

class MessageWriter {
  #bytes: Buffer = scratch;
  #at = 0;
  /** Where the length of the current message stands. */
  #lengthAt = 0;

  begin(type: string): this {
    this.#text(type);
    this.#lengthAt = this.#at;
    return this.int32(0);
  }

  end(): void {
    this.#bytes.writeInt32BE(this.#at - this.#lengthAt, this.#lengthAt);
  }

  int16(number: number): this {
    this.#at = this.#withRoom(2).writeInt16BE(number, this.#at);
    return this;
  }

  int32(number: number): this {
    this.#at = this.#withRoom(4).writeInt32BE(number, this.#at);
    return this;
  }

  /** Writes text that ends with NUL. */
  name(text: string): this {
    this.#text(text);
    this.#withRoom(1)[this.#at++] = 0;
    return this;
  }

  /** Writes a parameter behind its length, which is -1 for NULL. */
  value(value: string | Buffer | null): void {
    const start = this.int32(-1).#at;
    if (value === null) return;
    if (typeof value === 'string') this.#text(value);
    else this.#at += value.copy(this.#withRoom(value.length), start);
    this.#bytes.writeInt32BE(this.#at - start, start - 4);
  }

  finish(): Buffer {
    const written = this.#bytes.subarray(0, this.#at);
    return this.#bytes === scratch ? Buffer.from(written) : written;
  }

  #text(text: string): void {
    const { length } = text;
    const bytes = this.#withRoom(length > shortText ? Buffer.byteLength(text) : length * 3);
    const at = this.#at;
    let copied = 0;
    if (length <= shortText)
      for (; copied < length && text.charCodeAt(copied) < 0x80; copied++) bytes[at + copied] = text.charCodeAt(copied);
    this.#at += copied === length ? length : bytes.write(text, at);
  }

  #withRoom(size: number): Buffer {
    if (this.#at + size > this.#bytes.length) {
      const larger = Buffer.allocUnsafe(2 * this.#at + size + scratch.length);
      this.#bytes.copy(larger, 0, 0, this.#at);
      this.#bytes = larger;
    }
    return this.#bytes;
  }
}
