import { createClient } from '@sendonce/client';
import { UnprocessableError } from '@sendonce/consumer';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import type { Timeline } from '../src/reports/find.ts';
import { createDatabase, logger, sendonce } from './command.testkit.ts';
import { definitionFlag, startCommand, writeConfig } from './config.testkit.ts';

let postgres: PostgresService;
beforeAll(async () => {
  postgres = await startPostgres();
});
afterAll(() => postgres?.close());

const pollOptions = { timeout: 60_000, interval: 200 };
let databases = 0;

async function start(relay?: false) {
  const kafka = createMemoryCluster({ profile: 'kafka-4', topics: { orders: {}, 'billing.dlq': {} } });
  const address = await kafka.listen();
  onTestFinished(() => address.close());
  const { url, pool } = await createDatabase(postgres, `story_${process.pid}_${++databases}`);
  const client = await createClient({ kafka, postgres: pool, logger, ...(relay === false && { relay }) });
  onTestFinished(() => client.close());
  const environment = { KAFKA_BROKERS: address.brokers.join(), DATABASE_URL: url };
  const out = async (args: string): Promise<string> => (await sendonce(args, environment)).out;
  const titles = async (flag: string): Promise<string[]> =>
    (await out(`find order-1 ${flag}`)).match(/^\d+\. .*/gm) ?? [];
  return { kafka, client, pool, url, environment, out, titles };
}

const order = { topic: 'orders', key: 'order-1' };

test('find titles each event with its type and the time since the one before, and hides the rest of its value', async () => {
  const { client, out, titles } = await start();
  const startMs = Date.now() - 3_600_000;
  const send = (afterMs: number, value: object | Buffer, headers = {}) =>
    client.producer.send({
      ...{ ...order, headers, timestamp: startMs + afterMs },
      value: Buffer.isBuffer(value) ? value : JSON.stringify({ ...value, card: 'private' }),
    });
  await send(0, { type: 'placed' });
  await send(250, { type: 'private' }, { ce_type: 'paid\n\u001b[2J' });
  await send(90_250, { type: 'private@example.com' });
  await send(91_250, Buffer.of(0xfe, 0x01));
  await client.publish({ ...order, value: { type: 'overdue', card: 'private' }, delayMs: 9_000_000 });
  expect(await titles('--values')).toEqual([
    '1. placed',
    '2. paid\\u{a}\\u{1b}[2J (250ms later)',
    '3. Event of orders (1m 30s later)',
    '4. Event of orders (1s later)',
    expect.stringMatching(/^5\. overdue \(due in 2h 2\dm\)$/),
  ]);
  const [text, json] = [await out('find order-1'), await out('find order-1 --json')];
  expect(text + json).not.toMatch(/private|placed|overdue/);
  expect(text).toContain(`1. Event of orders\n${new Date(startMs).toISOString()}  in Kafka at orders:0:0\n`);
  const { events }: Timeline = JSON.parse(json);
  expect(events.map(({ type }) => type)).toEqual([null, 'paid\n\u001b[2J', null, null, null]);
  expect(Object.keys(events[0]!).join()).toBe('state,time,topic,key,businessKey,row,position,replayOf,groups,type');
});

test('an event keeps its type when only its dead letter is left', async () => {
  const { kafka, client, out, titles } = await start();
  const handle = () => Promise.reject(new UnprocessableError('No account'));
  await client.consume({ groupId: 'billing', topics: ['orders'], deadLetterTopic: 'billing.dlq', handle });
  await client.publish({ ...order, value: { type: 'placed' } });
  await expect.poll(() => kafka.records('billing.dlq'), pollOptions).toHaveLength(1);
  kafka.partition('orders', 0).deleteRecordsBefore(1);
  expect(await titles(definitionFlag('orders', 'placed'))).toEqual(['1. placed']);
  expect(await out('find order-1 --values')).toMatch(/value +\{"type":"placed"\}/);
  expect(await out('find order-1 --schema sendonce')).toContain('--group billing --schema sendonce, or discard');
});

test('a group that stands at another key’s event does not reveal that event’s field type', async () => {
  const { client, out } = await start();
  await client.producer.send({ topic: 'orders', key: 'order-2', value: '{"type":"Ada Lovelace, private"}' });
  await client.producer.send({ ...order, value: '{"type":"placed"}' });
  const handle = () => Promise.reject(new Error('Down'));
  await (await client.consume({ groupId: 'billing', topics: ['orders'], handle })).ready();
  const text = await out(`find order-1 --json ${definitionFlag('orders', 'placed')}`);
  expect([JSON.parse(text).events[0].groups[0].state, text.includes('private')]).toEqual(['waiting', false]);
});

test.each([
  ['Order Placed', 'order-1'],
  ['s3.object.sha256', 'order-1'],
  ['refunded', 'order-2'],
])('a group that stands at the type %s of %s is advised of that type, and not of a header', async (type, key) => {
  const { client, out } = await start();
  const headers = { ce_type: 'com.shop.event' };
  await client.producer.send({ ...order, key, headers, value: JSON.stringify({ type }) });
  await client.producer.send({ ...order, value: '{"type":"placed"}' });
  const handle = () => Promise.reject(new Error('Down'));
  await (await client.consume({ groupId: 'billing', topics: ['orders'], handle })).ready();
  expect(await out('find order-1 --json')).not.toContain(type);
  const { events }: Timeline = JSON.parse(await out(`find order-1 --json ${definitionFlag('orders', 'placed')}`));
  expect(events).toHaveLength(key === order.key ? 2 : 1);
  for (const { groups } of events)
    expect(groups).toMatchObject([
      { next: { position: { offset: '0' }, type }, remedy: expect.stringContaining(`add "${type}"`) },
    ]);
});

test('find says in plain words that a call is retried, and whether that repeats its effect', async () => {
  const { client, out } = await start();
  await client.consume({
    ...{ groupId: 'billing', topics: ['orders'], holdKeys: true, commitIntervalMs: 10 },
    async handle(_, { call }) {
      await call('charge', () => Promise.reject(Object.assign(new Error('Unavailable'), { retriable: true })));
    },
  });
  for (const type of ['payable', 'shipped']) await client.publish({ ...order, value: { type } });
  const config = definitionFlag('orders', 'payable', 'shipped');
  const find = () => out(`find order-1 ${config}`);
  await expect.poll(find, pollOptions).toMatch(/CALL_WAITING.*shipped.*CALL_WAITING/s);
  const text = await find();
  expect(text).toMatch(/This event is .* old and could not complete a call to another service yet \(CALL_WAITING\)/);
  expect(text).toContain('This event waits behind orders:0:0, an earlier event with the same record key');
  expect(text).toContain('Each retry uses the same call key');
});

test('rows and delayed events show their types however large they are, and outbox status lists the next ten', async () => {
  const { client, pool, url, out, titles } = await start(false);
  await client.publish({ ...order, value: { type: 'invoiced', pdf: 'private'.repeat(20_000) } });
  await client.publish({ ...order, value: Buffer.of(0xfe), headers: { ce_type: 'geprüft' } });
  const config = definitionFlag('orders', 'invoiced', 'overdue');
  expect((await titles(config))[0]).toBe('1. invoiced');
  expect(await titles('--values')).toEqual(['1. invoiced', expect.stringMatching(/^2\. geprüft \(.* later\)$/)]);
  expect(await out('find order-1 --values --json')).toContain('private'.repeat(20_000));

  for (let day = 21; day > 10; day--) {
    const [at, value] = [new Date(`2100-01-${day}`), { type: 'overdue', card: 'private' }];
    await client.publish({ topic: 'orders', key: `order-${day}`, at, value, idempotencyKey: `overdue-${day}` });
  }
  const lines = (await out(`outbox status ${config}`)).trim().split('\n');
  expect([...lines.slice(1, 5), ...lines.slice(-2)]).toEqual([
    'Delayed events: 11.',
    '',
    'DUE                       TYPE     TOPIC   KEY       IDEMPOTENCY KEY',
    '2100-01-11T00:00:00.000Z  overdue  orders  order-11  overdue-11',
    '2100-01-20T00:00:00.000Z  overdue  orders  order-20  overdue-20',
    '... and 1 more',
  ]);
  for (const args of ['outbox status', 'status']) expect(await out(`${args} --json`)).not.toMatch(/private|"overdue"/);

  const role = `counter_${process.pid}`;
  await pool.query(`CREATE ROLE ${role} LOGIN; GRANT USAGE ON SCHEMA sendonce TO ${role};
    GRANT SELECT ON ALL TABLES IN SCHEMA sendonce TO ${role};
    REVOKE SELECT ON sendonce.sendonce_outbox_v4_delayed FROM ${role};
    GRANT SELECT (due_at) ON sendonce.sendonce_outbox_v4_delayed TO ${role}`);
  expect(await out(`outbox status --postgres ${url.replace('postgres@', `${role}@`)}`)).toMatch(
    /2 rows waiting.*\nDelayed events: .*\n$/,
  );
});

test('a definition in --config says where the type is, so a field type with business data stays hidden', async () => {
  const { kafka, client, environment } = await start();
  for (const topic of ['changes', 'pings']) kafka.createTopic(topic);
  const config = writeConfig(
    'sendonce.config.mjs',
    `import { defineTopic } from '@sendonce/client';
    const any = { '~standard': { version: 1, vendor: 'test', validate: (value) => ({ value }) } };
    export const orders = defineTopic('orders', { type: { header: 'kind' }, events: { opened: any } });
    export const changes = defineTopic('changes', { type: { jsonPointer: '/meta/op' }, events: { 'Row updated': any } });
    export const pings = defineTopic('pings', { type: false, events: { pinged: any } });
    export const [none, env] = [null, new Proxy({}, { get() { throw new Error('Unknown variable'); } })];
    export default { migrate: false };`,
  );
  const handle = () => Promise.reject(new UnprocessableError('No account'));
  await client.consume({ groupId: 'billing', topics: ['orders'], deadLetterTopic: 'billing.dlq', handle });
  const value = { type: 'private', meta: { op: 'Row updated' } };
  for (const topic of ['orders', 'changes', 'pings']) {
    await client.publish({ ...order, topic, value, headers: { kind: 'opened' } });
    await client.relay!.flush();
  }
  await client.publish({ ...order, value, headers: { kind: 'closed' }, at: new Date('2100-01-01') });
  await expect.poll(() => kafka.records('billing.dlq'), pollOptions).toHaveLength(1);
  const outs: string[] = [];
  for (const args of ['find order-1', 'dead-letters list billing.dlq', 'outbox status', 'status --json'])
    outs.push((await startCommand([...args.split(' '), '--config', config], environment).ended).out);
  expect(outs).toEqual([
    expect.stringMatching(/^1\. opened\n.*^2\. Row updated .*^3\. pinged .*^4\. closed /ms),
    expect.stringMatching(/No account {2}opened\n/),
    expect.stringContaining('Z  closed  orders'),
    expect.stringMatching(/"type":"closed".*"type":"opened"/),
  ]);
  expect(outs.join()).not.toContain('private');
});
