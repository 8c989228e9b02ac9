/**
 * Refuses the statements with which a wrapper of a handler's `query` would commit something by itself, if it keeps the pool's real client in
 * a variable and sends to that (see own-methods.ts).
 *
 * - While the client is the transaction's, such statements run in the transaction. Only those that would end it are refused.
 * - During and after an external call, the client is idle or serves another transaction. Writes are then refused.
 *
 * The wrapper may hold `pg`'s own method from before anyone could replace it. So the check is made where that method puts the statement
 * into the client's queue, which it does in the caller's async context.
 */
import { refuseEscape, writeOf } from '../escape/statements.ts';
import { misuse } from '../model/errors.ts';
import { Attempt } from '../session/attempt.ts';
import { statementsOf } from '../session/transaction-control.ts';
import { Pipeline } from './pipeline.ts';

interface QueuedQuery {
  readonly text?: unknown;
  /** The type parsers. Those of our own requests say so (see `PgConnection`). */
  readonly types?: { readonly isOwn?: boolean };
  handleError(error: Error, wire: unknown): void;
}

const wrapper = "a wrapper of query that holds the pool's real client";
const remedy = "Install the wrapper in the pool's connect event";

/** Checks the client's statements from now on. The check lasts, but concerns only the runs that have wrapped `query`. */
export function guardAgainstBypass(client: object): void {
  const queue = queueOf(client);
  if (!Array.isArray(queue) || Object.hasOwn(queue, 'push')) return;
  const push = (query: QueuedQuery): number => {
    const refusal = refusalOf(query, queue);
    if (refusal === null) return Array.prototype.push.call(queue, query);
    process.nextTick(() => query.handleError(refusal, Reflect.get(client, 'connection')));
    return queue.length;
  };
  Object.defineProperty(queue, 'push', { value: push });
}

/** Earlier releases of `pg` 8 have the name without the underscore. */
function queueOf(client: object): unknown {
  return Reflect.get(client, '_queryQueue') ?? Reflect.get(client, 'queryQueue');
}

function refusalOf(query: QueuedQuery, queue: unknown): Error | null {
  const attempt = Attempt.guarded();
  if (!attempt?.session?.link.mayBeBypassed || query instanceof Pipeline || query.types?.isOwn) return null;
  const { session } = attempt;
  if (session.link.isDetached || queueOf(session.link.client) !== queue) {
    const write = writeOf(query);
    const what = `send ${write} on another connection, through ${wrapper}`;
    return write === null ? null : refuseEscape({ attempt, what, remedy });
  }
  const statements = typeof query.text === 'string' ? statementsOf(query.text) : [];
  if (!statements.some(({ control }) => control?.kind === 'commit' || control?.kind === 'rollback')) return null;
  const error = misuse(`your code tried to end the transaction through ${wrapper}`, remedy);
  session.fail(error);
  return error;
}
