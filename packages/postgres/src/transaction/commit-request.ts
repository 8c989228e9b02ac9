import { commit, type Results, type Statement } from '../model/statement.ts';
import { closeGuard } from '../session/commit-guard.ts';
import type { ExplainedStatement } from '../session/pending-writes.ts';

/** The parts of the one request that commits a transaction, in their order. The COMMIT comes before `following`. */
export interface CommitRequest {
  /** The statements that run the application's deferred triggers, restore our role and release the session's locks. */
  readonly settling: readonly Statement[];
  /** The statements that write our rows, such as offsets and events. */
  readonly writing: readonly ExplainedStatement[];
  /** The statements that restore the settings that the handler has changed. */
  readonly restoring: readonly ExplainedStatement[];
  /** The statements that begin the next transaction, or reset further settings. */
  readonly following: readonly Statement[];
}

/** How far a {@link CommitRequest} got. `failed` is `null` unless the request ended at a statement that can explain its failure. */
export type CommitOutcome =
  | { readonly isCommitted: true; readonly restoring: Results; readonly following: Results }
  | { readonly isCommitted: false; readonly failed: ExplainedStatement | null };

const committing: readonly Statement[] = [closeGuard, commit];

export function statementsToCommit({ settling, writing, restoring, following }: CommitRequest): Statement[] {
  return settling.concat(writing, restoring, committing, following);
}

/** Divides the results among the request's parts. The first statement without a result has failed, and later ones have not run. */
export function outcomeOfCommit(request: CommitRequest, results: Results): CommitOutcome {
  const unread = [...results];
  const take = (part: readonly Statement[]): Results => unread.splice(0, part.length);
  const isSettled = take(request.settling).length === request.settling.length;
  const writing = take(request.writing);
  const restoring = take(request.restoring);
  if (take(committing).length === committing.length) return { isCommitted: true, restoring, following: unread };
  const firstWithoutResult = request.writing[writing.length] ?? request.restoring[restoring.length] ?? null;
  return { isCommitted: false, failed: isSettled ? firstWithoutResult : null };
}
