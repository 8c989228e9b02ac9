/**
 * An async stack trace can prove that a run awaits a statement. Only time can prove that it does not: withhold the statement or its result,
 * and see whether the run ends without it. Such a statement is no run's work, and may commit by itself.
 */

export const maxWithholdMs = 5_000;
/** After this long, a withheld write is refused if its run has stood still, and a run fails if a paused cursor blocks its statement. */
export const standstillMs = 60_000;

/** Resolves to whether all the runs commit or roll back within five seconds, which shows that they did not need what is being withheld. */
export function endInTime(runs: readonly { readonly outcome: Promise<boolean> }[]): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, maxWithholdMs, false);
    void Promise.all(runs.map(({ outcome }) => outcome)).then(() => {
      clearTimeout(timer);
      resolve(true);
    });
  });
}
