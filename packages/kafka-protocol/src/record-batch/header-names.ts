// The records of a topic repeat a few header names, and comparing bytes is much cheaper than decoding them. So recent names are kept in a
// small table. A name is used only if all its bytes match, so a collision costs time but never changes a result.

const slots = 256;
const longestNameBytes = 64;
const recentNames = new Array<string>(slots).fill('');

/** Decodes the UTF-8 header name of `length` bytes that starts at `from`. */
export function headerNameAt(bytes: Buffer, from: number, length: number): string {
  if (length === 0) return '';
  const slot = (31 * length + 7 * bytes[from + (length >> 1)]! + bytes[from + length - 1]!) & (slots - 1);
  const recent = recentNames[slot]!;
  if (recent.length === length) {
    let same = 0;
    while (same < length && recent.charCodeAt(same) === bytes[from + same]) same++;
    if (same === length) return recent;
  }
  const name = bytes.toString('utf8', from, from + length);
  // If a name has as many characters as bytes, each character is ASCII or U+FFFD, which equals no byte.
  if (name.length === length && length <= longestNameBytes) recentNames[slot] = name;
  return name;
}
