import { createClient } from '@sendonce/client';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import type { Timeline } from '../src/reports/find.ts';
import type { Status } from '../src/reports/status.ts';
import { createDatabase, logger, sendonce } from './command.testkit.ts';

let postgres: PostgresService;
beforeAll(async () => {
  postgres = await startPostgres();
});
afterAll(() => postgres?.close());

const delayedTable = 'sendonce.sendonce_outbox_v4_delayed';
const later = { value: 'later', delayMs: 3_600_000 };

/** Starts a service that runs no relay. */
async function start(name: string) {
  const kafka = createMemoryCluster({ topics: { orders: {}, refunds: {}, 'billing.dlq': {} } });
  const address = await kafka.listen();
  onTestFinished(() => address.close());
  const { url, pool } = await createDatabase(postgres, name);
  const client = await createClient({ kafka, postgres: pool, relay: false, logger });
  onTestFinished(() => client.close());
  const run = (args: string) => sendonce(args, { KAFKA_BROKERS: address.brokers.join(), DATABASE_URL: url });
  const json = async <T>(args: string): Promise<T> => JSON.parse((await run(`${args} --json`)).out);
  return { kafka, client, pool, run, json };
}

test('discarding a topic says how many of its delayed events remain', async () => {
  const { client, pool, run, json } = await start('discarding');
  await client.publish([
    ...['orders', 'refunds', 'typo'].map((topic) => ({ topic, value: 'now' })),
    ...['orders', 'orders', 'other'].map((topic) => ({ topic, ...later })),
  ]);
  expect(await run('outbox discard --topic orders --force')).toMatchObject({
    code: 0,
    out: expect.stringMatching(/^Discarded 1 row.\nThe topic still has 2 delayed events\./),
  });
  expect(await json('outbox discard --topic orders --force')).toEqual({ discarded: 0, delayed: 2 });
  expect((await run('outbox discard --topic refunds --force')).out).toBe('Discarded 1 row.\n');

  const holder = await pool.connect();
  onTestFinished(() => holder.release(true));
  await holder.query(`BEGIN; LOCK ${delayedTable}`);
  expect(await run('outbox discard --topic typo --force')).toMatchObject({
    code: 0,
    out: expect.stringMatching(/^Discarded 1 row.\nThe topic may still have delayed events/),
  });
});

test('status reports a delayed event that is overdue, and none that is not due or that a relay can send', async () => {
  const { client, pool, json } = await start('overdue');
  await client.publish({ topic: 'orders', ...later });
  const problems = async () => (await json<Status>('status')).problems;
  expect(await problems()).toEqual([]);
  await pool.query(`UPDATE ${delayedTable} SET due_at = now() - interval '1 s'`);
  expect(await problems()).toMatchObject([
    {
      part: 'outbox',
      reason: 'A delayed event is overdue, and no relay is active.',
    },
  ]);
  await pool.query(
    `INSERT INTO sendonce.sendonce_outbox_lease (holder, expires_at) VALUES ('other', now() + interval '1 h')`,
  );
  // The relay has had no time for an event that was published a moment ago, however early its `at` is.
  await client.publish({ topic: 'orders', value: 'at once', at: 0 });
  expect(await problems()).toEqual([]);
});

test('the commands print the same times whatever the database’s DateStyle is', async () => {
  const { client, pool, run } = await start('styled');
  await client.consume({ groupId: 'billing', topics: ['orders'], handle() {} });
  const event = { topic: 'orders', key: 'ann', value: 'order' };
  await client.producer.send(event);
  await expect.poll(async () => (await run('find ann')).out, { timeout: 30_000 }).toContain('handled at');
  await client.publish([event, { ...event, at: new Date('2100-02-13T04:05:06.007Z') }]);
  await pool.query(`UPDATE sendonce.sendonce_outbox SET failed_at = now(), error_code = 'X'`);
  const times = () =>
    Promise.all(
      ['status', 'outbox status', 'find ann'].map(async (args) => {
        const { code, out, err } = await run(`${args} --json`);
        return { code, err, times: out.match(/"(dueAt|failedAt|time)":"[^"]+"/g) };
      }),
    );
  const inIso = await times();
  for (const each of inIso) expect(String(each.times)).toContain('2100-02-13T04:05:06.007Z');
  await pool.query(`ALTER DATABASE styled SET datestyle = 'SQL, DMY'`);
  expect(await times()).toEqual(inIso);
});

test('find shows the events in a dead-letter or retry topic that it is given, with their last state', async () => {
  const { kafka, client, json } = await start('finding');
  await client.consume({
    ...{ groupId: 'billing', topics: ['orders'], deadLetterTopic: 'billing.dlq', retryDelaysMs: [1] },
    handle({ value }) {
      if (String(value) === 'bad') throw new Error('No tax rate');
    },
  });
  for (const value of ['good', 'bad']) await client.producer.send({ topic: 'orders', key: 'ann', value });
  await expect.poll(() => kafka.records('billing.dlq'), { timeout: 30_000 }).toHaveLength(1);
  const letter = { position: { topic: 'orders', offset: '1' }, groups: [{ group: 'billing', state: 'dead-lettered' }] };
  for (const args of ['ann --topic billing.dlq', 'ann --topic billing.retry-1', 'billing.dlq:0:0 --topic billing.dlq'])
    expect((await json<Timeline>(`find ${args}`)).events, args).toMatchObject([letter]);
  expect((await json<Timeline>('find ann --topic refunds')).events).toEqual([]);
});

test('find keeps an event’s moves although its key has many newer ones in topics that it is not given', async () => {
  const { kafka, client, json } = await start('crowded');
  kafka.createTopic('refunds.dlq');
  const handle = () => Promise.reject(new Error('A bug'));
  await client.consume({
    groupId: 'billing',
    topics: ['orders'],
    deadLetterTopic: 'billing.dlq',
    retryDelaysMs: [1],
    handle,
  });
  await client.consume({
    groupId: 'refunds',
    topics: ['refunds'],
    deadLetterTopic: 'refunds.dlq',
    attempts: 1,
    handle,
  });
  for (const [topic, letters, length] of [
    ['orders', 'billing.dlq', 1],
    ['refunds', 'refunds.dlq', 100],
  ] as const) {
    await client.producer.sendBatch(Array.from({ length }, () => ({ topic, key: 'ann', value: 'x' })));
    await expect.poll(() => kafka.records(letters), { timeout: 30_000 }).toHaveLength(length);
  }
  for (const topics of ['orders,billing.dlq', 'billing.dlq', 'billing.retry-1'])
    expect((await json<Timeline>(`find ann --limit 1 --topic ${topics}`)).events, topics).toMatchObject([
      { topic: 'orders', groups: [{ group: 'billing', state: 'dead-lettered' }] },
    ]);
});
