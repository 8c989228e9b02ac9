import type { EarlierCall } from './call.ts';
import type { HandlerContext, KeyStore, SqlClient } from './context.ts';

/** The second argument of `onGiveUp`: a handler's context, and what is known of the failure. */
export type GiveUpContext<Sql = SqlClient, Store extends KeyStore = 'postgres'> = HandlerContext<Sql, Store> & {
  /**
   * The handler's last error. After `sendonce skip`, it has the code `SKIPPED`.
   *
   * If the hook runs again after a crash or for a replay, this is a stored copy without its class. So branch on its `name`, `code` or `status`.
   */
  readonly error: unknown;
  /**
   * Lists the handler's calls that have succeeded, or whose outcome is unknown. If there are any, the hook cannot commit, make a call or
   * publish without a transaction until it has called this function.
   */
  readonly earlierCalls: () => EarlierCall[];
};
