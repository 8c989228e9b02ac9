/** PostgreSQL type OIDs. */
const oids = { bytea: 17, int8: 20, int4: 23, text: 25 } as const;
const headerBytes = 20;
const nullLength = -1;

type Element = Buffer | string | number | bigint | null;

/** Returns a function that turns one field of all `rows` into an array parameter, so that one statement can take many rows. */
export function columnsOf<T>(
  rows: readonly T[],
): (type: keyof typeof oids, read: (row: T) => Element) => ArrayParameter {
  return (type, read) => new ArrayParameter(type, rows.map(read));
}

/** An array that a statement takes as one parameter. */
export class ArrayParameter {
  readonly values: readonly Element[];
  readonly #type: keyof typeof oids;

  constructor(type: keyof typeof oids, values: readonly Element[]) {
    this.#type = type;
    this.values = values;
  }

  /**
   * Encodes the array in PostgreSQL's binary format. `pg` would send an array as text, which costs both sides time, but it sends a `Buffer`
   * unchanged. If a value does not fit its type, the array is encoded as text instead, so that the server reports the error.
   */
  binary(): Buffer | string {
    const values = this.#type === 'text' ? bytesOfAll(this.values) : this.values;
    let size = headerBytes;
    let hasNull = 0;
    for (const value of values) {
      if (value === null) hasNull = 1;
      else if (Buffer.isBuffer(value)) size += value.length;
      else if (isInt8(value)) size += 8;
      else if (isInt4(value)) size += 4;
      else return `{${values.map((each) => JSON.stringify(String(each)))}}`;
      size += 4;
    }
    const array = Buffer.allocUnsafe(size);
    // The header: the number of dimensions, whether there are nulls, the element type, the length, and the first index.
    let at = array.writeInt32BE(1, 0);
    at = array.writeInt32BE(hasNull, at);
    at = array.writeInt32BE(oids[this.#type], at);
    at = array.writeInt32BE(values.length, at);
    at = array.writeInt32BE(1, at);
    for (const value of values) {
      if (value === null) at = array.writeInt32BE(nullLength, at);
      else if (Buffer.isBuffer(value)) {
        at = array.writeInt32BE(value.length, at);
        at += value.copy(array, at);
      } else if (typeof value === 'bigint') at = array.writeBigInt64BE(value, array.writeInt32BE(8, at));
      else at = array.writeInt32BE(value as number, array.writeInt32BE(4, at));
    }
    return array;
  }
}

/** Converts text values to bytes. Consecutive equal values, which are common among topic names, share one buffer. */
function bytesOfAll(values: readonly Element[]): (Buffer | null)[] {
  let last: Element = null;
  let bytes: Buffer | null = null;
  return values.map((value) => {
    if (value !== last) bytes = value === null ? null : Buffer.from(String(value));
    last = value;
    return bytes;
  });
}

function isInt4(value: unknown): boolean {
  return typeof value === 'number' && value === (value | 0);
}

function isInt8(value: unknown): boolean {
  return typeof value === 'bigint' && BigInt.asIntN(64, value) === value;
}
