import { RunningItems, type Runtime, type TimerHandle } from '@sendonce/kafka-protocol/common';
import type { CallContext } from '../model/call.ts';
import { timedOut } from './errors.ts';
import { isPermanent } from './provider-errors.ts';

export interface Request {
  readonly name: string;
  readonly timeoutMs: number;
  work(context: CallContext): unknown;
}

/** How long a function may take to react to its signal. */
const graceMs = 2_000;

/**
 * Runs a call's function, and rejects if that has not ended `graceMs` after its signal aborted. Many SDKs take no signal, so a result may still
 * arrive, which `onLateResult` gets.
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
    // Each library has its own error for an aborted request.
    throw !aborted || abandoned.aborted || cause === reason || isPermanent(cause)
      ? cause
      : timedOut(name, timeoutMs, { cause });
  } finally {
    stop();
    if (grace !== undefined) runtime.cancel(grace);
  }
}

/** Apart from `send`, since V8 keeps a getter, and the variables of its scope, until a full garbage collection. */
function contextOf(idempotencyKey: string, controller: AbortController): CallContext {
  return {
    idempotencyKey,
    // Node creates it on first use, at a cost.
    get signal() {
      return controller.signal;
    },
  };
}

/** Calls `listener` after the delay, or earlier if the partition is abandoned. Returns a function that cancels it. */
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

/** A partition's calls share one listener on its signal, where each removed listener would keep the next from being collected. */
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
