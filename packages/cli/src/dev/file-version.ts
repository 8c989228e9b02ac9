import { statSync } from 'node:fs';

/** Returns a text that changes whenever the file is written, replaced or deleted. */
export function versionOf(path: string): string {
  try {
    const { ino, size, mtimeMs, ctimeMs } = statSync(path);
    return [ino, size, mtimeMs, ctimeMs].join();
  } catch {
    return 'none';
  }
}
