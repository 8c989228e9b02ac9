import { startPostgres } from '@sendonce/test-services/databases';
import { untilWith } from '@sendonce/test-services/until';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { Pool } from 'pg';
import { expect, it, onTestFinished } from 'vitest';
import { start } from './databases.testkit.ts';

const until = untilWith({ timeoutMs: 120_000, intervalMs: 20 });

function connect(connectionString: string): Pool {
  const pool = new Pool({ connectionString }).on('error', () => {});
  onTestFinished(() => pool.end());
  return pool;
}

it.each(['busy', 'idle', 'replaced'])(
  'H1: with concurrency, a consumer that is %s repeats what a promoted standby lacks, in order for each key',
  async (state) => {
    const primary = await startPostgres({ own: true });
    onTestFinished(() => primary.close());
    const pool = connect(primary.url);
    await pool.query('CREATE TABLE invoices (position serial, account text, id int)');
    const standby = await primary.startStandby();
    const replica = connect(standby.url);
    const kafka = createMemoryCluster({ brokers: 1, topics: { orders: { partitions: 3 } } });
    const { sendonce, warnings } = await start(pool, { kafka });
    const charges = new Set<string>();
    const promoted = Promise.withResolvers<void>();
    const consume = () =>
      sendonce.consume({
        groupId: 'billing',
        topics: ['orders'],
        concurrency: 8,
        async handle({ key, value }, { call, client }) {
          const id = Number(value);
          await call('charge', async ({ idempotencyKey }) => {
            charges.add(idempotencyKey);
            // Later events of other accounts commit before the failover, and these after it.
            if (id >= 200 && id < 205) await promoted.promise;
          });
          await client.query('INSERT INTO invoices (account, id) VALUES ($1, $2)', [String(key), id]);
        },
      });
    const sent: { account: string; id: number }[] = [];
    const sendHundred = () => {
      const ids = Array.from({ length: 100 }, (_, index) => sent.length + index);
      const orders = ids.map((id) => ({ account: String(id % 20), id }));
      sent.push(...orders);
      return sendonce.producer.sendBatch(
        orders.map(({ account, id }) => ({
          topic: 'orders',
          key: account,
          value: String(id),
          headers: { 'idempotency-key': String(id) },
        })),
      );
    };
    const invoicesIn = async (database: Pool) =>
      (await database.query('SELECT account, id FROM invoices ORDER BY position')).rows;

    const first = await consume();
    await sendHundred();
    await until(async () => expect(await invoicesIn(replica)).toHaveLength(100));
    await standby.stop();
    await sendHundred();
    await sendonce.idle({ timeoutMs: 120_000 });
    if (state === 'replaced') await first.close();
    if (state === 'busy') {
      await sendHundred();
      await until(async () => expect((await invoicesIn(pool)).length).toBeGreaterThan(220));
    }
    await standby.replacePrimary();
    await until(async () => expect(await invoicesIn(pool)).toHaveLength(100));
    await pool.query('SELECT pg_promote()');
    promoted.resolve();
    if (state === 'replaced') await consume();

    await until(async () => expect(await invoicesIn(pool)).toHaveLength(sent.length));
    await sendonce.idle({ timeoutMs: 120_000 });
    const byAccount = (rows: typeof sent) => Object.groupBy(rows, ({ account }) => account);
    expect(byAccount(await invoicesIn(pool))).toEqual(byAccount(sent));
    expect(charges.size).toBe(sent.length);
    expect(warnings).toContain('SENDONCE_STORE_BEHIND');
  },
  300_000,
);
