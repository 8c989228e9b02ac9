/** Checks that a run awaits the work that has found its transaction through the async context. `ownership/run-turns.ts` says what follows. */
import { callSite } from '../model/call-site.ts';
import { isAwaitedBy } from '../ownership/awaiters.ts';
import { outcomesOf } from '../ownership/holding.ts';
import { Attempt } from '../session/attempt.ts';

/**
 * A job that returns its query leaves no frame in the async stack trace, so its line shows only when the query is made. Capturing that would
 * double the cost of each check. So it is done for a process's first statements, which covers a test, and while runs take turns.
 */
let freeSites = 1_000;

/**
 * Returns a promise to use in place of `result`, which checks that `attempt` awaits it. If `result` is no promise, as with a callback, that
 * cannot be proved. A doubt never rejects the result, since healthy code may not be awaiting it yet.
 */
export function checked<T>(result: T, attempt: Attempt | null = Attempt.joinable()): T {
  if (!(attempt instanceof Attempt) || !attempt.session?.run.seat) return result;
  const { session } = attempt;
  // A statement after a successful run is held back instead (see `late-work.ts`).
  if (session.isLate && !attempt.hasFailed) return result;
  const { turns } = session.run.seat!;
  const site = turns.areTaken || freeSites-- > 0 ? callSite() : null;
  if (!(result instanceof Promise)) {
    session.run.noteDoubt(site ?? callSite());
    return result;
  }
  // The result can reject before `check` passes it on.
  result.catch(() => {});
  const check = async (): Promise<unknown> => {
    if (await isAwaitedBy(attempt.id)) return result;
    const awaiting = callSite();
    // A failed run awaits nothing, and this is mostly another branch of its `Promise.all`. If the open runs end without it, it is not theirs.
    if (!attempt.hasFailed || turns.areTaken || (await outcomesOf(session.run.others)) === null)
      session.run.noteDoubt(() => site?.() ?? awaiting());
    return result;
  };
  const checking = check();
  // The refusal of a failed run's work must not end the process if nobody awaits it.
  if (attempt.hasFailed) checking.catch(() => {});
  return checking as T;
}
