import { type Client, type HandlerContext, joined } from '@sendonce/client';
import { Kysely, PostgresDialect } from 'kysely';
import type pg from 'pg';

export interface Cost {
  /** The main thread's CPU time for one event. */
  readonly cpuUs: number;
}

type Handler = (id: string, context: HandlerContext) => Promise<void>;

const statements = [
  'SELECT note FROM invoices WHERE id = $1',
  'INSERT INTO invoices VALUES ($1)',
  "UPDATE invoices SET note = 'billed' WHERE id = $1",
];
const invoice = (id: string) => ({ topic: 'invoices', key: id, value: { id } });

export const ways: Readonly<Record<string, (pool: pg.Pool, sendonce: Client) => Handler>> = {
  'client and publish':
    () =>
    async (id, { client, publish }) => {
      for (const text of statements) await (client as pg.PoolClient).query(text, [id]);
      await publish(invoice(id));
    },
  'joined pool': (pool, sendonce) => {
    const db = joined(pool);
    return async (id) => {
      for (const text of statements) await db.query(text, [id]);
      await sendonce.publish(invoice(id));
    };
  },
  'Kysely on a joined pool': (pool, sendonce) => {
    const db = new Kysely<{ invoices: { id: string; note: string | null } }>({
      dialect: new PostgresDialect({ pool: joined(pool) }),
    });
    return async (id) => {
      await db.selectFrom('invoices').select('note').where('id', '=', id).execute();
      await db.insertInto('invoices').values({ id }).execute();
      await db.updateTable('invoices').set({ note: 'billed' }).where('id', '=', id).execute();
      await sendonce.publish(invoice(id));
    };
  },
};
