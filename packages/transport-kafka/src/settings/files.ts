import { closeSync, existsSync, openSync, readFileSync, readSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { decodeText } from '@sendonce/foundation';
import { unquoted } from '@sendonce/foundation/option-reader';
import { refuse, type Setting } from './setting.ts';

/** Reads the file that a setting names. `problem` follows its label in the error. */
export function readFileOf(
  setting: Setting,
  problem = 'does not name a readable file',
  read: (path: string) => Buffer = readFileSync,
): Buffer {
  const path = pathOf(setting);
  try {
    return read(path);
  } catch (error) {
    // Not the error's message, which quotes what may be a key in another encoding.
    return refuse(setting.label, `${problem} (${(error as NodeJS.ErrnoException).code}).`);
  }
}

function pathOf(setting: Setting): string {
  const path = unquoted(setting.read());
  return existsSync(path) ? path : resolve(setting.folder ?? '', path);
}

/** The absolute path of a file that can be read again, which a pipe cannot. Symbolic links stay, since a renewal may swap them. */
export function lastingPathOf(setting: Setting): string | null {
  const path = resolve(pathOf(setting));
  return statSync(path, { throwIfNoEntry: false })?.isFile() ? path : null;
}

const maxPropertiesBytes = 1_000_000;

/** Reads no more than the limit, since the path may name a log, or a pipe that has no size. */
export function readPropertiesFileOf(setting: Setting): Buffer {
  const bytes = readFileOf(setting, undefined, (path) => readStart(path, maxPropertiesBytes + 1));
  if (bytes.length <= maxPropertiesBytes) return bytes;
  return refuse(setting.label, 'names a file of more than 1 MB, which is too large for properties. Check the path.');
}

function readStart(path: string, maxBytes: number): Buffer {
  const bytes = Buffer.alloc(maxBytes);
  const file = openSync(path, 'r');
  try {
    for (let length = 0; ;) {
      const count = readSync(file, bytes, length, maxBytes - length, null);
      length += count;
      if (count === 0 || length === maxBytes) return bytes.subarray(0, length);
    }
  } finally {
    closeSync(file);
  }
}

/** Returns a file's text with lines that end in `\n`. Files that were concatenated, such as certificates, each bring a byte order mark. */
export function textOf(bytes: Buffer): string {
  return decodeText(bytes)
    .replaceAll('\uFEFF', '')
    .replace(/\r{0,2}\n|\r/g, '\n');
}
