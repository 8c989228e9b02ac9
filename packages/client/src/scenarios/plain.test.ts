import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { createClient } from '../index.ts';
import { billing, order, start } from '../testkit/service.testkit.ts';

describe('without a database', () => {
  it('is a plain producer and consumer, and logs that', async () => {
    const { sendonce, kafka, logs } = await start();
    const handle = ({ value }, { publish }) => void publish({ topic: 'invoices', value: value.total });
    await sendonce.consume({ ...billing, handle });
    await sendonce.publish(order('a'));
    await sendonce.idle();
    expect(kafka.records('invoices')).toMatchObject([
      { value: '20', headers: { 'idempotency-key': expect.any(String) } },
    ]);
    expect(logs.map(({ message }) => message)).toContainEqual(expect.stringContaining('at least once'));
    await expect(sendonce.transaction(() => {})).rejects.toThrow('needs the option postgres');
    await expect(sendonce.publish(order('b'), { transaction: {} })).rejects.toThrow('needs the option postgres');
  });

  it('dead-letters a message after its attempts', async () => {
    const { sendonce, kafka } = await start();
    const handle = vi.fn(() => Promise.reject(new Error('declined')));
    await sendonce.consume({ ...billing, handle, deadLetterTopic: 'billing.dlq', attempts: 2 });
    await sendonce.publish(order('a'));
    await sendonce.idle();
    expect([handle.mock.calls.length, kafka.records('billing.dlq').length]).toEqual([2, 1]);
  });

  it('connects by KAFKA_* variables, of which blank ones are unset', async () => {
    const cluster = createMemoryCluster({ topics: { orders: {} } });
    const address = await cluster.listen();
    onTestFinished(() => address.close());
    onTestFinished(() => vi.unstubAllEnvs());
    vi.stubEnv('KAFKA_BROKERS', address.brokers.join());
    vi.stubEnv('KAFKA_SASL_MECHANISM', '');
    vi.stubEnv('KAFKA_SSL', '');
    const { publish, close } = await createClient();
    await publish(order('a'));
    await close();
    expect(cluster.records('orders')).toHaveLength(1);
  });
});

describe('an event', () => {
  const circular = {};
  circular.self = circular;

  it('has its idempotencyKey, not that of headers copied from another message', async () => {
    const { sendonce, kafka } = await start();
    const headers = { 'Idempotency-Key': 'order', tenant: 't' };
    await sendonce.publish(
      ['a', 'b'].map((id) => ({ topic: 'orders', key: 'k', value: 1, headers, idempotencyKey: id })),
    );
    expect(kafka.records('orders').map((record) => record.headers)).toEqual(
      ['a', 'b'].map((id) => ({ tenant: 't', 'idempotency-key': id })),
    );
  });

  it.each([
    ['text', 'a "b"', 'a "b"'],
    ['bytes', Buffer.from('ab'), 'ab'],
    ['a tombstone', null, null],
    ['an object', { at: new Date(0), list: [1] }, '{"at":"1970-01-01T00:00:00.000Z","list":[1]}'],
    ['false', false, 'false'],
  ])('carries %s', async (_, value, sent) => {
    const { sendonce, kafka } = await start();
    await sendonce.publish({ topic: 'orders', value });
    expect(kafka.records('orders')[0].value).toBe(sent);
  });

  it.each([
    [{ value: undefined }, 'value must be'],
    [{ value: { total: Number.NaN } }, '"total" is NaN'],
    [{ value: { items: new Map() } }, '"items" is Map'],
    [{ value: Promise.resolve({}) }, 'it is Promise'],
    [{ value: { user: Object.defineProperty({}, 'then', { value() {} }) } }, '"user" is Promise'],
    [{ value: { id: 1n } }, '"id" is BigInt'],
    [{ value: circular }, 'circular'],
    [{ value: 'a', header: {} }, 'no option "header"'],
    [{ value: 'a', idempotencyKey: ' ' }, 'not blank'],
  ])('that is invalid is refused with those beside it (%#)', async (event, message) => {
    const { sendonce, kafka } = await start();
    await expect(sendonce.publish([order('a'), { topic: 'orders', ...event }])).rejects.toThrow(message);
    await sendonce.idle();
    expect(kafka.records('orders')).toEqual([]);
  });
});

describe('ensureTopics', () => {
  it('can run in several instances at once, and changes no existing topic', async () => {
    const { sendonce, warnings } = await start();
    const topics = { refunds: { partitions: 4 } };
    await Promise.all([sendonce.ensureTopics(topics), sendonce.ensureTopics(topics)]);
    expect(warnings()).toEqual([]);
    await sendonce.ensureTopics({ refunds: { partitions: 8 } });
    const metadata = await sendonce.transport().metadata(['refunds']);
    expect([metadata.topics[0].partitions.length, warnings()]).toEqual([4, ['SENDONCE_TOPIC_DIFFERS']]);
  });

  it('warns of a setting that an existing topic lacks', async () => {
    const { sendonce, logs, warnings } = await start();
    for (const bytes of [2_000, 2_000, 9_000])
      await sendonce.ensureTopics({ small: { config: { 'max.message.bytes': bytes } } });
    expect(warnings()).toEqual(['SENDONCE_TOPIC_DIFFERS']);
    expect(logs.at(-1).message).toContain('max.message.bytes=2000, not 9000');
  });

  it('waits for brokers, and names the option when it gives up', async () => {
    const kafka = createMemoryCluster({ brokers: 1 });
    const [pollOptions, shortTimeout] = [await start({ kafka }), await start({ kafka, waitForBrokersMs: 1 })];
    kafka.broker(1).kill();
    const creating = pollOptions.sendonce.ensureTopics({ refunds: {} });
    await expect(shortTimeout.sendonce.ensureTopics({ refunds: {} })).rejects.toThrow('Gave up after waitForBrokersMs');
    kafka.broker(1).restart();
    await creating;
    expect(kafka.records('refunds')).toEqual([]);
  });

  it('retries when the controller has moved', async () => {
    const { sendonce, kafka } = await start();
    kafka.faults.injectError(protocolErrorCodes.NOT_CONTROLLER, { api: 'createTopics' });
    await sendonce.ensureTopics({ refunds: {} });
    expect(kafka.records('refunds')).toEqual([]);
  });

  it.each([
    [{ refunds: { replicationFactor: 9 } }, /Cannot create topic "refunds": INVALID_REPLICATION_FACTOR/],
    [{ refunds: { numPartitions: 2 } }, /no option "numPartitions"/],
    [{ 'a b': {} }, /not a topic name/],
    [['refunds'], /must be an object/],
  ])('refuses %j', async (topics, message) => {
    const { sendonce } = await start();
    await expect(sendonce.ensureTopics(topics)).rejects.toThrow(message);
  });
});

it.each([
  [{ postgres: 'postgres://user:hunter2@db/app' }, "must be pg's Pool"],
  [{ redis: 'redis://:hunter2@cache' }, 'pass `new Redis(url)`'],
  [{ redis: { sendCommand() {}, options: { password: 'hunter2' } } }, "redis must be ioredis's"],
  [{ kafka: 'user:hunter2@broker' }, 'must be an object'],
  [{ store: 'redis://:hunter2@cache' }, 'must be an object'],
  [{ telemetry: true }, 'createTelemetry'],
  [{ relay: {} }, 'no effect without postgres'],
  [{ producer: { transactionalId: 'a' } }, 'producer.transactionalId'],
  [{ brokers: 'a' }, 'no option "brokers"'],
])('createClient refuses %j, and echoes no secret', async (options, message) => {
  const error = await createClient({ kafka: createMemoryCluster(), ...options }).catch((thrown) => thrown);
  expect(error).toMatchObject({ code: 'CONFIG', message: expect.stringContaining(message) });
  expect(error.message).not.toContain('hunter2');
});

it.each([
  [{ attempts: 3 }, 'needs a deadLetterTopic'],
  [{ deadLetterTopic: 'dlq', attempts: 3, retryDelaysMs: [1] }, 'conflict'],
  [{ deadLetterTopic: 'dlq', onFailure() {} }, 'conflict'],
  [{ dedup: {} }, 'needs a store'],
  [{ handle: undefined }, 'set exactly one'],
  [{ *handle() {} }, 'generator'],
  [{ deadLetter: 'dlq' }, 'no option "deadLetter"'],
])('consume refuses invalid options (%#)', async (options, message) => {
  const { sendonce } = await start();
  await expect(sendonce.consume({ ...billing, ...options })).rejects.toThrow(message);
});
