import type { Runtime } from '@sendonce/kafka-protocol/common';

/**
 * For a task that nobody awaits. If it rejects, the error is thrown from a callback of `runtime`, where the consumer's `Supervisor` catches
 * it like a timer's. The task must reset its "is running" flags in `finally`, so that the next wake-up can start it again.
 */
export function inBackground(runtime: Runtime, task: Promise<unknown>): void {
  task.catch((error: unknown) =>
    runtime.endOfTurn(() => {
      throw error;
    }),
  );
}
