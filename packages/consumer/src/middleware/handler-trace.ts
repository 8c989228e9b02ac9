import type { ResolvedOptions } from '../options.ts';
import type { Step } from './delivery.ts';

let tracesCreated = 0;

/**
 * Tells whether one consumer's handler is awaiting the current function, from V8's async stack trace. An `AsyncLocalStorage` would slow every
 * promise of the process before Node 24, and would also match work that a handler has started but does not wait for.
 */
export class HandlerTrace {
  readonly #frameName = `sendonce consumer ${++tracesCreated}`;
  /** Awaits `work` in a frame that `isAwaitingCaller` recognizes. */
  readonly around = Object.defineProperty(async <T>(work: T): Promise<Awaited<T>> => await work, 'name', {
    value: this.#frameName,
  });

  /** Call it after an `await`. A trace ends at a callback, and at a promise that is awaited twice. */
  isAwaitingCaller(): boolean {
    const { prepareStackTrace, stackTraceLimit } = Error;
    const hasFrame = (_: Error, frames: NodeJS.CallSite[]): boolean =>
      frames.some((frame) => frame.getFunctionName() === this.#frameName);
    // These fail quietly where `Error` is frozen.
    Reflect.set(Error, 'prepareStackTrace', hasFrame);
    Reflect.set(Error, 'stackTraceLimit', Number.POSITIVE_INFINITY);
    const found: unknown = new Error().stack;
    Reflect.set(Error, 'prepareStackTrace', prepareStackTrace);
    Reflect.set(Error, 'stackTraceLimit', stackTraceLimit);
    return found === true;
  }
}

/** A trace normally reaches the partition's worker, at no cost per message. With these options it may end earlier, so each call is traced. */
export function handlerTrace(next: Step, options: ResolvedOptions, trace: HandlerTrace): Step {
  if (options.concurrency === 1 && options.dedup === undefined && options.transactions === undefined) return next;
  return (delivery) => trace.around(next(delivery));
}
