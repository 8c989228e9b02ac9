/**
 * The fast path of the stored JSON digest. `jsonDocument` and `normalizeJson` define the normalized form, but they decode a value, parse it
 * and build strings from it, for every message. This file validates and normalizes the usual value, a JSON object or array in UTF-8, in one
 * pass over its bytes.
 *
 * The parser descends recursively, and copies each token from the input to the output. Each `copy…` function returns false if its part is
 * invalid or exceeds a limit below. An object's members are copied as they come, while a list of their positions is kept sorted by name. If
 * that list is not in the written order when the object ends, the members are rearranged through a spare area.
 *
 * Giving up is always safe, since the caller then takes the general path. A result, however, must equal that of `normalizeJson` byte for
 * byte, or a resend would count as a conflict. `npm run fuzz -w tests/fuzz` compares the two.
 */
import { isUtf8 } from 'node:buffer';

/**
 * About the largest record that a broker takes by default. The work area stays allocated, and has three times this size, but only the pages
 * that a value has reached take memory.
 */
const maxBytes = 1024 * 1024;
/** Each level of unsorted objects is copied once more, so the depth bounds the time. */
const maxDepth = 16;
/** An object's members are sorted by insertion, which for more of them can be slower than the general path. */
const maxMembers = 128;
/** Up to this many bytes, a loop is faster than a call of `copyWithin`. */
const maxLoopBytes = 128;

const [space, tab, lineFeed, carriageReturn] = [0x20, 0x09, 0x0a, 0x0d];
const [plus, minus, point, lowerE, upperE, lowerF, lowerT] = [0x2b, 0x2d, 0x2e, 0x65, 0x45, 0x66, 0x74];
const [quote, comma, colon, backslash, zero] = [0x22, 0x2c, 0x3a, 0x5c, 0x30];
const [openArray, closeArray, openObject, closeObject] = [0x5b, 0x5d, 0x7b, 0x7d];

// The work area holds the input, the output, and a copy of the object that is being sorted. Copies may overrun each by three bytes.
const outputAt = maxBytes + 8;
const spareAt = 2 * outputAt;
const bytes = Buffer.alloc(3 * outputAt);
const words = new DataView(bytes.buffer, bytes.byteOffset);
/** Where the members of the open objects are in the output. Those of one object are in the order of their names. */
const starts = new Int32Array(maxDepth * maxMembers);
const ends = new Int32Array(maxDepth * maxMembers);
const cursor = { read: 0, written: 0 };

/** Returns the normalized JSON, which the next call overwrites, or `null` if the value is not JSON or is unusual. */
export function normalizedBytes(value: Uint8Array): Uint8Array | null {
  if ((value[0] !== openObject && value[0] !== openArray) || value.length > maxBytes || !isUtf8(value)) return null;
  bytes.set(value);
  // A zero byte is valid nowhere in JSON, so it ends every loop.
  bytes[value.length] = 0;
  cursor.read = 0;
  cursor.written = outputAt;
  if (!copyValue(0) || peek() !== 0 || cursor.read !== value.length) return null;
  return bytes.subarray(outputAt, cursor.written);
}

/** Skips whitespace, and returns the next byte. */
function peek(): number {
  let byte = bytes[cursor.read]!;
  while (byte <= space && (byte === space || byte === lineFeed || byte === carriageReturn || byte === tab))
    byte = bytes[++cursor.read]!;
  return byte;
}

/** Copies the next byte if it is the given one. */
function take(byte: number): boolean {
  if (bytes[cursor.read] !== byte) return false;
  cursor.read++;
  bytes[cursor.written++] = byte;
  return true;
}

function takeToken(byte: number): boolean {
  return peek() === byte && take(byte);
}

function copyValue(depth: number): boolean {
  const first = peek();
  if (first === quote) return copyString();
  if (first === minus || isDigit(first)) return copyNumber();
  if (take(openObject)) return depth < maxDepth && (takeToken(closeObject) || copyMembers(depth));
  if (take(openArray)) return depth < maxDepth && (takeToken(closeArray) || copyItems(depth));
  const literal = first === lowerT ? 'true' : first === lowerF ? 'false' : 'null';
  for (let at = 0; at < literal.length; at++) if (!take(literal.charCodeAt(at))) return false;
  return true;
}

function copyNumber(): boolean {
  take(minus);
  if (!(take(zero) || copyDigits()) || (take(point) && !copyDigits())) return false;
  if (!take(lowerE) && !take(upperE)) return true;
  if (!take(plus)) take(minus);
  return copyDigits();
}

function isDigit(byte: number): boolean {
  return byte >= zero && byte <= zero + 9;
}

function copyDigits(): boolean {
  const start = cursor.read;
  while (isDigit(bytes[cursor.read]!)) bytes[cursor.written++] = bytes[cursor.read++]!;
  return cursor.read > start;
}

function copyString(): boolean {
  let { read, written } = cursor;
  bytes[written++] = bytes[read++]!;
  for (; ; read += 4, written += 4) {
    // Four bytes are tested at a time. The subtractions set the top bit of a byte that is a quote, a backslash or a control character, and
    // `~word` rules out bytes that are not ASCII. A borrow can also mark a later byte, so only the lowest mark counts.
    const word = words.getInt32(read, true);
    words.setInt32(written, word, true);
    const found =
      (((word ^ 0x22222222) - 0x01010101) | ((word ^ 0x5c5c5c5c) - 0x01010101) | (word - 0x20202020)) &
      ~word &
      0x80808080;
    if (found === 0) continue;
    const count = (32 - Math.clz32(found & -found)) >> 3;
    if (bytes[read + count - 1] !== quote) return copyEscapedString();
    cursor.read = read + count;
    cursor.written = written + count;
    return true;
  }
}

/** Escapes a string as `JSON.stringify` does. That never lengthens valid UTF-8, so the output cannot outgrow its area. */
function copyEscapedString(): boolean {
  let end = cursor.read + 1;
  for (; bytes[end] !== quote; end++)
    if (bytes[end] === 0 || (bytes[end] === backslash && bytes[++end] === 0)) return false;
  try {
    cursor.written += bytes.write(
      JSON.stringify(JSON.parse(bytes.toString('utf8', cursor.read, end + 1))),
      cursor.written,
    );
  } catch {
    return false;
  }
  cursor.read = end + 1;
  return true;
}

function copyItems(depth: number): boolean {
  do if (!copyValue(depth + 1)) return false;
  while (takeToken(comma));
  return takeToken(closeArray);
}

function copyMembers(depth: number): boolean {
  const first = depth * maxMembers;
  const objectAt = cursor.written;
  let end = first;
  let isSorted = true;
  do {
    const start = cursor.written;
    if (end === first + maxMembers || peek() !== quote || !copyString()) return false;
    const place = placeOf(start, cursor.written - start, first, end);
    if (!takeToken(colon) || !copyValue(depth + 1)) return false;
    isSorted &&= place === end;
    for (let at = end++; at > place; at--) {
      starts[at] = starts[at - 1]!;
      ends[at] = ends[at - 1]!;
    }
    starts[place] = start;
    ends[place] = cursor.written;
  } while (takeToken(comma));
  if (!isSorted) rearrange(first, end, objectAt);
  return takeToken(closeObject);
}

/** Returns where a name belongs among the members from `first` to before `end`. It follows equal names, so the sort is stable. */
function placeOf(nameAt: number, nameBytes: number, first: number, end: number): number {
  // The names of a map, such as dates or IDs, often ascend.
  if (end === first || !isBefore(nameAt, starts[end - 1]!, nameBytes)) return end;
  let low = first;
  for (let high = end - 1; low < high;) {
    const middle = (low + high) >> 1;
    if (isBefore(nameAt, starts[middle]!, nameBytes)) high = middle;
    else low = middle + 1;
  }
  return low;
}

/**
 * Compares two quoted names, the first of which has `length` bytes, as JavaScript compares strings. That is the order of their bytes, except
 * that a surrogate pair (from the byte 0xf0) comes before U+E000 to U+FFFF (the bytes 0xee and 0xef).
 */
function isBefore(one: number, other: number, length: number): boolean {
  let at = 1;
  while (at < length && words.getInt32(one + at, true) === words.getInt32(other + at, true)) at += 4;
  for (; at < length; at++) {
    const a = bytes[one + at]!;
    const b = bytes[other + at]!;
    if (a === b) continue;
    const isReversed = a >= 0xee && b >= 0xee && a >> 4 !== b >> 4;
    return isReversed ? a > b : a < b;
  }
  return false;
}

/** Rewrites the members at the end of the output, from `objectAt` on, in the order of their names. */
function rearrange(first: number, end: number, objectAt: number): void {
  let to = spareAt;
  for (let at = first; at < end; at++) {
    if (at > first) bytes[to++] = comma;
    to = transfer(starts[at]!, ends[at]!, to);
  }
  transfer(spareAt, to, objectAt);
}

/** Copies a range of the work area, and returns where the copy ends. Up to three bytes after that are overwritten too. */
function transfer(start: number, end: number, to: number): number {
  const length = end - start;
  if (length > maxLoopBytes) bytes.copyWithin(to, start, end);
  else for (let at = 0; at < length; at += 4) words.setInt32(to + at, words.getInt32(start + at, true), true);
  return to + length;
}
