import type { Runtime } from '@sendonce/foundation';

/** If a response is this late, the consumer checks whether another broker has taken over. */
const lateAfterMs = 2_000;

/**
 * Waits for `response`, but rejects early if it is late and another broker has taken over. Otherwise a frozen broker would block its caller
 * until the request times out, long after it was replaced. `findMove` resolves with the error for such a move, or with `null`.
 */
export function unlessMoved<T>(
  response: Promise<T>,
  findMove: () => Promise<Error | null>,
  runtime: Runtime,
): Promise<T> {
  return new Promise((resolve, reject) => {
    let hasResponded = false;
    const check = async (): Promise<void> => {
      const moved = await findMove().catch(() => null);
      if (hasResponded) return;
      if (moved === null) timer = runtime.schedule(lateAfterMs, check);
      else reject(moved);
    };
    let timer = runtime.schedule(lateAfterMs, check);
    response.then(resolve, reject).finally(() => {
      hasResponded = true;
      runtime.cancel(timer);
    });
  });
}
