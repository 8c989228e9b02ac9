import { until } from '@sendonce/test-services/until';
import type { MemoryCluster } from '@sendonce/transport-memory';
import { describe, expect, it } from 'vitest';
import { createClient } from '../src/index.ts';
import { newCluster, start, useDatabases } from './databases.testkit.ts';

const newDatabase = useDatabases();
const order = (value: string) => ({ topic: 'orders', value });
const ordersIn = (kafka: MemoryCluster) => kafka.records('orders').map(({ value }) => value);
const mismatch = { code: 'CLUSTER_MISMATCH', message: expect.stringContaining('option schema') };

describe('O5: deployments that share a database', () => {
  it('refuse a second cluster, until schema separates them', async () => {
    const { pool } = await newDatabase();
    const [production, staging] = [newCluster(), newCluster()];
    const { sendonce, warnings } = await start(pool, { kafka: production });
    await sendonce.publish(order('real'));
    await sendonce.idle();
    await expect(start(pool, { kafka: staging, relay: false })).rejects.toMatchObject(mismatch);

    const separate = (await start(pool, { kafka: staging, schema: 'Staging' })).sendonce;
    const peer = (await start(pool, { kafka: production })).sendonce;
    await separate.publish(order('test'));
    await Promise.all([separate.idle(), peer.idle()]);
    expect([ordersIn(production), ordersIn(staging), warnings]).toEqual([['real'], ['test'], []]);
    const { rows } = await pool.query("SELECT schemaname FROM pg_tables WHERE tablename = 'sendonce_dedup_state'");
    expect(rows.map(({ schemaname }) => schemaname).sort()).toEqual(['Staging', 'sendonce']);
  });

  it('refuse once a client that started without Kafka reaches it, which can still publish', async () => {
    const { pool } = await newDatabase();
    const [production, staging] = [newCluster(), newCluster()];
    const first = (await start(pool, { kafka: production, relay: { leaseMs: 1_000 } })).sendonce;
    await first.publish(order('real'));
    staging.broker(1).kill();
    const { sendonce, warnings } = await start(pool, { kafka: staging });
    staging.broker(1).restart();
    await sendonce.producer.ready();
    await until(() => expect(warnings).toContain('SENDONCE_CLUSTER_MISMATCH'));
    expect(sendonce.health()).toMatchObject({ isLive: true, isReady: false, reasons: [mismatch.message] });
    await sendonce.publish(order('of the outbox'));
    const handled: string[] = [];
    const consumer = await sendonce.consume({
      groupId: 'billing',
      topics: ['orders'],
      handle: ({ value }) => handled.push(String(value)),
    });
    await sendonce.producer.send({ ...order('held'), headers: { 'idempotency-key': 'held' } });
    await until(() => expect(consumer.health().blocked).toMatchObject([{ reason: mismatch.message }]));
    expect(handled).toEqual([]);

    await first.idle();
    await first.close();
    await until(() => expect(sendonce.health().isReady).toBe(true));
    await sendonce.publish(order('later'));
    await sendonce.idle();
    expect([ordersIn(production), ordersIn(staging)]).toEqual([
      ['real', 'of the outbox'],
      ['held', 'later'],
    ]);
    expect(handled).toEqual(['held', 'later']);
  });

  it('accept a cluster that was replaced at its address, also beside a client that has not noticed', async () => {
    const { pool } = await newDatabase();
    const kafka = newCluster();
    const idle = await start(pool, { kafka, relay: false });
    kafka.replace();
    const { sendonce, warnings } = await start(pool, { kafka });
    await idle.sendonce.publish(order('a'));
    await sendonce.idle();
    expect([ordersIn(kafka), warnings, idle.warnings]).toEqual([['a'], [], []]);
  });

  it('accept a new local cluster after a crash, which has left the lease behind', async () => {
    const { pool } = await newDatabase();
    await (await start(pool)).sendonce.close();
    await pool.query(`INSERT INTO sendonce.sendonce_outbox_lease DEFAULT VALUES ON CONFLICT DO NOTHING;
      UPDATE sendonce.sendonce_outbox_lease SET holder = 'crashed', expires_at = now() + interval '1 s'`);
    const kafka = newCluster();
    const { sendonce, warnings } = await start(pool, { kafka });
    await sendonce.publish(order('a'));
    await sendonce.idle();
    expect([ordersIn(kafka), warnings]).toEqual([['a'], []]);
  });

  it('go on with a warning where the migration is missing', async () => {
    const { pool } = await newDatabase();
    await (await start(pool)).sendonce.close();
    await pool.query('DROP TABLE sendonce.sendonce_outbox_v6_home');
    const kafka = newCluster();
    const { sendonce, warnings } = await start(pool, { kafka, migrate: false });
    await sendonce.publish(order('a'));
    await sendonce.idle();
    expect([ordersIn(kafka), warnings]).toEqual([['a'], ['SENDONCE_MIGRATION_PENDING']]);
  });
});

it.each(['', 'a.b', 'a"; DROP', 'pg_own', 'x'.repeat(64)])('refuses the schema %j', async (schema) => {
  const creating = createClient({ kafka: newCluster(), schema });
  await expect(creating).rejects.toMatchObject({ code: 'CONFIG', message: expect.stringContaining('63 letters') });
});
