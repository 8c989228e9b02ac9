import { vi } from 'vitest';

export interface UntilOptions {
  /** The default is one minute. */
  readonly timeoutMs?: number;
  /** The default is 10 ms. Fake timers advance by this much before each try. */
  readonly intervalMs?: number;
  /** Whether the check's first error ends the wait. The check must then return a truthy value to pass. */
  readonly failsOnError?: boolean;
  /** What the test waits for, which the error names. */
  readonly what?: string;
}

/** Repeats `check` until it neither throws nor returns `false`, and returns its result. At the timeout, it rejects with the last failure. */
export function until<T>(check: () => T | Promise<T>, options: UntilOptions = {}): Promise<T> {
  const { timeoutMs = 60_000, intervalMs = 10, failsOnError = false, what = '' } = options;
  const waiting = { timeout: timeoutMs, interval: intervalMs, message: what };
  if (failsOnError) return vi.waitUntil(check, waiting);
  return vi.waitFor(async () => {
    const result = await check();
    if (result === false) throw new Error(`Still false after ${timeoutMs} ms: ${check}`);
    return result;
  }, waiting);
}

/** Returns `until` with other defaults, for tests whose servers are slow or whose waits must end before a lease or a retry would. */
export function untilWith(defaults: UntilOptions): typeof until {
  return (check, options) => until(check, { ...defaults, ...options });
}
