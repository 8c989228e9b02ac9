import type { Runtime } from '@sendonce/kafka-protocol/common';
import { CallbackDeadline } from './deadline.ts';
import type { DeadlineQueue } from './deadline-queue.ts';

/** Waits so long. Rejects with the signal's reason when that comes first. */
export function pause(ms: number, signal: AbortSignal, runtime: Runtime, deadlines: DeadlineQueue): Promise<void> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const onAbort = (): void => {
      deadlines.remove(deadline);
      reject(signal.reason);
    };
    const deadline = new CallbackDeadline(() => {
      signal.removeEventListener('abort', onAbort);
      resolve();
    });
    deadlines.set(deadline, runtime.monotonicMs() + ms);
    signal.addEventListener('abort', onAbort, { once: true });
  });
}
