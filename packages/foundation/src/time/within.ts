import type { Runtime } from '../runtime/runtime.ts';

/** Waits for `work` for at most `timeoutMs`. Resolves with whether it finished in time, and passes on its rejection. */
export function within(timeoutMs: number, work: Promise<unknown>, runtime: Runtime): Promise<boolean> {
  if (timeoutMs === Number.POSITIVE_INFINITY) return work.then(() => true);
  return new Promise((resolve, reject) => {
    const timer = runtime.schedule(timeoutMs, () => resolve(false));
    work.then(
      () => {
        runtime.cancel(timer);
        resolve(true);
      },
      (error: unknown) => {
        runtime.cancel(timer);
        reject(error);
      },
    );
  });
}
