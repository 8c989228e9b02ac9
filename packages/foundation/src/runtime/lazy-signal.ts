/** Anything that has a signal, such as an `AbortController`. The signal may be created when it is first read. */
export interface SignalSource {
  readonly signal: AbortSignal;
}

/** A private field could not be read through a `Proxy` of the context, or an object that inherits from it. */
const sourceKey = Symbol('source');

type Holder<Source> = { readonly [sourceKey]: Source };

/** All contexts share these functions. With its own, each would be a slow dictionary in V8. */
const signalProperty: PropertyDescriptor & ThisType<Holder<SignalSource>> = {
  get(): AbortSignal {
    return this[sourceKey].signal;
  },
  set(value: AbortSignal): void {
    Object.defineProperty(this, 'signal', { value, writable: true, enumerable: true, configurable: true });
  },
  enumerable: true,
  configurable: true,
};

/**
 * The base of a handler's context, whose `signal` is taken from `source` only if it is read. Creating a signal and listening to it takes
 * microseconds, and few handlers need one. The getter is an own, enumerable property, so that a spread of the context keeps the signal.
 */
export class LazySignalContext<Source extends SignalSource = SignalSource> implements SignalSource {
  declare readonly signal: AbortSignal;

  constructor(source: Source) {
    Object.defineProperty(this, sourceKey, { value: source });
    Object.defineProperty(this, 'signal', signalProperty);
  }

  protected static sourceOf<Source extends SignalSource>(context: LazySignalContext<Source>): Source {
    return (context as unknown as Holder<Source>)[sourceKey];
  }
}
