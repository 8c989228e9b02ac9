import { isUtf8 } from 'node:buffer';
import { existsSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { unquoted } from '@sendonce/kafka-protocol/option-reader';
import { refuse, type Setting } from './setting.ts';

/** Reads the file that a setting names. `problem` follows its label in the error. */
export function readFileOf(setting: Setting, problem = 'does not name a readable file'): Buffer {
  const path = unquoted(setting.read());
  try {
    return readFileSync(existsSync(path) ? path : resolve(setting.folder ?? '', path));
  } catch (error) {
    // Not the error's message, which quotes what may be a key in another encoding.
    return refuse(setting.label, `${problem} (${(error as NodeJS.ErrnoException).code}).`);
  }
}

/** Decodes UTF-8, UTF-16 as Windows saves it, or Latin-1, which is Java's default. Lines end in `\n`. */
export function textOf(bytes: Buffer): string {
  const isLittleEndian = (bytes[0] === 0xff && bytes[1] === 0xfe) || bytes[1] === 0;
  const isBigEndian = (bytes[0] === 0xfe && bytes[1] === 0xff) || bytes[0] === 0;
  const encoding = isLittleEndian ? 'utf-16le' : isBigEndian ? 'utf-16be' : isUtf8(bytes) ? 'utf-8' : 'latin1';
  return new TextDecoder(encoding).decode(bytes).replaceAll('\uFEFF', '').replace(/\r\n?/g, '\n');
}
