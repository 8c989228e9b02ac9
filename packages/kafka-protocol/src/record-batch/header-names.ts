// The records of a topic repeat a few header names, and comparing bytes is much cheaper than decoding them. So recent names are kept in a
// small table. A name is used only if all its bytes match, so a collision costs time but never changes a result.

const slots = 256;
const longestNameBytes = 64;
const recentNames = new Array<string>(slots).fill('');
const recentLengths = new Uint8Array(slots);
const recentBytes = new Uint8Array(slots * longestNameBytes);

/** Decodes the UTF-8 header name of `length` bytes that starts at `from`. */
export function headerNameAt(bytes: Buffer, from: number, length: number): string {
  if (length === 0 || length > longestNameBytes) return bytes.toString('utf8', from, from + length);
  const slot = (31 * length + 7 * bytes[from + (length >> 1)]! + bytes[from + length - 1]!) & (slots - 1);
  const start = slot * longestNameBytes;
  let same = 0;
  while (same < length && recentBytes[start + same] === bytes[from + same]) same++;
  if (same < length || recentLengths[slot] !== length) {
    for (; same < length; same++) recentBytes[start + same] = bytes[from + same]!;
    recentLengths[slot] = length;
    recentNames[slot] = bytes.toString('utf8', from, from + length);
  }
  return recentNames[slot]!;
}
