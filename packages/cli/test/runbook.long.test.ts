import { createClient } from '@sendonce/client';
import { type KafkaCluster, startKafka } from '@sendonce/test-services';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { listings } from '@sendonce/test-services/manual';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { followRewind, runScript } from './advice/manual.testkit.ts';
import { createDatabase, logger, sendonce } from './command.testkit.ts';

let kafka: KafkaCluster;
let postgres: PostgresService;
beforeAll(async () => {
  [kafka, postgres] = await Promise.all([startKafka(), startPostgres()]);
});
afterAll(() => Promise.all([kafka?.stop(), postgres?.close()]));

test('the runbook gets past a poison message, and handles the last hour again without a second charge', {
  timeout: 480_000,
}, async () => {
  const { url, pool } = await createDatabase(postgres, 'runbook');
  const environment = { KAFKA_BROKERS: kafka.bootstrap.join(), DATABASE_URL: url };
  await using client = await createClient({ kafka: { brokers: [...kafka.bootstrap] }, postgres: pool, logger });
  await client.ensureTopics({ orders: { partitions: 2 }, invoices: { partitions: 1 } });
  await pool.query('CREATE TABLE invoices (id int PRIMARY KEY, tax int)');
  const requests: string[] = [];
  let mails = 0;
  await client.consume({ groupId: 'mail', topics: ['invoices'], handle: () => void mails++ });
  const deploy = (tax: number) =>
    client.consume({
      groupId: 'billing',
      topics: ['orders'],
      async handle({ value }, { call, client: sql, publish }) {
        const id = JSON.parse(String(value));
        await call('charge', async ({ idempotencyKey }) => void requests.push(idempotencyKey));
        await sql.query('INSERT INTO invoices VALUES ($1, $2) ON CONFLICT (id) DO UPDATE SET tax = $2', [id, tax]);
        await publish({ topic: 'invoices', value: { id } });
      },
    });
  const send = (id: number, partition: number) =>
    client.producer.send({
      ...{ topic: 'orders', partition, key: `order-${id}`, value: id === 17 ? 'poison' : `${id}` },
      headers: id % 2 ? { 'idempotency-key': `placed-${id}` } : {},
    });
  const taxes = async () => (await pool.query('SELECT tax FROM invoices ORDER BY id')).rows.map(({ tax }) => tax);

  for (let id = 0; id < 20; id++) await send(id, 0);
  const buggy = await deploy(0);
  await expect
    .poll(async () => (await sendonce('status', environment)).out, { timeout: 120_000, interval: 1_000 })
    .toMatch(/blocked by SyntaxError for .*orders:0:17 \(key order-17\).*\n.*\n +-> sendonce find orders:0:17/);
  expect((await sendonce('find orders:0:17', environment)).out).toContain('blocked by SyntaxError, at this event');
  await runScript(listings.skipFailingEvent(), environment);
  await client.idle();
  expect(await taxes()).toHaveLength(19);
  expect(await sendonce('find order-17', environment)).toMatchObject({
    code: 0,
    out: expect.stringContaining('skipped at'),
  });

  await pool.query(`UPDATE sendonce.sendonce_dedup_keys_0 SET processed_at = now() - interval '2 hours'`);
  for (let id = 20; id < 26; id++) await send(id, Number(id > 22));
  await client.idle();
  await buggy.close();
  await followRewind(listings.handleEventsAgain(), 'billing', environment);
  await deploy(19);
  await client.idle();
  expect(await taxes()).toEqual([...Array(19).fill(0), ...Array(6).fill(19)]);
  // A provider charges once for each key.
  expect([requests.length, new Set(requests).size, mails]).toEqual([31, 25, 25]);
});
