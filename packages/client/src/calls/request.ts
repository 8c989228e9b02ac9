import { RunningItems, type Runtime, type TimerHandle } from '@sendonce/kafka-protocol/common';
import type { CallContext } from '../model/call.ts';
import { timedOut } from './errors.ts';
import { isPermanent } from './provider-errors.ts';

export interface Request {
  readonly name: string;
  readonly timeoutMs: number;
  work(context: CallContext): unknown;
}

/** How long a call's function may take to end after its signal has aborted. */
const graceMs = 2_000;

/**
 * Runs a call's function, and rejects if it has not ended `graceMs` after its signal aborted. Many SDKs take no signal, so a result may
 * still arrive after that, and is passed to `onLateResult`.
 */
export async function send(
  { name, timeoutMs, work }: Request,
  idempotencyKey: string,
  abandoned: AbortSignal,
  runtime: Runtime,
  onLateResult: (result: unknown) => void,
): Promise<unknown> {
  const controller = new AbortController();
  const { promise, resolve, reject } = Promise.withResolvers<unknown>();
  let grace: TimerHandle | undefined;
  let isOverdue = false;
  const stop = after(timeoutMs, abandoned, runtime, () => {
    grace = runtime.schedule(graceMs, () => {
      isOverdue = true;
      reject(controller.signal.reason);
    });
    controller.abort(abandoned.aborted ? abandoned.reason : timedOut(name, timeoutMs));
  });
  try {
    Promise.resolve(work(contextOf(idempotencyKey, controller))).then(
      (result) => (isOverdue ? onLateResult(result) : resolve(result)),
      reject,
    );
    return await promise;
  } catch (cause) {
    const { aborted, reason } = controller.signal;
    // Each library throws its own error for an aborted request, so an error after our timeout is wrapped in `CALL_TIMEOUT`.
    throw !aborted || abandoned.aborted || cause === reason || isPermanent(cause)
      ? cause
      : timedOut(name, timeoutMs, { cause });
  } finally {
    stop();
    if (grace !== undefined) runtime.cancel(grace);
  }
}

/**
 * Creates the argument of a call's function. V8 keeps a getter, and all the variables of its scope, in memory until a full garbage
 * collection. So the `signal` getter is created here, and not in `send`, whose scope holds much more.
 */
function contextOf(idempotencyKey: string, controller: AbortController): CallContext {
  return {
    idempotencyKey,
    // Node creates a controller's signal on first use, which is costly, so a function that ignores it should not pay for it.
    get signal() {
      return controller.signal;
    },
  };
}

/** Calls `listener` after the delay, or earlier if the consumer gives up the partition. Returns a function that cancels the wait. */
export function after(delayMs: number, abandoned: AbortSignal, runtime: Runtime, listener: () => void): () => void {
  const stop = (): void => {
    runtime.cancel(timer);
    forget();
  };
  const end = (): void => {
    stop();
    listener();
  };
  const timer = runtime.schedule(delayMs, end);
  const forget = listenersOf(abandoned).add(end);
  return stop;
}

const listenersBySignal = new WeakMap<AbortSignal, RunningItems<() => void>>();

/**
 * Returns the callbacks to run when `abandoned` aborts. A partition's calls share one event listener on that signal to save memory: if each
 * call added its own, every removed listener would keep the next one from being garbage-collected.
 */
function listenersOf(abandoned: AbortSignal): RunningItems<() => void> {
  if (!listenersBySignal.has(abandoned)) {
    const listeners = new RunningItems<() => void>();
    listenersBySignal.set(abandoned, listeners);
    abandoned.addEventListener('abort', () => {
      for (const listener of [...listeners]) listener();
    });
  }
  return listenersBySignal.get(abandoned)!;
}
