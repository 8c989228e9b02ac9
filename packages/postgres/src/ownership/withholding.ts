/**
 * An async stack trace can prove that a run awaits a statement. Only time can prove that it does not: withhold the statement or its result,
 * and see whether the run ends without it. Such a statement is no run's work, and may commit by itself.
 */

export const maxWithholdMs = 5_000;
/** A run that has made no progress for this long is assumed to be waiting for ever, as for a withheld write, and is failed. */
export const standstillMs = 60_000;

/** Resolves to whether the transactions of all the runs end within five seconds. */
export function endInTime(runs: readonly { readonly outcome: Promise<boolean> }[]): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, maxWithholdMs, false);
    void Promise.all(runs.map(({ outcome }) => outcome)).then(() => {
      clearTimeout(timer);
      resolve(true);
    });
  });
}
