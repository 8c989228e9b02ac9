import { createProducer } from '@sendonce/producer-core';
import { seededRandom } from '@sendonce/test-services';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { logger } from './command.testkit.ts';
import { copy, hourMs, listeningCluster, orders, type Stored, send, setUp } from './kept-events.testkit.ts';

let postgres: PostgresService;
beforeAll(async () => {
  postgres = await startPostgres();
});
afterAll(() => postgres?.close());

test.for(['Postgres', 'PgBouncer'])(
  'through %s, two commands resend lost events once, before the waiting ones',
  async (way) => {
    const url = way === 'Postgres' ? postgres.url : await postgres.startPgBouncer();
    const { kafka, outbox, start, run, verify, lose, sendOnce, valuesIn } = await setUp({ url });
    await sendOnce('a1 a2 a3');
    expect(await verify()).toMatchObject({ code: 0, checked: 3, missing: 0 });
    const headersOf = () => kafka.records('orders').map(({ headers }) => headers);
    const headers = headersOf();
    await lose('a2 a3');
    await (await start({ relay: false })).publish(orders('a4'));

    const { code, out } = await run('outbox verify');
    expect([code, await valuesIn(outbox)]).toEqual([1, 'a4']);
    expect(out).toMatch(/lacks 2 of the 3 events.*1 waiting.*\n2 +orders +a .*\n3 +orders +a .*add --resend/s);
    const [one, other] = await Promise.all([verify('--resend'), verify('--resend')]);
    expect(one.resent + other.resent).toBe(2);
    await sendOnce('a5');
    expect(kafka.records('orders').map(({ value }) => value)).toEqual(['a1', 'a2', 'a3', 'a4', 'a5']);
    expect(headersOf().slice(0, 3)).toEqual(headers);
    expect(await verify('--resend')).toMatchObject({ code: 0, checked: 5, resent: 0 });
  },
);

test('a healthy topic passes with unusual events, a malformed row, and during traffic', async () => {
  const { pool, outbox, start, verify } = await setUp(postgres, { orders: { partitions: 3 } });
  const client = await start({ producer: { compression: 'gzip' } });
  const bytes = Buffer.from([0, 255]);
  await pool.query(`INSERT INTO ${outbox} (topic, headers) VALUES ('orders', '[]')`);
  await client.publish([
    { topic: 'orders', value: null },
    { topic: 'orders', key: '', value: '', timestamp: 0 },
    { topic: 'orders', key: bytes, value: bytes, headers: { 'Idempotency-Key': 'é', raw: bytes, none: null } },
    { topic: 'orders', value: 'x'.repeat(500_000), partition: 2, timestamp: Date.now() + hourMs / 2 },
  ]);
  await client.relay!.flush();
  await pool.query(`INSERT INTO ${outbox} (topic, headers) VALUES ('orders', 'no JSON')`);
  expect(await verify()).toMatchObject({ code: 0, checked: 5, waiting: 1 });
  let isDone = false;
  const checking = Promise.all([verify('--resend'), verify('--resend')]).finally(() => {
    isDone = true;
  });
  while (!isDone) await client.publish(orders('a1 b1 c1'));
  expect(await checking).toMatchObject(Array(2).fill({ code: 0, missing: 0 }));
});

test('no event counts as missing because the clock of Postgres is 30 seconds ahead of the relay’s', async () => {
  const { pool, sent, verify, sendOnce } = await setUp(postgres);
  await sendOnce('a1 b1');
  await pool.query(`UPDATE ${sent} SET created_at = created_at + '30 s', sent_at = sent_at + '30 s'`);
  expect(await verify()).toMatchObject({ code: 0, checked: 2, missing: 0 });
});

test('a topic with an open transaction is left unchecked, and its hidden events are not resent', async () => {
  const { kafka, verify, sendOnce } = await setUp(postgres);
  await sendOnce('a1');
  await using producer = await createProducer({ transport: kafka.transport(), transactionalId: 'other', logger });
  await producer.transaction(async (transaction) => {
    await transaction.send({ topic: 'orders', value: 'open' });
    await sendOnce('b1');
    expect(await verify('--timeout 3 --resend')).toMatchObject({
      code: 3,
      resent: 0,
      unchecked: [{ reason: 'orders-0 has an open transaction' }],
    });
  });
});

test('a period or topic that was not checked is named, with exit code 3', async () => {
  const { run, verify, sendOnce } = await setUp(postgres);
  await sendOnce('a1', { outbox: {} });
  expect(await run('outbox verify')).toMatchObject({ code: 3, out: expect.stringContaining('outbox.keepSentMs') });
  await sendOnce('a2');
  expect(await verify('--since 1h')).toMatchObject({
    code: 3,
    checked: 1,
    unchecked: [{ reason: expect.stringContaining('not kept') }],
  });
  expect(await verify("--topic orders,order'")).toMatchObject({
    code: 3,
    checked: 1,
    unchecked: [{ topic: "order'" }],
  });
  for (const args of ['--since 2999-01-01', '--accept all', '--topic ,'])
    expect(await run(`outbox verify ${args}`), args).toMatchObject({ code: 2 });
});

test('purged events are held back, whatever the partitioner and the remaining timestamps', async () => {
  const { kafka, start, run, verify } = await setUp(postgres, { orders: { partitions: 3 } });
  const client = await start({ producer: { partitioner: () => 1 } });
  await send(client, 'a1 b1 c1 d1');
  await client.publish({ topic: 'orders', value: 'backdated', timestamp: Date.now() - hourMs });
  await client.relay!.flush();
  kafka.partition('orders', 1).deleteRecordsBefore(4);
  kafka.addPartitions('orders', 6);
  expect(await verify('--resend')).toMatchObject({ code: 3, resent: 0, heldBack: { expired: 4 } });
  expect((await run('outbox verify')).out).toContain('--resend --accept expired');
  expect(await verify('--resend --accept expired')).toMatchObject({ code: 0, resent: 4 });
});

test('the events of a deleted topic are held back, also after the topic was created again', async () => {
  const { kafka, verify, sendOnce } = await setUp(postgres);
  await sendOnce('a1 b1');
  kafka.deleteTopic('orders');
  expect(await verify('--resend')).toMatchObject({ code: 1, resent: 0, heldBack: { deleted: 2, 'none-found': 2 } });
  kafka.createTopic('orders');
  await sendOnce('c1');
  expect(await verify('--resend')).toMatchObject({ code: 1, resent: 0, heldBack: { deleted: 2 } });
});

test('an event that was replaced in a compacted topic is never resent', async () => {
  const { outbox, verify, lose, sendOnce, valuesIn } = await setUp(postgres, {
    orders: { configs: { 'cleanup.policy': 'compact' } },
  });
  await sendOnce('c1');
  await sendOnce('a1 a2 b1 b2');
  await lose('a1 b1');
  expect(await verify()).toMatchObject({ code: 0, superseded: 2 });
  await lose('b2');
  expect(await verify('--resend')).toMatchObject({ code: 3, resent: 0 });
  await verify('--resend --accept compacted,overtaken');
  expect(await valuesIn(outbox)).toBe('b2');
});

test('a renamed copy holds events back until --mirror names it', async () => {
  const { kafka, verify, lose, sendOnce } = await setUp(postgres, { orders: {}, 'east.orders': {} });
  await sendOnce('a1 a2 a3');
  await copy(kafka.records('orders').slice(0, 2), kafka, 'east.orders');
  await lose('a1 a2 a3');
  expect(await verify('--resend --mirror west')).toMatchObject({ code: 1, resent: 0, heldBack: { renamed: 3 } });
  expect(await verify('--resend --mirror east')).toMatchObject({ code: 0, resent: 1 });
});

const firstSeed = Number(process.env.PROPERTY_SEED ?? 1);

/**
 * Each round publishes, and fails over to a mirror that lacks a random tail of each partition. One group reads before every loss, and one
 * only at the end. With an odd seed the command runs before the relay starts, and with an even seed during traffic.
 */
test.for([firstSeed, firstSeed + 1])('after random losses, each event has one effect (seed %i)', async (seed) => {
  const random = seededRandom(seed);
  const below = (limit: number): number => Math.floor(random() * limit);
  const isOrderly = seed % 2 === 1;
  const topics = { orders: { partitions: 3 } };
  const { schema, pool, start, verify, kafka: first } = await setUp(postgres, topics);
  const published: string[] = [];
  function next(): string {
    const values = Array.from({ length: 5 + below(25) }, (_, at) => `${'abcdefgh'[below(8)]}${published.length + at}`);
    published.push(...values);
    return values.join(' ');
  }
  let kafka = first;
  let client = await start();
  await pool.query(`CREATE TABLE ${schema}.effects (id serial, reader text, value text)`);
  async function catchUp(groupId: string): Promise<string[]> {
    await using _consumer = await client.consume({
      groupId,
      topics: ['orders'],
      from: 'earliest',
      async handle({ value }, { client: sql }) {
        await sql.query(`INSERT INTO ${schema}.effects (reader, value) VALUES ($1, $2)`, [groupId, String(value)]);
      },
    });
    await client.idle();
    const { rows } = await pool.query(`SELECT value FROM ${schema}.effects WHERE reader = $1 ORDER BY id`, [groupId]);
    return rows.map(({ value }) => value);
  }
  // The first event always survives, which shows that the topic was not deleted.
  published.push('z0');
  await send(client, 'z0');

  for (let round = 0; round < 3; round++) {
    await send(client, next());
    await catchUp('eager');
    await client.close();
    const before = kafka.records('orders');
    const tailless = (log: Stored[]): Stored[] => log.slice(0, 1 + below(log.length));
    const copied = [0, 1, 2].flatMap((index) => tailless(before.filter(({ partition }) => partition === index)));
    const mirror = await listeningCluster(topics);
    kafka = mirror.kafka;
    await copy(copied, kafka);
    const args = `--brokers ${mirror.brokers} --resend${isOrderly ? '' : ' --accept overtaken'}`;
    client = await start({ kafka, relay: isOrderly ? false : {} });
    const [report] = await Promise.all([verify(args), client.publish(orders(next()))]);
    const valuesOf = (records: readonly Stored[]): number => new Set(records.map(({ value }) => value)).size;
    expect(report).toMatchObject({ code: 0, resent: valuesOf(before) - valuesOf(copied) });
    if (isOrderly) client = await client.close().then(() => start({ kafka }));
    await client.relay!.flush();
    expect(await verify(args)).toMatchObject({ code: 0, checked: published.length, missing: 0 });
  }

  const comparable = (values: string[]) =>
    isOrderly ? Object.groupBy(values, (value) => value[0]!) : values.toSorted();
  for (const group of ['eager', 'lagging'])
    expect(comparable(await catchUp(group)), group).toEqual(comparable(published));
});
