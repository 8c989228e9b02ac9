import { commit, type Results, type Statement } from '../model/statement.ts';
import { closeGuard } from '../session/commit-guard.ts';
import type { ExplainedStatement } from '../session/pending-writes.ts';

/** The parts of the request that commits a transaction, in order. The commit guard closes before `discarding`, and COMMIT follows that. */
export interface CommitRequest {
  /** The statements that run the application's deferred triggers, restore the role in use at BEGIN, and release session advisory locks. */
  readonly settling: readonly Statement[];
  /** The statements that write sendonce's own rows, such as offsets and published events. */
  readonly writing: readonly ExplainedStatement[];
  /** The statements that restore the settings that the handler has changed. */
  readonly restoring: readonly ExplainedStatement[];
  /** The statements that end the handler's temporary tables and cursors, so that the connection's next user does not inherit them. */
  readonly discarding: readonly Statement[];
  /** The statements after the COMMIT, which begin the next transaction, or reset the settings that could not be restored before it. */
  readonly following: readonly Statement[];
}

/** How far a {@link CommitRequest} got. `failed` is the `writing` or `restoring` statement at which it ended, or `null` for any other. */
export type CommitOutcome =
  | {
      readonly isCommitted: true;
      readonly restoring: Results;
      readonly discarding: Results;
      readonly following: Results;
    }
  | { readonly isCommitted: false; readonly failed: ExplainedStatement | null };

export function statementsToCommit({
  settling,
  writing,
  restoring,
  discarding,
  following,
}: CommitRequest): Statement[] {
  return [...settling, ...writing, ...restoring, closeGuard, ...discarding, commit, ...following];
}

/** Divides the results among the request's parts. The first statement without a result has failed, and later ones have not run. */
export function outcomeOfCommit(request: CommitRequest, results: Results): CommitOutcome {
  const { settling, writing, restoring, discarding } = request;
  const restoringAt = settling.length + writing.length;
  const guardAt = restoringAt + restoring.length;
  const commitAt = guardAt + 1 + discarding.length;
  if (results.length > commitAt)
    return {
      isCommitted: true,
      restoring: results.slice(restoringAt, guardAt),
      discarding: results.slice(guardAt + 1, commitAt),
      following: results.slice(commitAt + 1),
    };
  return { isCommitted: false, failed: [...writing, ...restoring][results.length - settling.length] ?? null };
}
