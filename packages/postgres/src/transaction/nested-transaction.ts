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
  // Only we use this sender, so that a COMMIT of the application cannot end the transaction.
  const owner = new Sender(caller.parent);
  const send = (sql: string): Promise<unknown> =>
    session.run(owner, { sql, send: async () => {}, emulate: () => {}, combine: () => {} });
  const reportLateUse = (): void => attempt.report?.({ kind: 'late', what: 'a query or publish', site: callSite() });
  return Attempt.withCallbackMark(async () => {
    await send('BEGIN');
    const nested: NestedScope = { client: clientFor(new Sender(owner)), context: null };
    let result: T;
    try {
      result = await Attempt.within({ ...Attempt.scope(), nested }, () => work(nested));
      // A statement that follows one which was not awaited shows that the work is incomplete.
      owner.onLateUse = (error) => void session.fail(error);
      await send('COMMIT').catch((error: unknown) => {
        throw sqlState(error) === transactionAborted ? transactionEnded(endedEarly, error) : error;
      });
    } catch (error) {
      // After a failure, late statements are to be expected, as from the rest of a Promise.all.
      owner.onLateUse = () => {};
      await send('ROLLBACK').catch(() => {});
      throw error;
    }
    owner.onLateUse = reportLateUse;
    return result;
  });
}
