import type { Runtime } from '@sendonce/kafka-protocol/common';
import { CallbackDeadline } from './deadline.ts';
import type { DeadlineQueue } from './deadline-queue.ts';

/** Waits for `work` for at most `timeoutMs`, and passes on its rejection. */
export function within(
  timeoutMs: number,
  work: Promise<unknown>,
  runtime: Runtime,
  deadlines: DeadlineQueue,
): Promise<void> {
  return new Promise((resolve, reject) => {
    const deadline = new CallbackDeadline(() => resolve());
    deadlines.set(deadline, runtime.monotonicMs() + timeoutMs);
    work.then(
      () => {
        deadlines.remove(deadline);
        resolve();
      },
      (error: unknown) => {
        deadlines.remove(deadline);
        reject(error);
      },
    );
  });
}
