import { callSite } from '../model/call-site.ts';
import { endedEarly } from '../model/classification.ts';
import { transactionEnded } from '../model/errors.ts';
import { sqlState, transactionAborted } from '../model/sql-state.ts';
import { Attempt, type NestedScope } from '../session/attempt.ts';
import { Sender } from '../session/sender.ts';
import { sessionOf } from '../session/session-use.ts';

/**
 * Runs `work` as an inner transaction of the attempt that the caller can join. As in a transaction of its own, everything that `work` sends
 * through its client or a joined object belongs to it, and is refused once it has ended.
 */
export function nestedTransaction<T>(attempt: Attempt, work: (nested: NestedScope) => Promise<T>): Promise<T> {
  const { session, sender: caller, clientFor } = sessionOf(Attempt.joinableClient())!;
  // BEGIN and COMMIT go through a sender that the application does not have, so that its own COMMIT cannot end this transaction.
  const owner = new Sender(caller.parent);
  const send = (sql: string): Promise<unknown> =>
    session.run(owner, { sql, send: async () => {}, emulate: () => {}, combine: () => {} });
  const reportLateUse = (): void => attempt.report({ kind: 'late', what: 'a query or publish', site: callSite() });
  return Attempt.withCallbackMark(async () => {
    await send('BEGIN');
    const nested: NestedScope = { client: clientFor(new Sender(owner)) };
    let result: T;
    try {
      result = await Attempt.within({ ...Attempt.scope(), nested }, () => work(nested));
      // If a statement arrives during the COMMIT, `work` returned before it was complete. The whole attempt fails rather than commit a part.
      owner.onLateUse = (error) => void session.fail(error);
      await send('COMMIT').catch((error: unknown) => {
        throw sqlState(error) === transactionAborted ? transactionEnded(endedEarly, error) : error;
      });
    } catch (error) {
      // After a failure, late statements are not reported: they are to be expected, as from the rest of a Promise.all.
      owner.onLateUse = () => {};
      await send('ROLLBACK').catch(() => {});
      throw error;
    }
    owner.onLateUse = reportLateUse;
    return result;
  });
}
