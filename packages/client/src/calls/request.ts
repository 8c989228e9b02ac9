import { setMaxListeners } from 'node:events';
import type { Runtime } from '@sendonce/kafka-protocol/common';
import type { CallContext } from '../model/call.ts';
import { timedOut } from './errors.ts';
import { isPermanent } from './provider-errors.ts';

export interface Request {
  readonly name: string;
  readonly timeoutMs: number;
  work(context: CallContext): unknown;
}

/** Runs a call's function. Waits for it even after its signal has aborted: many SDKs take none, and a late result is still worth recording. */
export async function send(
  { name, timeoutMs, work }: Request,
  idempotencyKey: string,
  abandoned: AbortSignal,
  runtime: Runtime,
): Promise<unknown> {
  const controller = new AbortController();
  const stop = after(timeoutMs, abandoned, runtime, () =>
    controller.abort(abandoned.aborted ? abandoned.reason : timedOut(name, timeoutMs)),
  );
  try {
    return await work({
      idempotencyKey,
      // Node creates it on first use, at a cost.
      get signal() {
        return controller.signal;
      },
    });
  } catch (cause) {
    const { aborted, reason } = controller.signal;
    // Each library has its own error for an aborted request.
    throw !aborted || abandoned.aborted || cause === reason || isPermanent(cause)
      ? cause
      : timedOut(name, timeoutMs, { cause });
  } finally {
    stop();
  }
}

/** Calls `listener` after the delay, or earlier if the partition is abandoned. Returns a function that cancels it. */
export function after(delayMs: number, abandoned: AbortSignal, runtime: Runtime, listener: () => void): () => void {
  const stop = (): void => {
    runtime.cancel(timer);
    abandoned.removeEventListener('abort', end);
  };
  const end = (): void => {
    stop();
    listener();
  };
  const timer = runtime.schedule(delayMs, end);
  // Each of a partition's concurrent calls listens.
  setMaxListeners(0, abandoned);
  abandoned.addEventListener('abort', end);
  return stop;
}
