import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { createConsumer } from '@sendonce/consumer';
import { createDeduplicator } from '@sendonce/consumer-dedup';
import { postgresStore } from '@sendonce/consumer-dedup/postgres';
import { createOutbox } from '@sendonce/outbox';
import { createProducer } from '@sendonce/producer-core';
import { type RedisService, startRedis } from '@sendonce/test-services/databases';
import { until } from '@sendonce/test-services/until';
import { createKafkaTransport, type KafkaTransportOptions } from '@sendonce/transport-kafka';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { Redis } from 'ioredis';
import { Kysely, PostgresDialect, sql } from 'kysely';
import type { Pool } from 'pg';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { type Client, createClient, joined } from '../src/index.ts';
import { useDatabases } from './databases.testkit.ts';
import { identityOf, underDev } from './dev.testkit.ts';

const newDatabase = useDatabases();
const silent = () => {};

async function start(options: object = {}) {
  const warnings: string[] = [];
  const logger = ({ code, message }: { code?: string | undefined; message: string }) =>
    void (code && warnings.push(`${code} ${message}`));
  const client = (await createClient({ logger, ...options })) as unknown as Client;
  onTestFinished(() => client.close({ timeoutMs: 1_000 }));
  return { client, warnings };
}

/** A stand-in for production, which counts its connections. */
async function startProduction() {
  const production = { address: '', contacts: 0 };
  const server = createServer((socket) => {
    production.contacts++;
    socket.destroy();
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close());
  production.address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  return production;
}

const tablesOf = async (pool: Pool): Promise<number> =>
  (await pool.query("SELECT FROM pg_class WHERE relname LIKE 'sendonce%'")).rowCount!;

describe('under sendonce dev, another broker', () => {
  const refusal =
    /runs under "sendonce dev".*does not connect to 127\.0\.0\.1:\d+\. Read the address from KAFKA_BROKERS/;

  it('is refused by a client before it migrates, whether a variable or the code names it', async () => {
    const [{ pool }, production] = await Promise.all([newDatabase(), startProduction()]);
    const { brokers } = await underDev(await identityOf(pool));
    for (const given of [production.address, [brokers, production.address]])
      await expect(start({ postgres: pool, kafka: { brokers: given } })).rejects.toThrow(refusal);
    vi.stubEnv('KAFKA_BROKERS', production.address);
    await expect(start({ postgres: pool })).rejects.toThrow(refusal);
    await expect(start()).rejects.toThrow(refusal);
    expect([await tablesOf(pool), production.contacts]).toEqual([0, 0]);
  });

  it('is refused for a bare producer or consumer, also if a function names it', async () => {
    const [{ pool }, production] = await Promise.all([newDatabase(), startProduction()]);
    await underDev(await identityOf(pool));
    expect(() => createKafkaTransport({ brokers: [production.address] })).toThrow(refusal);
    const brokers = async () => [production.address];
    await expect(createProducer({ transport: createKafkaTransport({ brokers }) })).rejects.toThrow(refusal);
    const consuming = { groupId: 'billing', topics: ['orders'], handle: silent };
    await expect(createConsumer({ transport: createKafkaTransport({ brokers }), ...consuming })).rejects.toThrow(
      refusal,
    );
    await expect(start({ postgres: pool, kafka: { brokers } })).rejects.toThrow(refusal);
    expect(production.contacts).toBe(0);
  });

  it('is not the development broker under the name localhost, or a memory cluster', async () => {
    const { brokers } = await underDev();
    const { client } = await start({ kafka: { brokers: brokers.replace('127.0.0.1', 'localhost') } });
    await client.ensureTopics({ orders: {} });
    await client.publish({ topic: 'orders', value: 'placed' });
    const kafka = createMemoryCluster({ topics: { orders: {} } });
    await (await start({ kafka })).client.publish({ topic: 'orders', value: 'placed' });
    expect(kafka.records('orders')).toHaveLength(1);
  });

  it('is refused too if the variable is garbled, and accepted if it is blank', async () => {
    onTestFinished(() => void vi.unstubAllEnvs());
    const { address } = await startProduction();
    for (const value of ['1', 'true', 'null', '{"brokers":7}', '{"brokers":"127.0.0.1:0","clusterId":"dev"}', 'yes']) {
      vi.stubEnv('SENDONCE_DEV', value);
      expect(() => createKafkaTransport({ brokers: [address] })).toThrow(/Start the service with "sendonce dev/);
    }
    vi.stubEnv('SENDONCE_DEV', '');
    await expect(createKafkaTransport({ brokers: [address] }).close()).resolves.toBeUndefined();
  });
});

describe('under sendonce dev, the broker’s login', () => {
  const toProduction = vi.fn(() => expect.unreachable('a way to production was used'));

  it.each<[string, (brokers: string) => object]>([
    ['only the address', (brokers) => ({ brokers: [brokers] })],
    ['a function', (brokers) => ({ brokers: async () => brokers })],
    ['a scheme without SASL', (brokers) => ({ brokers: `PLAINTEXT://${brokers}` })],
    ['a scheme with TLS', (brokers) => ({ brokers: `SASL_SSL://${brokers}` })],
    [
      'a login and TLS',
      (brokers) => ({ brokers, ssl: true, sasl: { mechanism: 'plain', username: 'a', password: 'b' } }),
    ],
    [
      'a login from unset variables',
      (brokers) => ({ brokers, sasl: { mechanism: 'scram-sha-512', username: undefined } }),
    ],
    ['OAuth', (brokers) => ({ brokers, sasl: { mechanism: 'oauthbearer', oauthBearerProvider: toProduction } })],
    ['a socket factory', (brokers) => ({ brokers, socketFactory: toProduction })],
    ['an opener', (brokers) => ({ brokers, connectionOpener: { open: toProduction } })],
  ])('serves a client and a bare producer whose code has %s', async (_, optionsOf) => {
    const kafka = optionsOf((await underDev()).brokers) as KafkaTransportOptions;
    const { client } = await start({ kafka });
    await client.ensureTopics({ orders: { partitions: 1 } });
    await using producer = await createProducer({ transport: createKafkaTransport(kafka) });
    expect(await producer.send({ topic: 'orders', value: 'placed' })).toMatchObject({ offset: 0n });
    expect(toProduction).not.toHaveBeenCalled();
  });
});

it('a full development broker tells a sender the remedy, and the outbox’s events wait until a group has read', async () => {
  const { pool } = await newDatabase();
  await underDev(await identityOf(pool), { keptBytes: 20_000, maxBytes: 100_000 });
  const { client } = await start({ postgres: pool });
  await client.ensureTopics({ orders: { partitions: 1 } });
  const send = () => client.producer.send({ topic: 'orders', value: randomBytes(60_000) });
  for (const _ of [1, 2]) await send();
  await expect(send()).rejects.toThrow(/POLICY_VIOLATION.*is full.*let a group read topic "orders"/);
  await client.publish({ topic: 'orders', value: 'waiting' });
  await until(() => expect(client.health().reasons).not.toEqual([]));

  const sizes: number[] = [];
  await client.consume({
    groupId: 'billing',
    topics: ['orders'],
    dedup: false,
    handle: ({ value }) => void sizes.push(value!.length),
  });
  await until(() => expect(sizes).toEqual([60_000, 60_000, 7]));
});

describe('under sendonce dev, another database', () => {
  const refusal = /runs under "sendonce dev", but its Postgres database is not one that the command provides/;

  it('is refused before anything is written, by its name or by its server', async () => {
    const [own, real] = await Promise.all([newDatabase(), newDatabase()]);
    const identity = await identityOf(own.pool);
    for (const database of [identity, `1/${real.name}`, '1/', (await identityOf(real.pool)).slice(0, -1)]) {
      await underDev(database);
      const error = { code: 'CONFIG', fields: ['postgres'], message: expect.stringMatching(refusal) };
      await expect(start({ postgres: real.connect() })).rejects.toMatchObject(error);
    }
    await expect(start({ postgres: real.connect(), kafka: false })).rejects.toThrow(refusal);
    const pool = real.connect();
    const wrapper = { connect: () => pool.connect(), query: pool.query.bind(pool) };
    await expect(start({ postgres: wrapper })).rejects.toThrow(refusal);
    await underDev();
    await expect(start({ postgres: real.connect() })).rejects.toThrow(/provides no Postgres/);
    expect(await tablesOf(real.pool)).toBe(0);
  });

  it('is refused if it does not tell its identity', async () => {
    const { pool, connect, name } = await newDatabase();
    await underDev(await identityOf(pool));
    await pool.query(`CREATE ROLE ${name}; REVOKE EXECUTE ON FUNCTION pg_control_system FROM PUBLIC`);
    await expect(start({ postgres: connect({ options: `-c role=${name}` }) })).rejects.toThrow(refusal);
  });

  it('keeps its events from a bare relay, and gets no keys from a bare deduplicator', async () => {
    const real = await newDatabase();
    const writer = (await start({ postgres: real.pool, kafka: false })).client;
    await writer.publish({ topic: 'orders', value: 'real' });
    const { brokers } = await underDev('1/');
    await (await start()).client.ensureTopics({ orders: {} });

    await using producer = await createProducer({ transport: createKafkaTransport({ brokers }) });
    const outbox = createOutbox({ pool: real.connect(), table: 'sendonce.sendonce_outbox' });
    const logged: string[] = [];
    await using _relay = outbox.startRelay({ producer, logger: ({ message }) => void logged.push(message) });
    await until(() => logged.some((message) => refusal.test(message)));
    expect(await writer.outbox!.stats()).toMatchObject({ backlog: 1 });

    const store = postgresStore({ pool: real.connect(), table: 'sendonce.sendonce_dedup' });
    await using dedup = createDeduplicator({ store, namespace: 'billing' });
    await expect(dedup.ready()).rejects.toThrow(refusal);
  });

  it('is not one of the development server’s, even with a single connection', async () => {
    const { pool, connect } = await newDatabase();
    await underDev((await identityOf(pool)).replace(/\/.*/, '/'));
    const { client, warnings } = await start({ postgres: connect({ max: 1 }) });
    await client.ensureTopics({ orders: {} });
    await client.publish({ topic: 'orders', value: 'placed' });
    await client.idle();
    expect(client.health().relay).toMatchObject({ published: 1 });
    expect(warnings).toEqual([]);
  });

  it('is not a development server that is down', async () => {
    const { connect } = await newDatabase();
    const { address } = await startProduction();
    await underDev('1/');
    const postgres = connect({ connectionString: `postgres://app@${address}/shop` });
    await expect(start({ postgres })).rejects.toMatchObject({ code: 'POSTGRES_UNAVAILABLE' });
  });
});

describe('under sendonce dev, keys in Redis', () => {
  let server: RedisService;
  beforeAll(async () => {
    server = await startRedis();
  });
  afterAll(() => server?.close());

  it('are apart from those of a real consumer and of an earlier reset, but last through a restart', async () => {
    const redis = new Redis(server.url);
    onTestFinished(() => redis.disconnect());
    const groupId = `billing-${crypto.randomUUID()}`;
    const isHandled = async (options: object = {}): Promise<boolean> => {
      const { client } = await start({ redis, ...options });
      await client.ensureTopics({ orders: {} });
      const handle = vi.fn();
      await client.consume({ groupId, topics: ['orders'], handle });
      await client.publish({ topic: 'orders', value: 'placed', idempotencyKey: 'order-7' });
      await client.idle();
      await client.close();
      return handle.mock.calls.length > 0;
    };
    await underDev();
    expect([await isHandled(), await isHandled()]).toEqual([true, false]);
    await underDev();
    expect(await isHandled()).toBe(true);
    vi.unstubAllEnvs();
    expect(await isHandled({ kafka: createMemoryCluster() })).toBe(true);
  });
});

describe('a mistake', () => {
  function watchTerminal(): string[] {
    const shown: string[] = [];
    const listener = ({ code, message }: Error & { code?: string }) => void shown.push(`${code} ${message}`);
    process.on('warning', listener);
    onTestFinished(() => void process.off('warning', listener));
    return shown;
  }
  /** Node emits its warnings on the next tick. */
  const emitted = () => new Promise((resolve) => setImmediate(resolve));
  /** Each call stands for one evaluation of a module. */
  const load = (client: Client, groupId = 'billing') => client.consume({ groupId, topics: ['orders'], handle() {} });

  async function makeAll(pool: Pool, options: object = {}): Promise<string[]> {
    const { client, warnings } = await start({ postgres: pool, ...options });
    await client.ensureTopics({ orders: {} });
    const db = joined(new Kysely({ dialect: new PostgresDialect({ pool: joined(pool) }) }));
    for (const id of ['1', '2']) {
      const route = db.transaction().execute(async (transaction) => {
        await sql`INSERT INTO invoices VALUES (${id})`.execute(transaction);
        await client.publish({ topic: 'orders', value: id });
      });
      await route.catch(() => client.publish({ topic: 'orders', value: id }));
    }
    const handle = () => void pool.query("INSERT INTO invoices VALUES ('1')");
    await client.consume({ groupId: 'billing', topics: ['orders'], handle });
    await client.idle();
    await emitted();
    return warnings;
  }
  const escaped = expect.stringMatching(/^SENDONCE_ESCAPED_WRITE .*did not await a write/);
  const all = [
    expect.stringMatching(/^SENDONCE_ESCAPED_WRITE .*would commit by itself inside your own transaction/),
    escaped,
  ];

  it('of each kind is logged once under sendonce dev, and shown in the terminal', async () => {
    const { pool } = await newDatabase();
    await underDev(await identityOf(pool));
    const shown = watchTerminal();
    expect(await makeAll(pool)).toEqual(all);
    expect(shown).toEqual(all);
  });

  it('is shown once without a logger', async () => {
    const { pool } = await newDatabase();
    await underDev(await identityOf(pool));
    const shown = watchTerminal();
    await makeAll(pool, { logger: undefined });
    expect(shown).toEqual(all);
  });

  it('gets no new warning without sendonce dev', async () => {
    const { pool } = await newDatabase();
    const shown = watchTerminal();
    expect(await makeAll(pool, { kafka: createMemoryCluster() })).toEqual([all[0], escaped]);
    expect(shown).toEqual([]);
  });

  it('is refused when a hot reload repeats the same code, on the same client or a new one', async () => {
    await underDev();
    const [first, second] = [await start(), await start()];
    await first.client.ensureTopics({ orders: {} });
    const earlier = await load(first.client);
    for (const { client } of [first, second])
      await expect(load(client)).rejects.toThrow(/another handler.*hot reload, close/);
    await earlier.close();
    await load(second.client);
  });

  it('is not refused after a close, or for the same function, another group, topic or cluster', async () => {
    await underDev();
    const [earlier, { client, warnings }] = [await start(), await start()];
    await client.ensureTopics({ orders: {}, refunds: {} });
    await load(earlier.client);
    await earlier.client.close();
    await (await load(client)).close();
    await load((await start({ kafka: createMemoryCluster({ topics: { orders: {} } }) })).client);
    await load(client);
    await load(client, 'mail');
    for (const _ of [1, 2]) await client.consume({ groupId: 'billing', topics: ['refunds'], handle: silent });
    expect(warnings).toEqual([]);
  });
});
