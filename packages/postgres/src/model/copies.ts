/**
 * How copies of this package in one process work together.
 *
 * An application that is evaluated several times, as in Next.js, keeps its client in a global. So `joined` may come from another copy than
 * the running transaction. If each copy kept its own state, `joined` would find no transaction, and its statements would commit by themselves.
 *
 * - Copies of one version have the same code. They use the first copy's `Run` class and `joined` function, and its records of pools and
 *   clients ({@link sharedInVersion}). Each client still has the sessions of its own copy, so `instanceof` cannot recognise those.
 * - Different versions share only the async context, and read only what `scope.ts` declares. That is enough to leave another version's
 *   transaction, and to refuse a statement that belongs in it.
 */

import { sharedByCopies } from '@sendonce/foundation';
import { packageVersion } from '../version.ts';
import { DedupConfigError } from './errors.ts';
import type { AnyRun } from './scope.ts';

/** Like `sharedByCopies`, but only among copies of this version, so the value may change with any release. */
export function sharedInVersion<Value>(name: string, own: Value): Value {
  return sharedByCopies(`postgres ${packageVersion} ${name}`, own);
}

/** Returns the error for a function, such as `joined`, that is used in a run of another version. */
export function otherVersionError(name: string, { version }: AnyRun): DedupConfigError {
  return new DedupConfigError(
    `${name}: this process has two copies of sendonce, and version ${packageVersion} cannot join a handler or transaction of version ${version}. Install one version (see npm ls sendonce), and restart. If a bundle contains the other, rebuild it or leave sendonce out of it, in Next.js with serverExternalPackages`,
    [name],
  );
}
