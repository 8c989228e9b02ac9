/** Turns bytes into text as the WHATWG Encoding Standard's "decode" does. `TextDecoder` alone does not choose by the byte order mark. */

type Encoding = 'utf-8' | 'utf-16le' | 'utf-16be';
type Decoders = { [Name in Encoding]?: { decode(bytes: Uint8Array): string } };

const replacingDecoders: Decoders = {};
const fatalDecoders: Decoders = {};

/** Returns the encoding that a byte order mark names, or else UTF-8. */
export function encodingOf(bytes: Uint8Array): Encoding {
  if (bytes[0] === 0xff && bytes[1] === 0xfe) return 'utf-16le';
  return bytes[0] === 0xfe && bytes[1] === 0xff ? 'utf-16be' : 'utf-8';
}

/**
 * Returns the text without its byte order mark.
 * @param errorMode Whether invalid bytes become U+FFFD, or throw a `TypeError`.
 */
export function decodeText(bytes: Uint8Array, errorMode: 'replacement' | 'fatal' = 'replacement'): string {
  const encoding = encodingOf(bytes);
  const fatal = errorMode === 'fatal';
  const decoders = fatal ? fatalDecoders : replacingDecoders;
  decoders[encoding] ??= new TextDecoder(encoding, { fatal });
  return decoders[encoding].decode(bytes);
}
