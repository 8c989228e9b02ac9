import type { SendonceContext } from './context.ts';

/** What a client tells about one run of its handler. This package works without the client, so it cannot import the type. */
export interface ClientRun {
  /** Awaits `work` in the run's stack frame, which proves that the statements of `work` are the run's own. */
  vouchFor<T>(work: () => T): Promise<Awaited<T>>;
  /** Resolves to whether the run has written, published or cancelled, or may have. It never rejects. */
  hasEffect(): Promise<boolean>;
}

const runKey = Symbol.for('sendonce.run');

/** Returns `undefined` if the strategy has no client. */
export function clientRunOf(context: SendonceContext): ClientRun | undefined {
  const makeCall: unknown = Reflect.get(context.getMessageContext(), 'call');
  return typeof makeCall === 'function' ? Reflect.get(makeCall, runKey) : undefined;
}
