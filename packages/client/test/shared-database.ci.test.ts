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
  it.each([
    ['both relay', {}, {}],
    ['neither relays', { relay: false }, { relay: false }],
  ] as const)('refuse a second cluster if %s, until schema separates them', async (_, first, second) => {
    const { pool } = await newDatabase();
    const [production, staging] = [newCluster(), newCluster()];
    const { sendonce, warnings } = await start(pool, { kafka: production, ...first });
    await sendonce.publish(order('real'));
    await expect(start(pool, { kafka: staging, ...second })).rejects.toMatchObject(mismatch);

    const separate = (await start(pool, { kafka: staging, schema: 'Staging' })).sendonce;
    const peer = (await start(pool, { kafka: production })).sendonce;
    await separate.publish(order('test'));
    await Promise.all([separate.idle(), peer.idle()]);
    expect([ordersIn(production), ordersIn(staging), warnings]).toEqual([['real'], ['test'], []]);
    const { rows } = await pool.query("SELECT schemaname FROM pg_tables WHERE tablename = 'sendonce_dedup_state'");
    expect(rows.map(({ schemaname }) => schemaname).sort()).toEqual(['Staging', 'sendonce']);
  });

  it('refuse once a client that started without Kafka reaches it, and until the others have stopped', async () => {
    const { pool } = await newDatabase();
    const [production, staging] = [newCluster(), newCluster()];
    const first = (await start(pool, { kafka: production, relay: false })).sendonce;
    await first.publish(order('real'));
    staging.broker(1).kill();
    const { sendonce, warnings } = await start(pool, { kafka: staging });
    staging.broker(1).restart();
    await sendonce.producer.ready();
    await until(() => expect(warnings).toContain('SENDONCE_CLUSTER_MISMATCH'));
    expect(sendonce.health()).toMatchObject({ isLive: true, isReady: false, reasons: [mismatch.message] });
    await expect(sendonce.publish(order('test'))).rejects.toMatchObject(mismatch);
    await expect(sendonce.transaction(({ publish }) => publish(order('test')))).rejects.toMatchObject(mismatch);
    const handled: string[] = [];
    const consumer = await sendonce.consume({
      groupId: 'billing',
      topics: ['orders'],
      handle: ({ value }) => handled.push(String(value)),
    });
    await sendonce.producer.send({ ...order('held'), headers: { 'idempotency-key': 'held' } });
    await until(() => expect(consumer.health().blocked).toMatchObject([{ reason: mismatch.message }]));
    expect(handled).toEqual([]);

    const relaying = (await start(pool, { kafka: production })).sendonce;
    await relaying.idle();
    await Promise.all([first.close(), relaying.close()]);
    await until(() => expect(sendonce.health().isReady).toBe(true));
    await sendonce.publish(order('later'));
    await sendonce.idle();
    expect([ordersIn(production), ordersIn(staging)]).toEqual([['real'], ['held', 'later']]);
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

  it('leave no row behind, so the next client may use any cluster at once', async () => {
    const { pool } = await newDatabase();
    await (await start(pool)).sendonce.close();
    expect((await pool.query('TABLE sendonce.sendonce_outbox_v3_clients')).rows).toEqual([]);
  });

  it('go on with a warning where the migration is missing', async () => {
    const { pool } = await newDatabase();
    await (await start(pool)).sendonce.close();
    await pool.query('DROP TABLE sendonce.sendonce_outbox_v3_clients');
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
