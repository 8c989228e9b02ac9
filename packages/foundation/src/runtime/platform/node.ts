import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks';
import { inspect } from 'node:util';
import { sharedByCopies } from './shared-state.ts';

export { channel } from 'node:diagnostics_channel';
export { withRejectionsHandled } from './node-rejections.ts';
export {
  afterMicrotasks,
  cancelTimeout,
  endOfTurn,
  monotonicMs,
  realTimeMs,
  startTimeout,
  type Timeout,
} from './node-timers.ts';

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

export const createCallerContext = <Value>(): Pick<AsyncLocalStorage<Value>, 'getStore'> & {
  run<T>(value: Value, work: () => T): T;
} => new AsyncLocalStorage<Value>();

/** Emits a warning to the operator. */
export const warn = (message: string, code: string, detail?: string): void =>
  process.emitWarning(message, { type: 'SendonceWarning', code, ...(detail !== undefined && { detail }) });

export const inspected = (value: object): string => inspect(value, { breakLength: Number.POSITIVE_INFINITY });
