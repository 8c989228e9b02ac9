/** Anything that has a signal, such as an `AbortController`. The signal may be created when it is first read. */
export interface SignalSource {
  readonly signal: AbortSignal;
}

/**
 * The base of a handler's context, whose `signal` is taken from `source` only if it is read. Creating a signal and listening to it takes
 * microseconds, and few handlers need one. The getter is an own, enumerable property, so that a spread of the context keeps the signal.
 */
export class LazySignalContext implements SignalSource {
  /** All contexts share these functions. With its own, each would be a slow dictionary in V8. */
  static readonly #property: PropertyDescriptor & ThisType<LazySignalContext> = {
    get(): AbortSignal {
      return this.#source.signal;
    },
    set(signal: AbortSignal): void {
      this.#source = { signal };
    },
    enumerable: true,
    configurable: true,
  };

  declare readonly signal: AbortSignal;
  #source: SignalSource;

  constructor(source: SignalSource) {
    this.#source = source;
    Object.defineProperty(this, 'signal', LazySignalContext.#property);
  }
}
