import type { Writable } from 'node:stream';
import { fieldOf } from '@sendonce/foundation';

/** Writes lines to `stdout`. Resolves to false if the reader has closed the pipe, as `head` does. */
export function print(stdout: Writable, lines: readonly string[]): Promise<boolean> {
  return new Promise((resolve, reject) => {
    stdout.write(`${lines.join('\n')}\n`, (error) => {
      const code: unknown = fieldOf(error, 'code');
      if (!error || code === 'EPIPE' || code === 'ECONNRESET') resolve(!error);
      else reject(error);
    });
  });
}
