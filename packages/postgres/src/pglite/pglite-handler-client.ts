import { Attempt } from '../session/attempt.ts';
import type { HandlerSession } from '../session/handler-session.ts';
import { Sender } from '../session/sender.ts';
import { connectKey, sessionKey } from '../session/session-use.ts';
import { PGliteAsPg, type PGliteClient } from './pglite-as-pg.ts';

/** PGlite's transaction, as far as it sends SQL. */
interface Transaction {
  query(sql: string, parameters?: unknown, options?: unknown): Promise<unknown>;
  exec(sql: string, options?: unknown): Promise<readonly unknown[]>;
  sql(parts: readonly string[], ...values: unknown[]): Promise<unknown>;
}

/** What the handler gets: PGlite's transaction, with every query passing through the session. */
export function pgliteHandlerClient<Client extends object>(
  session: HandlerSession,
  sender: Sender = new Sender(),
): Client {
  const raw = (): Transaction => session.link.client as Transaction;
  const query = (sql: string, parameters?: unknown, options?: unknown): Promise<unknown> =>
    session.run(sender, {
      sql,
      values: parameters,
      send: (statement) => raw().query(statement ?? sql, parameters, options),
      emulate,
      combine: (results) => results.at(-1),
    });
  const handle: Client = {
    ...(session.link.client as Client),
    get [sessionKey](): object {
      return { session, sender, clientFor: (other: Sender) => pgliteHandlerClient(session, other) };
    },
    [connectKey]: () => new PGliteAsPg(pgliteHandlerClient<PGliteClient>(session, new Sender(sender.parent))),
    query,
    exec: (sql: string, options?: unknown): Promise<readonly unknown[]> =>
      session.run<readonly unknown[]>(sender, {
        sql,
        send: (statement) => raw().exec(statement ?? sql, options),
        emulate: (command) => [emulate(command)],
        combine: (results) => results.flat(),
      }),
    async sql(parts: readonly string[], ...values: unknown[]): Promise<unknown> {
      // A value may be raw SQL, so the text is not fully known.
      if (values.length === 0) return query(parts[0]!);
      return session.runOpaque(sender, parts.join('?'), () => raw().sql(parts, ...values));
    },
    rollback: async (): Promise<void> => void (await query('ROLLBACK')),
    /** As on PGlite itself, where ORMs look for it. */
    transaction<T>(work: (inner: Client) => Promise<T>): Promise<T> {
      const inner = pgliteHandlerClient<Client & Transaction>(session, new Sender(sender.parent));
      return Attempt.withCallbackMark(async () => {
        await inner.exec('BEGIN');
        try {
          const result = await work(inner);
          await inner.exec('COMMIT');
          return result;
        } catch (error) {
          await inner.exec('ROLLBACK');
          throw error;
        }
      });
    },
    get closed(): boolean {
      return session.closed;
    },
  };
  return Object.setPrototypeOf(handle, HandlerTransaction.prototype) as Client;
}

/** Drizzle 1 reads its argument as options, and would open a database of its own without `client`. Earlier versions do that with a plain object. */
class HandlerTransaction {
  get client(): this {
    return this;
  }
}

function emulate(command: string): unknown {
  return { command, rows: [], fields: [], affectedRows: 0 };
}
