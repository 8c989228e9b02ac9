import { type Client, type HandlerContext, joined, type OutgoingEvent } from '@sendonce/client';
import { Kysely, PostgresDialect } from 'kysely';
import type pg from 'pg';

export interface Cost {
  /** The main thread's CPU time for one event. */
  readonly cpuUs: number;
}

interface Way {
  /** Sends three statements. */
  write(id: string, context: HandlerContext): Promise<void>;
  publish(event: OutgoingEvent, context: HandlerContext): Promise<void>;
}

const statements = [
  'SELECT note FROM invoices WHERE id = $1',
  'INSERT INTO invoices VALUES ($1)',
  "UPDATE invoices SET note = 'billed' WHERE id = $1",
];

export const ways: Readonly<Record<string, (pool: pg.Pool, sendonce: Client) => Way>> = {
  'client and publish': () => ({
    async write(id, { client }) {
      for (const text of statements) await (client as pg.PoolClient).query(text, [id]);
    },
    publish: (event, { publish }) => publish(event),
  }),
  'joined pool': (pool, sendonce) => {
    const db = joined(pool);
    return {
      async write(id) {
        for (const text of statements) await db.query(text, [id]);
      },
      publish: (event) => sendonce.publish(event),
    };
  },
  'Kysely on a joined pool': (pool, sendonce) => {
    const db = new Kysely<{ invoices: { id: string; note: string | null } }>({
      dialect: new PostgresDialect({ pool: joined(pool) }),
    });
    return {
      async write(id) {
        await db.selectFrom('invoices').select('note').where('id', '=', id).execute();
        await db.insertInto('invoices').values({ id }).execute();
        await db.updateTable('invoices').set({ note: 'billed' }).where('id', '=', id).execute();
      },
      publish: (event) => sendonce.publish(event),
    };
  },
};
