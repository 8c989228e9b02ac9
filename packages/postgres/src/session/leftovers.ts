/**
 * A failed `Promise.all`, or a lost race against a timer, ends a run while its other branches go on. Their events would be sent under random
 * idempotency keys, and the retry would send them again. So the client and the outbox refuse such leftover work.
 *
 * The run is mostly known only from the async context, which a shared queue can hand to other callers' jobs. Refusing those would fail every
 * event until the queue is empty. So we stop trusting a context once two of its refusals have failed other runs. One proves nothing, since a
 * retry may await a leftover branch's promise through a cache.
 *
 * An event that fails with another run's refusal is not at fault. The consumer lets it wait, without using an attempt.
 *
 * @limit Failed runs: A shared queue, or a pooled connection's callbacks, can run other callers' jobs in the async context of a failed run,
 * where their events are refused. Once two refusals have failed other runs, only the context's own functions are refused there, so events
 * can repeat again. Refusals that an HTTP route gets, or that a handler catches without rethrowing them or passing them as a `cause`, do
 * not count, and can go on until a restart. Pass the queue's function to `joined`.
 */

import type { HandlerSession } from './handler-session.ts';
import { IsolationLevelRequired } from './inner-transactions.ts';
import { Run } from './run.ts';

const maxOtherFailures = 2;

/**
 * Returns which warning to give for a run's leftover work. That depends on whether the run failed, or was rolled back for a stricter
 * isolation level or by `rerunHandlers`.
 */
export function leftoverKindOf(
  session: HandlerSession | null,
): 'leftover' | 'leftover-of-weaker-run' | 'leftover-of-test-run' {
  if (session?.retryCause instanceof IsolationLevelRequired) return 'leftover-of-weaker-run';
  return session?.isTestRun ? 'leftover-of-test-run' : 'leftover';
}

/**
 * Whether the caller is work that the failed `run` has left running, whose events must be refused because the retry publishes them again.
 * `isOwnFunction` says that it has called the `publish` or `cancel` that the run's handler was given, and not the client's.
 */
export function isLeftOverFrom(run: Run, isOwnFunction: boolean): boolean {
  if (!run.hasFailed) return false;
  const { attempt: current, side, call } = Run.scope();
  // Code inside a running `dedup.process` is allowed. That has an idempotency key of its own, which keeps the retry from repeating its work.
  if (current?.isRunning && current.owner === null) return false;
  // The failed handler's own `publish` is allowed only in an `outside()` that this very run has called. `side` is also 'outside' in an
  // external call, or in a job that inherits another run's `outside()` from a queue's worker, but neither has asked to outlive this run.
  if (isOwnFunction) return side !== 'outside' || current !== run || call !== undefined;
  // Once refusals in this async context have failed two other runs, it probably belongs to a shared queue that runs their jobs, so refusing
  // stops. While runs take turns, refusing goes on, since the jobs of each rerun then get their own context.
  return (
    side !== 'outside' &&
    (run.otherFailures < maxOtherFailures || run.session?.turnTaker.turnState?.turns.areTaken === true)
  );
}
