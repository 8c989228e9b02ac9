import { execFileSync } from 'node:child_process';
import { createClient, defineTopic } from '@sendonce/client';
import { UnprocessableError } from '@sendonce/consumer';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { until } from '@sendonce/test-services/until';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { z } from 'zod';
import { createDatabase, logger, sendonce } from './command.testkit.ts';
import { definitionFlag } from './config.testkit.ts';
import { startOrders } from './topic.testkit.ts';

let postgres: PostgresService;
beforeAll(async () => {
  postgres = await startPostgres();
});
afterAll(() => postgres?.close());

let databases = 0;
const dayMs = 86_400_000;

async function start() {
  const { url, pool } = await createDatabase(postgres, `tail_${process.pid}_${++databases}`);
  const orders = await startOrders(1, { DATABASE_URL: url });
  const client = await createClient({ kafka: orders.kafka, postgres: pool, logger });
  onTestFinished(() => client.close());
  return { ...orders, url, pool, client };
}

test('tail shows each group’s outcome, also for a dead-letter topic and for a consumer with its own key', async () => {
  const { client, run, latest } = await start();
  await client.consume({
    ...{ groupId: 'billing', topics: ['orders'], deadLetterTopic: 'billing.dlq' },
    handle({ key }) {
      if (String(key) === 'bad') throw new UnprocessableError('No account', { code: 'NO_ACCOUNT' });
    },
  });
  await client.consume({
    groupId: 'mail',
    topics: ['orders'],
    dedup: { key: ({ offset }) => `at-${offset}` },
    handle() {},
  });
  for (const key of ['good', 'bad']) await client.publish({ topic: 'orders', key, value: { type: 'placed' } });
  await client.publish({ topic: 'billing.dlq', key: 'other', value: {}, delayMs: dayMs });
  await until(async () => (await latest()).events.filter(({ position }) => position).length === 2);
  await run('send', 'orders', '--duplicate', '0:0');
  await run('send', 'orders', '--again', '0:0');
  const config = definitionFlag('orders', 'placed');
  const rowsOf = async (topic: string): Promise<string[]> =>
    (await run('tail', topic, config)).out
      .trim()
      .split('\n')
      .slice(1)
      .map((line) => line.replace(/ +(\d+m )?\d+[ms] /, '').replace(/ +/g, ' '));
  await until(async () =>
    expect(await rowsOf('orders')).toEqual([
      '0:0 placed good billing: handled, mail: handled',
      '0:1 placed bad billing: dead-lettered, mail: handled',
      ' in billing: NO_ACCOUNT: UnprocessableError: No account',
      '0:2 placed good billing: duplicate, mail: handled',
      '0:3 placed good billing: handled, mail: handled',
    ]),
  );
  expect((await rowsOf('billing.dlq'))[0]).toMatch(/^orders:0:1 placed bad billing: dead-lettered/);
});

test('tail of a retry topic follows its events to the dead-letter topic', async () => {
  const { client, run } = await start();
  const handle = () => Promise.reject(new Error('No tax rate'));
  await client.consume({
    groupId: 'billing',
    topics: ['orders'],
    deadLetterTopic: 'billing.dlq',
    retryDelaysMs: [10],
    handle,
  });
  await client.publish({ topic: 'orders', key: 'bad', value: {} });
  await until(async () =>
    expect((await run('tail', 'billing.retry-1')).out).toMatch(/orders:0:0 .* billing: dead-lettered\n.*No tax rate/),
  );
});

test('run-now needs --force outside dev, and the commands that tail prints survive a shell', async () => {
  const { client, url, environment, latest } = await start();
  const keys = ["it's $(false); `x` *", '--force', 'a\nb', 'run sendonce migrate, "now"', '0xab'];
  await client.publish(
    [...keys, 'stays'].map((idempotencyKey) => ({ topic: 'orders', value: {}, idempotencyKey, delayMs: dayMs })),
  );
  const { KAFKA_BROKERS } = environment;
  const { out } = await sendonce(['tail', 'orders', '--postgres', url], { KAFKA_BROKERS });
  const commands = Array.from(out.matchAll(/^ {2}-> sendonce outbox run-now (.*)$/gm), ([, rest]) =>
    execFileSync('sh', ['-c', `printf '%s\\0' ${rest}`], { encoding: 'utf8' })
      .split('\0')
      .slice(0, -1),
  ).slice(0, keys.length);
  const runNow = (...args: string[]) => sendonce(['outbox', 'run-now', ...args]);
  const published = async () =>
    (await latest()).events.filter(({ position }) => position).map(({ businessKey }) => businessKey);

  for (const args of commands)
    expect(await runNow(...args)).toMatchObject({
      code: 2,
      err: expect.stringMatching(/is not a database of "sendonce dev"\. .*add --force/),
    });
  expect((await latest()).events.filter(({ time }) => Date.parse(time!) < Date.now() + dayMs / 2)).toEqual([]);
  for (const args of commands)
    expect(await runNow('--force', ...args)).toMatchObject({ code: 0, out: expect.stringContaining('is due now') });
  await until(async () => expect(await published()).toEqual(keys));
  expect(await runNow('--force', ...commands[0]!)).toMatchObject({
    code: 1,
    out: 'No delayed event has this idempotency key.\n',
  });
  expect((await latest()).events.at(-1)).toMatchObject({ state: 'scheduled', businessKey: 'stays' });
});

test('find shows each tenant’s delayed event, and run-now needs to be told which one is meant', async () => {
  const { client, pool, run } = await start();
  const events = { due: z.object({ customer: z.string() }) };
  const orders = defineTopic('orders', { events, dedup: { tenant: { jsonPointer: '/customer' } } });
  const later = { idempotencyKey: 'rent-1', delayMs: dayMs };
  await client.publish([
    ...['north', 'south'].map((customer) => orders.event('due', { customer }, { ...later, key: customer })),
    { topic: 'other', key: 'plain', value: {}, ...later },
  ]);
  expect((await run('find', 'rent-1')).out).toMatch(/north.*south/s);
  const runNow = (...flags: string[]) => run('outbox', 'run-now', 'rent-1', '--force', ...flags);
  for (const flags of [[], ['--topic', 'orders']])
    expect(await runNow(...flags)).toMatchObject({ code: 2, err: expect.stringContaining('--tenant') });
  expect(await runNow('--topic', 'orders', '--tenant', 'west')).toMatchObject({ code: 1 });
  expect(await runNow('--topic', 'orders', '--tenant', 'south')).toMatchObject({ code: 0 });
  const waiting = "SELECT encode(key, 'escape') AS key FROM sendonce.sendonce_outbox_v4_delayed WHERE due_at > now()";
  expect((await pool.query(`${waiting} ORDER BY 1`)).rows).toEqual([{ key: 'north' }, { key: 'plain' }]);
});

test('tail does not look through all the delayed events of other topics', async () => {
  const { client, pool, latest } = await start();
  await client.publish({ topic: 'orders', key: 'soon', value: {}, delayMs: dayMs });
  await client.publish({ topic: 'orders', key: 'late', value: {}, delayMs: 3 * dayMs });
  await pool.query(`INSERT INTO sendonce.sendonce_outbox_v4_delayed (digest, due_at, topic, headers)
    SELECT int4send(n), now() + interval '2 days', 'other', '[]' FROM generate_series(1, 10000) n`);
  expect((await latest()).events.map(({ key }) => key)).toEqual(['soon']);
});
