/**
 * Each value of a backlog starts with its record's number, and record n is in partition n modulo the number of partitions. A handler can
 * therefore tell from the values alone that no record was skipped, repeated or cut short. Offsets would tell most of that too, but clients
 * give them in different types, so the check would not cost each client the same.
 */

export interface Backlog {
  readonly records: number;
  readonly partitions: number;
  readonly valueBytes: number;
}

/** A digit is any ASCII character. */
const digitBits = 7;
const digits = 4;

/** Overwrites the start of an ASCII value with its record's number. */
export function numbered(value: string, number: number): Buffer {
  const bytes = Buffer.from(value);
  for (let at = 0; at < digits; at++) bytes[at] = (number >> (at * digitBits)) % (1 << digitBits);
  return bytes;
}

/** Returns a function that takes each value as it is read, and returns what is wrong with it, or `null`. */
export function checkerOf({ partitions, valueBytes }: Backlog): (value: string) => string | null {
  const nextNumbers = Int32Array.from({ length: partitions }, (_, partition) => partition);
  return (value) => {
    if (value.length !== valueBytes) return `A value has ${value.length} bytes instead of ${valueBytes}.`;
    if (valueBytes < digits) return null;
    let number = 0;
    for (let at = 0; at < digits; at++) number |= value.charCodeAt(at) << (at * digitBits);
    const expected = nextNumbers[number % partitions];
    nextNumbers[number % partitions] = number + partitions;
    return number === expected ? null : `Record ${number} arrived instead of record ${expected}.`;
  };
}
