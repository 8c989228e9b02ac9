import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks';
import { inspect } from 'node:util';
import { sharedByCopies } from './shared-state.ts';

export { channel } from 'node:diagnostics_channel';
export { withRejectionsHandled } from './node-rejections.ts';
export { afterMicrotasks, cancelTimeout, endOfTurn, monotonicMs, startTimeout, type Timeout } from './node-timers.ts';

/** As `AsyncLocalStorage.snapshot()`, whose calls take 125 ns where these take 13. */
class ContextSnapshot extends AsyncResource {
  /** Jest's `--detectOpenHandles` reports every live resource, unless this method says that it cannot keep the process alive. */
  hasRef(): boolean {
    return false;
  }
}

/** A later copy of this module may be loaded inside a handler, so the first copy's context is used. */
const programStart = sharedByCopies('program start', new ContextSnapshot('sendonce'));

// See rule C17 (injected time and randomness, and async contexts).
/**
 * The sender's timers, sockets and requests belong to no caller. Without this, a batch would be traced as the child
 * of whichever request happened to append its first record, and that request's context would live as long as a socket.
 * The context is the one in which this module was loaded: the program's start.
 */
export const outsideCallers = <T>(work: () => T): T => programStart.runInAsyncScope(work);

export const captureContext = (): typeof outsideCallers => {
  const caller = new AsyncResource('sendonce');
  return (work) => caller.runInAsyncScope(work);
};

export const createCallerContext = <Value>(): Pick<AsyncLocalStorage<Value>, 'getStore' | 'disable'> & {
  run<T>(value: Value, work: () => T): T;
} => new AsyncLocalStorage<Value>();

interface WritesUtf8 {
  utf8Write(text: string, at: number, bytesMax: number): number;
}

/**
 * Returns how many bytes it wrote. `buffer.write` ends in this call, once it has sorted out its optional arguments: some 2 % of
 * all that a record costs. The call is not documented, so a platform may lack it.
 */
export const writeUtf8: (buffer: Buffer, text: string, at: number) => number =
  'utf8Write' in Buffer.prototype
    ? (buffer, text, at) => (buffer as Buffer & WritesUtf8).utf8Write(text, at, buffer.length - at)
    : (buffer, text, at) => buffer.write(text, at);

/** Emits a warning to the operator. */
export const warn = (message: string, code: string, detail?: string): void =>
  process.emitWarning(message, { type: 'SendonceWarning', code, ...(detail !== undefined && { detail }) });

export const inspected = (value: object): string => inspect(value, { breakLength: Number.POSITIVE_INFINITY });

/** The native CRC32C. @throws when its package is not there. */
export function loadNativeCrc32c(): { crc32c(bytes: Uint8Array): number } {
  // webpack follows an imported `createRequire`, and fails on the package's binary.
  const { createRequire } = process.getBuiltinModule('node:module');
  // A bundle that is CommonJS has no such URL; the process may still have the package.
  return createRequire(import.meta.url ?? `${process.cwd()}/`)('@node-rs/crc32') as {
    crc32c(bytes: Uint8Array): number;
  };
}
