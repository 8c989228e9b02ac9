import { offsetCommit } from '@sendonce/kafka-protocol';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import { until } from '@sendonce/test-services/until';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, it, vi } from 'vitest';
import { UnprocessableError } from '../src/index.ts';
import { start, useDatabases } from './databases.testkit.ts';

const newDatabase = useDatabases();
const offsets = 'sendonce.sendonce_dedup_offsets';
const loseEffects = `TRUNCATE invoices, ${[0, 1, 2].map((n) => `sendonce.sendonce_dedup_keys_${n}`).join(', ')}`;

type OnCommit = (send: () => Promise<unknown>) => Promise<unknown>;
const refuse: OnCommit = () => Promise.reject(new Error('timed out'));

function tapCommits(transport: ProtocolTransport, onCommit: OnCommit): ProtocolTransport {
  const request = transport.request.bind(transport);
  transport.request = (brokerId, api, ...rest) => {
    const send = () => request(brokerId, api, ...rest);
    return Object.is(api, offsetCommit) ? (onCommit(send) as never) : send();
  };
  return transport;
}

it('with holdKeys, a key goes on after a failover has lost its message, which is then dead-lettered', async () => {
  const { pool } = await newDatabase();
  const kafka = createMemoryCluster({ brokers: 1, topics: { orders: {}, dlq: {} } });
  const { sendonce } = await start(pool, { kafka });
  const invoices = async () => (await pool.query('TABLE invoices')).rows.map(({ id }) => id);
  let hasFailedOver = false;
  await sendonce.consume({
    groupId: 'billing',
    topics: ['orders'],
    holdKeys: true,
    deadLetterTopic: 'dlq',
    async handle({ value }, { client }) {
      if (hasFailedOver && String(value) === 'first') throw new UnprocessableError('The customer is unknown.');
      await client.query('INSERT INTO invoices VALUES ($1)', [String(value)]);
    },
  });
  await sendonce.producer.send({ topic: 'orders', key: 'account', value: 'first' });
  await kafka.untilConsumed('billing', { timeoutMs: 20_000 });

  // The standby is from before the consumer's start, so the commit count begins again below that of the lost message.
  hasFailedOver = true;
  await pool.query(`${loseEffects}, ${offsets}`);
  await sendonce.producer.send({ topic: 'orders', key: 'account', value: 'second' });
  await vi.waitFor(async () => expect(await invoices()).toEqual(['second']), 30_000);
  expect(kafka.records('dlq').map(({ value }) => value)).toEqual(['first']);
});

it('with holdKeys, an owner that cannot commit to Kafka does not hide a failover from the next one', async () => {
  const { pool } = await newDatabase();
  const kafka = createMemoryCluster({ brokers: 1, topics: { orders: {} } });
  const select = async (sql: string) => (await pool.query(sql)).rows.flatMap(Object.values);
  const untilRows = (sql: string, expected: unknown[]) =>
    until(async () => expect(await select(sql)).toEqual(expected), { timeoutMs: 30_000 });
  async function own(failing: readonly string[], transport = () => kafka.transport()) {
    const { sendonce } = await start(pool, { kafka: { transport } });
    await sendonce.consume({
      groupId: 'billing',
      topics: ['orders'],
      holdKeys: true,
      async handle({ key }, { client }) {
        if (failing.includes(String(key))) throw new Error('The provider is down.');
        await client.query('INSERT INTO invoices VALUES ($1)', [String(key)]);
      },
    });
    return sendonce;
  }

  const first = await own(['b']);
  for (const key of ['a', 'b', 'c']) await first.producer.send({ topic: 'orders', key, value: 'ordered' });
  await untilRows('TABLE invoices', ['a', 'c']);
  await first.close();
  await pool.query(`${loseEffects}; UPDATE ${offsets} SET next_offset = greatest(next_offset - 2, 0)`);

  // This owner brings the stored offset back to the group's commit, which still says that c has finished.
  const second = await own(['b', 'c'], () => tapCommits(kafka.transport(), refuse));
  await untilRows(`SELECT next_offset::int FROM ${offsets} WHERE topic = 'orders'`, [1]);
  await second.close({ timeoutMs: 0 });

  await own([]);
  await untilRows('TABLE invoices ORDER BY id', ['a', 'b', 'c']);
});

it.each([
  ['nothing', 0, ['a1', 'a2', 'b1', 'b2', 'c1'], []],
  ['the handled event', 1, ['a1', 'a2', 'b1', 'b2', 'c1'], []],
  ['the handled event and a waiting one', 2, ['a1', 'a2', 'b2', 'c1'], ['orders:0:1. It is lost']],
])(
  'with holdKeys, an event that was handled after the last commit is not reported as lost, when Kafka has deleted %s',
  async (_, logStart, invoices, lost) => {
    const { pool } = await newDatabase();
    const kafka = createMemoryCluster({ brokers: 1, topics: { orders: {} } });
    const untilRows = (sql: string, expected: unknown[]) =>
      until(async () => expect((await pool.query(sql)).rows.flatMap(Object.values)).toEqual(expected));
    const reported: string[] = [];
    let failing = ['a1', 'b1'];
    async function own(transport: () => ProtocolTransport) {
      const { sendonce } = await start(pool, {
        kafka: { transport },
        logger({ code, message }) {
          if (code === 'SENDONCE_WAITING_MESSAGE_DELETED') reported.push(message);
        },
      });
      const consumer = await sendonce.consume({
        groupId: 'billing',
        topics: ['orders'],
        holdKeys: true,
        commitIntervalMs: 20,
        async handle({ value }, { client }) {
          if (failing.includes(String(value))) throw new Error('The provider is down.');
          await client.query('INSERT INTO invoices VALUES ($1)', [String(value)]);
        },
      });
      return { sendonce, consumer };
    }
    let onCommit: OnCommit = (commit) => commit();
    const first = await own(() => tapCommits(kafka.transport(), (commit) => onCommit(commit)));
    const send = (value: string) => first.sendonce.producer.send({ topic: 'orders', key: value[0]!, value });
    for (const value of ['a1', 'b1', 'a2', 'b2']) await send(value);
    const waitingKeys = [{ messages: 2 }, { messages: 2 }];
    await until(() => expect(first.consumer.health().partitions).toMatchObject([{ waitingKeys }]));

    // Kafka accepts one more commit, which says that a1 and b1 wait. A further event makes sure that one is due.
    onCommit = (commit) => {
      onCommit = refuse;
      return commit();
    };
    await send('c1');
    await until(() => onCommit === refuse);
    failing = ['b1', 'a2'];
    await untilRows(`SELECT next_offset::int FROM ${offsets} WHERE topic = 'orders'`, [1]);
    await first.sendonce.close({ timeoutMs: 0 });
    kafka.partition('orders', 0).deleteRecordsBefore(logStart);

    failing = [];
    const second = await own(() => kafka.transport());
    await untilRows('TABLE invoices ORDER BY id', invoices);
    await second.sendonce.close();
    expect(reported).toEqual(lost.map((text) => expect.stringContaining(text)));
  },
);

it.each([
  ['has the finished event', false, {}],
  ['has the finished event', false, { concurrency: 3 }],
  ['has lost the finished event', true, {}],
])('after holdKeys, a consumer without it asks whether the database %s (%s, %o)', async (_, isLost, options) => {
  const { pool } = await newDatabase();
  const kafka = createMemoryCluster({ brokers: 1, topics: { orders: {} } });
  const untilInvoices = (expected: string[]) =>
    until(async () =>
      expect((await pool.query('TABLE invoices ORDER BY id')).rows.map(({ id }) => id)).toEqual(expected),
    );
  async function own(failing: string | null, more: object) {
    const { sendonce } = await start(pool, { kafka });
    await sendonce.consume({
      groupId: 'billing',
      topics: ['orders'],
      ...more,
      async handle({ key }, { client }) {
        if (String(key) === failing) throw new Error('The provider is down.');
        await client.query('INSERT INTO invoices VALUES ($1)', [String(key)]);
      },
    });
    return sendonce;
  }
  const first = await own('a', { holdKeys: true });
  for (const key of ['a', 'b']) await first.producer.send({ topic: 'orders', key, value: 'ordered' });
  await untilInvoices(['b']);
  await first.close();
  // Unless the effect is lost too, its idempotency key has only expired.
  await pool.query(isLost ? `${loseEffects}, ${offsets}` : loseEffects.replace('invoices, ', ''));

  await own(null, options);
  await kafka.untilConsumed('billing', { timeoutMs: 20_000 });
  await untilInvoices(['a', 'b']);
});

it('a group that gains Postgres does not repeat what had finished after an unfinished event', async () => {
  const { pool } = await newDatabase();
  const kafka = createMemoryCluster({ brokers: 1, topics: { orders: {} } });
  const { sendonce } = await start(pool, { kafka });
  const handled: string[] = [];
  const options = { groupId: 'billing', topics: ['orders'], concurrency: 2 };
  const first = await sendonce.consume({
    ...options,
    dedup: false,
    handle({ key }) {
      if (String(key) === 'a') throw new Error('The provider is down.');
      handled.push(String(key));
    },
  });
  for (const key of ['a', 'b']) await sendonce.producer.send({ topic: 'orders', key, value: 'ordered' });
  await until(() => handled.length === 1);
  await first.close();
  await sendonce.consume({ ...options, handle: ({ key }) => void handled.push(String(key)) });
  await kafka.untilConsumed('billing', { timeoutMs: 20_000 });
  expect(handled).toEqual(['b', 'a']);
});
