let tracesCreated = 0;

/**
 * Detects whether the current function is awaited by one of this consumer's handlers. `close` needs to know: it waits for running handlers,
 * so a handler that awaits `close` would wait for itself. Handlers are awaited in a function with a unique name, which then appears in V8's
 * async stack trace.
 *
 * An `AsyncLocalStorage` would also match work that a handler has started but does not wait for.
 */
export class HandlerTrace {
  readonly #frameName = `sendonce consumer ${++tracesCreated}`;
  /** Awaits `work` in a function whose stack frame `isAwaitingCaller` recognizes. */
  readonly around = this.framing(async <T>(work: T): Promise<Awaited<T>> => await work);

  /** Renames an async function that awaits handlers, so that it does the job of `around`. */
  framing<Awaiter extends (...args: never[]) => Promise<unknown>>(awaiter: Awaiter): Awaiter {
    return Object.defineProperty(awaiter, 'name', { value: this.#frameName });
  }

  /**
   * Returns whether a handler is awaiting the function that calls this method. That function must already have passed an `await`, so that
   * V8 builds an async stack trace. The trace ends at a callback and at a promise that is awaited twice, so a handler beyond those is not
   * found.
   */
  isAwaitingCaller(): boolean {
    const { prepareStackTrace, stackTraceLimit } = Error;
    const hasFrame = (_: Error, frames: NodeJS.CallSite[]): boolean =>
      frames.some((frame) => frame.getFunctionName() === this.#frameName);
    // `Reflect.set` does not throw if `Error` is frozen, as an assignment would.
    Reflect.set(Error, 'prepareStackTrace', hasFrame);
    Reflect.set(Error, 'stackTraceLimit', Number.POSITIVE_INFINITY);
    const found: unknown = new Error().stack;
    Reflect.set(Error, 'prepareStackTrace', prepareStackTrace);
    Reflect.set(Error, 'stackTraceLimit', stackTraceLimit);
    return found === true;
  }
}
