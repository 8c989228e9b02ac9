/** What became of a promise, for tests that continue without waiting for it. */
export interface Outcome<T> {
  value?: T;
  error?: unknown;
}

/** Notes what becomes of `promise`; its rejection is handled thereby. */
export function watch<T>(promise: Promise<T>): Outcome<T> {
  const outcome: Outcome<T> = {};
  promise.then(
    (value) => {
      outcome.value = value;
    },
    (error: unknown) => {
      outcome.error = error;
    },
  );
  return outcome;
}
