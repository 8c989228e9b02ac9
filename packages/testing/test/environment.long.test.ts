/** Services that create their own parts, under `environment()`. A server that counts its connections stands for the developer's. */
// Own process: `environment()` takes over the process’s variables and sockets.
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { PGlite } from '@electric-sql/pglite';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { type Client, createClient, joined } from '@sendonce/client';
import { createConsumer } from '@sendonce/consumer';
import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { postgresStore } from '@sendonce/consumer-dedup/postgres';
import { redisStore } from '@sendonce/consumer-dedup/redis';
import { testBeds } from '@sendonce/foundation';
import { SENDONCE_CLIENT, SendonceModule } from '@sendonce/nestjs';
import { createOutbox } from '@sendonce/outbox';
import { createProducer, createProducerPool } from '@sendonce/producer-core';
import { startPostgres, startRedis } from '@sendonce/test-services/databases';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import { readKafkaSettings } from '@sendonce/transport-kafka/settings';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { Redis } from 'ioredis';
import { Client as Connection, Pool } from 'pg';
import { DataSource } from 'typeorm';
import { afterAll, afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { createTestBed, type TestBed } from '../src/index.ts';

const server = await startPostgres({ own: true });
let strays = 0;
const developers = createServer((socket) => {
  strays++;
  socket.destroy();
});
await once(developers.listen(0, '127.0.0.1'), 'listening');
const { port } = developers.address() as AddressInfo;
const brokers = [`127.0.0.1:${port}`];
const developersUrl = `postgres://developer@${brokers[0]}/development`;
afterAll(() => Promise.all([server.close(), once(developers.close(), 'close')]));

const topics = { orders: {}, invoices: {}, wide: { partitions: 4 } };
const noServer = { topics, postgres: { programs: tmpdir() } };
const threeTests = [1, 2, 3];
const order = { topic: 'orders', value: 'a', idempotencyKey: 'same' };
const quiet = { logger() {} };
const shell = { ...process.env };
let bed: TestBed;

beforeEach(() => {
  Object.assign(process.env, { DATABASE_URL: developersUrl, KAFKA_BROKERS: brokers[0] });
  bed = createTestBed({ topics, postgres: server.url });
  strays = 0;
});
afterEach(async () => {
  await bed.close();
  testBeds.environment.host = null;
  for (const name of Object.keys(process.env)) delete process.env[name];
  Object.assign(process.env, shell);
  expect(strays).toBe(0);
});

const newPool = (): Pool => new Pool({ connectionString: process.env.DATABASE_URL });
const values = (topic: string): unknown[] => bed.kafka.records(topic).map(({ value }) => value);

async function service() {
  const postgres = await bed.environment({ rerunHandlers: true });
  await postgres.query("CREATE TABLE invoices (id text); INSERT INTO invoices VALUES ('seed')");
  const pool = newPool();
  const sendonce = await createClient({ postgres: pool, ...quiet });
  const invoices = async () => (await postgres.query('TABLE invoices')).rows.map(({ id }) => id).sort();
  return { pool, sendonce, invoices };
}

test('a command in a child process can tell that the bed has set its variables', async () => {
  await bed.environment({ postgres: false });
  const { stdout } = await promisify(execFile)(process.execPath, ['-p', 'process.env.SENDONCE_TEST_BED']);
  expect(stdout).toBe('true\n');
});

describe('a client that is created once', () => {
  test('starts each test clean, whatever the last has left behind', async () => {
    const { pool, sendonce, invoices } = await service();
    await sendonce.ensureTopics({ receipts: {} });
    const consumer = await sendonce.consume({
      groupId: 'billing',
      topics: ['orders'],
      async handle({ value }, { client, publish }) {
        if (String(value) === 'bug') throw new Error('a bug');
        await (String(value) === 'escape' ? pool : client).query('INSERT INTO invoices VALUES ($1)', [String(value)]);
        await publish({ topic: 'receipts', value });
      },
    });
    const rejects = async (value: string, error: object) => {
      await sendonce.publish({ ...order, value });
      await expect(bed.idle()).rejects.toMatchObject(error);
    };
    const leftovers = [
      () => rejects('bug', { message: 'a bug' }),
      () => rejects('escape', { code: 'MISTAKE_FOUND', message: expect.stringContaining('environment.long.test.ts') }),
      () => sendonce.publish({ ...order, delayMs: 60_000 }),
      () => Promise.all([bed.kafka.broker(1).kill(), sendonce.publish(order)]),
      () => consumer.pause(),
      async () => (await pool.connect()).query("BEGIN; INSERT INTO invoices VALUES ('open')"),
    ];
    for (const leave of leftovers) {
      await bed.reset();
      await leave();
      await bed.reset();
      await sendonce.outbox!.makeDue();
      await sendonce.publish([order, order]);
      await bed.idle();
      expect([await invoices(), values('orders'), values('receipts')]).toEqual([['a', 'seed'], ['a', 'a'], ['a']]);
    }
  });

  test.each([
    ['a server', () => bed.environment().then(newPool), {}],
    ['a table with an unusual name', () => bed.environment().then(newPool), { outbox: { table: 'Events' } }],
    ['its own PGlite', () => bed.environment({ postgres: false }).then(() => new PGlite()), {}],
  ])('has the delayed events of its start in each test, on %s', async (_, open, options) => {
    const sendonce = await createClient({ postgres: (await open()) as Pool, ...options, ...quiet });
    const monthly = { topic: 'orders', key: 'k', value: String.raw`it's \ é`, idempotencyKey: 'bill-1', delayMs: 3e9 };
    await sendonce.publish(monthly);
    await sendonce.transaction(({ publish }) => publish({ topic: 'orders', value: 'weekly', at: Date.now() + 6e8 }));
    await bed.reset();
    expect(await sendonce.cancel('bill-1')).toBe(true);
    await sendonce.publish({ ...order, delayMs: 60_000 });
    for (const _ of [1, 2]) {
      await bed.reset();
      await bed.idle();
      expect([values('orders'), await bed.makeDue()]).toEqual([[], 2]);
      await bed.idle();
      expect(values('orders')).toEqual(['weekly', monthly.value]);
    }
    await sendonce.close();
    await bed.reset();
  });

  test('has a delayed event of its start once, if a migration has created the outbox', async () => {
    const postgres = await bed.environment();
    const outbox = createOutbox({ pool: postgres, table: 'events' });
    await outbox.ensureSchema();
    const seeding = await postgres.connect();
    await seeding.query('BEGIN');
    await outbox.add(seeding, { topic: 'orders', value: 'seed', delayMs: 3e9 });
    await seeding.query('COMMIT').finally(() => seeding.release());
    const sendonce = await createClient({ postgres: newPool(), outbox: { table: 'events' }, ...quiet });
    await sendonce.publish({ ...order, delayMs: 3e9 });
    for (const _ of [1, 2]) {
      await bed.reset();
      expect(await bed.makeDue()).toBe(2);
    }
  });

  test('finds no extension of an earlier test', async () => {
    const { pool } = await service();
    for (const _ of [1, 2]) {
      await expect(pool.query('CREATE EXTENSION pg_trgm')).resolves.toMatchObject({ command: 'CREATE' });
      await bed.reset();
    }
  });

  test('has its mistakes reported with their lines after a reset', async () => {
    await bed.environment();
    const source = joined(await new DataSource({ type: 'postgres', url: process.env.DATABASE_URL! }).initialize());
    const sendonce = await createClient({ postgres: source, ...quiet });
    await bed.reset();
    await source.transaction(() => sendonce.publish(order)).catch(() => {});
    await expect(bed.idle()).rejects.toThrow(/long\.test\.ts:\d+.*\{ transaction \}/);
  });

  test("has a queue's job reported with its line, however many statements earlier tests have made", async () => {
    await bed.environment();
    const db = joined(newPool());
    const sendonce = await createClient({ postgres: db, ...quiet });
    let queue: Promise<unknown> = Promise.resolve();
    const enqueue = (job: () => unknown) =>
      new Promise((resolve) => {
        queue = queue.then(job).then((result) => setImmediate(resolve, result));
      });
    await sendonce.consume({
      groupId: 'billing',
      topics: ['orders'],
      handle: () => enqueue(() => db.query('SELECT')),
    });
    await sendonce.transaction(async () => {
      for (let count = 0; count < 1_000; count++) await db.query('SELECT');
    });
    await bed.reset();
    await sendonce.publish(order);
    await expect(bed.idle()).rejects.toThrow(/from a queue.*, at .*environment\.long\.test\.ts:\d+/);
  });

  test('has a second handler refused, but keeps two members with one function over a reset', async () => {
    await bed.environment({ postgres: false });
    const consume = (handle: () => void, clientId?: string) =>
      createConsumer({
        transport: createKafkaTransport({ brokers, clientId }),
        groupId: 'g',
        topics: ['orders'],
        handle,
        ...quiet,
      });
    const handle = vi.fn();
    for (const _ of [1, 2]) await consume(handle);
    await bed.reset();
    await expect(consume(() => {})).rejects.toThrow('another handler');
    await consume(() => {}, 'second');
  });

  test('has its handlers run twice with rerunHandlers, and keeps a test’s spy', async () => {
    const { sendonce } = await service();
    const handle = vi.fn();
    await sendonce.consume({ groupId: 'live', topics: ['orders'], from: 'latest', handle });
    const publish = vi.spyOn(sendonce, 'publish');
    for (const count of threeTests) {
      await bed.reset();
      await sendonce.publish(order);
      await bed.idle();
      expect([publish.mock.calls.length, handle.mock.calls.length]).toEqual([count, 2 * count]);
    }
  });

  test('gives all of a test’s events to the consumer that this test has started', async () => {
    await bed.environment();
    const sendonce = await createClient({ postgres: newPool(), ...quiet });
    for (const _ of threeTests) {
      await bed.reset();
      const seen: unknown[] = [];
      await sendonce.consume({
        groupId: 'spy',
        topics: ['wide'],
        handle: ({ partition }) => void seen.push(partition),
      });
      await sendonce.publish([0, 1, 2, 3].map((partition) => ({ topic: 'wide', partition, value: 'x' })));
      await bed.idle();
      expect(seen).toHaveLength(4);
    }
  });

  test('survives a reset during a start that nobody awaits, and makes calls during a reset wait', async () => {
    await bed.environment();
    const handle = vi.fn();
    const starting = createClient({ postgres: newPool(), ...quiet }).then(async (sendonce) => {
      for (const groupId of ['a', 'b']) await sendonce.consume({ groupId, topics: ['orders'], handle });
      return sendonce;
    });
    await bed.reset();
    const sendonce = await starting;
    const reset = bed.reset();
    await vi.waitUntil(() => sendonce.health().state !== 'running', { interval: 1, timeout: 30_000 });
    await Promise.all([sendonce.publish(order), sendonce.producer.send({ topic: 'invoices', value: 'b' }), reset]);
    await bed.idle();
    expect([handle.mock.calls.length, values('invoices')]).toEqual([2, ['b']]);
  });

  test.each([true, false])('lets no handler publish in a later test (with Postgres: %s)', async (hasPostgres) => {
    await bed.environment();
    const sendonce = await createClient({ ...(hasPostgres && { postgres: newPool() }), ...quiet });
    const other = await createClient(quiet);
    const bare = await createProducer({ transport: createKafkaTransport({ brokers }) });
    const [entered, gate, done] = [
      Promise.withResolvers<void>(),
      Promise.withResolvers<void>(),
      Promise.withResolvers<void>(),
    ];
    const late = { topic: 'invoices', value: 'late' };
    const handle = async () => {
      entered.resolve();
      await gate.promise;
      const sends = [sendonce.publish(late), sendonce.producer.send(late), other.publish(late), bare.send(late)];
      await Promise.allSettled(sends);
      done.resolve();
    };
    await sendonce.consume({ groupId: 'billing', topics: ['orders'], handle });
    await sendonce.publish(order);
    await entered.promise;
    await bed.reset();
    gate.resolve();
    await done.promise;
    await bed.idle();
    expect(values('invoices')).toEqual([]);
  });

  test('can shut down after the bed, whose close raises no uncaught error in its connections', async () => {
    const { pool, sendonce } = await service();
    const listener = new Connection();
    await listener.connect();
    const cut = new Promise<void>((resolve) => listener.on('end', resolve));
    await bed.close();
    await cut;
    await sendonce.close();
    await pool.end();
    await expect(createClient(quiet)).rejects.toThrow('The test bed is closed');
  });

  test('needs no overridden provider in a Nest module, which each test may start and close', async () => {
    await bed.environment();
    const useFactory = async () => ({ client: await createClient({ postgres: newPool(), ...quiet }) });
    class App {}
    Module({ imports: [SendonceModule.forRootAsync({ useFactory })] })(App);
    for (const resetsWhileOpen of [true, false]) {
      await bed.reset();
      const app = await NestFactory.createApplicationContext(App, { logger: false });
      if (resetsWhileOpen) await bed.reset();
      const sendonce = app.get<Client>(SENDONCE_CLIENT);
      await sendonce.publish(order);
      await bed.idle();
      expect(values('orders')).toEqual(['a']);
      await app.close();
      await bed.reset();
      expect(sendonce.health().state).toBe('closed');
    }
  });
});

describe('a service without a Postgres server', () => {
  beforeEach(() => {
    bed = createTestBed(noServer);
  });

  test('is told which option to pass', async () => {
    await expect(bed.environment()).rejects.toThrow(/^(?!.*PGlite).*environment\(\{ postgres: false \}\)/);
    await expect(createTestBed({ postgres: PGlite }).environment()).rejects.toThrow('environment({ postgres: false })');
  });

  test.each([
    [undefined, 'UNKNOWN_TOPIC'],
    [true, 'stored'],
  ])('creates a topic only if its transport asks for that (%s)', async (allowAutoTopicCreation, outcome) => {
    bed = createTestBed({ ...noServer, autoCreateTopics: true });
    await bed.environment({ postgres: false });
    const kafka = { brokers, allowAutoTopicCreation };
    const transport = () => createKafkaTransport(kafka);
    const producer = { maxBlockMs: allowAutoTopicCreation ? 60_000 : 100, ...quiet };
    const producers = [
      (await createClient({ kafka, producer, ...quiet })).producer,
      (await createClient({ kafka: { transport }, producer, ...quiet })).producer,
      await createProducer({ transport: transport(), ...producer }),
    ];
    await bed.reset();
    const sends = producers.map((each, index) => each.send({ topic: `new-${index}`, value: 'a' }).then(() => 'stored'));
    expect(await Promise.all(sends.map((each) => each.catch(({ code }) => code)))).toEqual(Array(3).fill(outcome));
  });

  test('has its producer pool restarted without a warning, and no unsent record reaches the next test', async () => {
    await bed.environment({ postgres: false });
    const warn = vi.fn();
    const create = vi.fn(() =>
      createProducer({ transport: createKafkaTransport({ brokers, ssl: true }), logger: { info() {}, warn } }),
    );
    const pool = createProducerPool({ create });
    for (let count = 0; count < 12; count++) {
      await bed.reset();
      const sent = pool.send({ topic: 'orders', value: String(count) });
      await bed.idle();
      expect(values('orders')).toEqual([String(count)]);
      await sent;
    }
    expect([create.mock.calls.length, warn.mock.calls]).toEqual([1, []]);
    bed.kafka.broker(1).kill();
    const unsent = pool.send({ topic: 'orders', value: 'unsent' }).catch(() => 'failed');
    await bed.reset();
    await pool.send({ topic: 'orders', value: 'next' });
    expect([await unsent, values('orders')]).toEqual(['failed', ['next']]);
    await pool.close();
  });

  test('keeps its pool’s hooks on the producer that a reset restarts', async () => {
    await bed.environment({ postgres: false });
    const onRecord = vi.fn();
    const create = () => createProducer({ transport: createKafkaTransport({ brokers }), ...quiet });
    await using pool = createProducerPool({ create, hooks: { onRecord } });
    for (const count of [1, 2]) {
      await pool.send({ topic: 'orders', value: 'a' });
      expect(onRecord).toHaveBeenCalledTimes(count);
      await bed.reset();
    }
  });

  test('has its transactional producer and its bare consumer restarted, and a handler’s error fails idle()', async () => {
    await bed.environment({ postgres: false });
    const transport = () => createKafkaTransport({ brokers });
    const producer = await createProducer({ transport: transport(), transactionalId: 'shop' });
    const handle = vi.fn();
    await createConsumer({ transport: transport(), groupId: 'billing', topics: ['orders'], handle, ...quiet });
    const send = () => producer.transaction((transaction) => transaction.send({ topic: 'orders', value: 'a' }));
    await bed.reset();
    handle.mockRejectedValue(new Error('a bug'));
    await send();
    await expect(bed.idle()).rejects.toThrow('a bug');
    for (const _ of threeTests) {
      await bed.reset();
      handle.mockReset();
      await send();
      await bed.idle();
      expect(handle).toHaveBeenCalledTimes(1);
    }
  });

  test('lets no handler of a bare consumer send in a later test', async () => {
    await bed.environment({ postgres: false });
    const producer = await createProducer({ transport: createKafkaTransport({ brokers }) });
    const [began, gate, late] = [
      Promise.withResolvers<void>(),
      Promise.withResolvers<void>(),
      Promise.withResolvers<unknown>(),
    ];
    await createConsumer({
      transport: createKafkaTransport({ brokers }),
      groupId: 'billing',
      topics: ['orders'],
      ...quiet,
      async handle() {
        began.resolve();
        await gate.promise;
        await producer.send({ topic: 'invoices', value: 'late' }).then(late.resolve, late.resolve);
      },
    });
    await producer.send({ topic: 'orders', value: 'a' });
    await began.promise;
    await bed.reset();
    gate.resolve();
    expect(await late.promise).toBeInstanceOf(Error);
    await producer.send({ topic: 'invoices', value: 'own' });
    expect(values('invoices')).toEqual(['own']);
  });

  test('skips duplicates within a test but not across tests, in Redis and in a consumer’s own store', async () => {
    const redisServer = await startRedis();
    const redis = new Redis(redisServer.url);
    onTestFinished(() => redis.quit().then(() => redisServer.close()));
    await bed.environment({ postgres: false, rerunHandlers: true });
    const sendonce = await createClient({ redis, store: { prefix: 'shop:' }, ...quiet });
    const handle = vi.fn();
    await sendonce.consume({ groupId: 'mail', topics: ['orders'], handle });
    await sendonce.consume({ groupId: 'own', topics: ['orders'], dedup: { store: memoryStore() }, handle });
    for (const count of threeTests) {
      await bed.reset();
      await sendonce.publish([order, order]);
      await bed.idle();
      expect(handle).toHaveBeenCalledTimes(2 * count);
    }
    expect((await redis.keys('*')).filter((key) => !key.startsWith('shop:test-'))).toEqual([]);
  });

  test('skips no duplicates of an earlier test or run, if it is built from the parts', async () => {
    const redisServer = await startRedis();
    const redis = new Redis(redisServer.url);
    onTestFinished(() => redis.quit().then(() => redisServer.close()));
    const message = { topic: 'orders', key: null, value: null, headers: { 'idempotency-key': 'same' } };
    const handled: string[] = [];
    for (const _run of [1, 2]) {
      await bed.close();
      bed = createTestBed(noServer);
      await bed.environment({ postgres: false });
      const inRedis = (namespace: string) => createDeduplicator({ store: redisStore({ client: redis }), namespace });
      const transport = () => createKafkaTransport({ brokers });
      const producer = await createProducer({ transport: transport() });
      const handle = () => void handled.push('consumer');
      await createConsumer({ transport: transport(), groupId: 'g', topics: ['orders'], dedup: inRedis('g'), handle });
      const longest = inRedis('n'.repeat(100));
      const inMemory = createDeduplicator({ store: memoryStore(), namespace: 'kafkajs' });
      const eachMessage = inMemory.eachMessage(() => void handled.push('adapter'));
      for (const _test of [1, 2]) {
        for (const offset of ['0', '1']) {
          await producer.send(message);
          await bed.idle();
          await longest.process(message, () => void handled.push('direct'));
          await eachMessage({ topic: 'orders', partition: 0, message: { ...message, offset } });
        }
        expect(handled.splice(0)).toEqual(['consumer', 'direct', 'adapter']);
        await bed.reset();
      }
      await inMemory.close();
      await bed.reset();
      expect(await inMemory.process(message, handle)).toMatchObject({ error: { code: 'CLOSED' } });
    }
  });

  test("has each test's keys in Redis kept apart without environment() too", async () => {
    const redisServer = await startRedis();
    const redis = new Redis(redisServer.url);
    onTestFinished(() => redis.quit().then(() => redisServer.close()));
    const handle = vi.fn();
    for (const count of [1, 2]) {
      await bed.reset();
      const clients = [
        await bed.client({ redis, ...quiet }),
        await createClient({ kafka: bed.kafka, redis, ...quiet }),
      ];
      for (const sendonce of clients) {
        const consumer = await sendonce.consume({ groupId: 'mail', topics: ['orders'], handle });
        await sendonce.publish(order);
        await bed.idle();
        await consumer.close();
      }
      expect(handle).toHaveBeenCalledTimes(count);
    }
  });

  test('has its own PGlite restored, unless that is on disk', async () => {
    await bed.environment({ postgres: false });
    const postgres = new PGlite();
    await postgres.exec("CREATE TABLE invoices (id text); INSERT INTO invoices VALUES ('seed')");
    const sendonce = await createClient({ postgres, ...quiet });
    await sendonce.consume({
      groupId: 'g',
      topics: ['orders'],
      handle: (_, { client }) => client.query("INSERT INTO invoices VALUES ('a')"),
    });
    for (const _ of threeTests) {
      await bed.reset();
      await sendonce.publish(order);
      await bed.idle();
      expect((await postgres.query('TABLE invoices')).rows).toEqual([{ id: 'seed' }, { id: 'a' }]);
    }
    const onDisk: PGlite = Object.create(postgres, { dataDir: { value: './data' } });
    await expect(createClient({ postgres: onDisk })).rejects.toThrow('has a dataDir');
    await sendonce.close();
    await postgres.close();
    await bed.reset();
  });

  test('is refused a pool', async () => {
    await bed.environment({ postgres: false });
    await expect(newPool().query('SELECT')).rejects.toThrow('there-is-no-throwaway-postgres');
    await expect(createClient({ postgres: new Pool({ port }) })).rejects.toThrow('Remove postgres: false');
  });
});

describe('the developer’s servers', () => {
  test('are not reached through the URLs of a .env file, whose databases stay apart', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'sendonce-env-'));
    const file = `DIRECT_URL=${developersUrl}?schema=shop\nREPORTS_URL=${developersUrl}_reports\nPGSSLMODE=require`;
    writeFileSync(join(folder, '.env'), file);
    const cwd = vi.spyOn(process, 'cwd').mockReturnValue(folder);
    onTestFinished(() => {
      cwd.mockRestore();
      rmSync(folder, { recursive: true });
    });
    const { url, variables } = await bed.environment();
    expect(variables).toMatchObject({ DATABASE_URL: url, DIRECT_URL: `${url}?schema=shop` });
    const program = `for (const name of ['DIRECT_URL', 'REPORTS_URL', 'UNSET']) {
      const pool = new (require('pg').Pool)({ connectionString: process.env[name], allowExitOnIdle: true });
      pool.query('CREATE TABLE by_' + name + ' ()');
    }`;
    await promisify(execFile)(process.execPath, [`--env-file=${folder}/.env`, '-e', program], {
      cwd: import.meta.dirname,
    });
    const tablesOf = async (connectionString?: string) =>
      (
        await new Pool({ connectionString }).query(
          "SELECT tablename FROM pg_tables WHERE tablename ~ '^by_' ORDER BY 1",
        )
      ).rows.map(({ tablename }) => tablename);
    expect([await tablesOf(url), await tablesOf(variables.REPORTS_URL)]).toEqual([
      ['by_direct_url', 'by_unset'],
      ['by_reports_url'],
    ]);
  });

  test('are not reached by a service that is loaded while environment() is pending', async () => {
    Object.assign(process.env, { PGHOST: '127.0.0.1', PGPORT: String(port) });
    const ready = bed.environment();
    for (const early of [newPool(), new Pool()])
      await expect(early.query('SELECT')).rejects.toThrow('await-the-test-bed');
    await ready;
  });

  test('are not reached by a client with other settings, which is told the line to add', async () => {
    const { url } = await bed.environment();
    const database = new URL(url).pathname.slice(1);
    const kafka = { transport: () => createKafkaTransport({ brokers }) };
    for (const options of [{ connectionString: developersUrl }, { host: '127.0.0.1', port, database }]) {
      for (const more of [{}, { kafka }, { kafka: false as const }])
        await expect(createClient({ postgres: new Pool(options), ...more })).rejects.toThrow(
          /has set .*PGHOST.*aliases: \{ DB_HOST: 'PGHOST'/,
        );
    }
    class Options {
      get postgres(): Pool {
        return new Pool({ connectionString: developersUrl });
      }
    }
    await expect(createClient(new Options())).rejects.toThrow('"development"');
  });

  test('are not reached by a bare outbox, whose relay would move their events to the bed’s Kafka', async () => {
    const opening = bed.environment();
    expect(() => createOutbox({ pool: newPool() })).toThrow('Import the service only after environment() has resolved');
    await opening;
    const pool = new Pool({ connectionString: developersUrl });
    expect(() => createOutbox({ pool })).toThrow(/"development" .* aliases/);
    const outbox = createOutbox({ pool: newPool() });
    await outbox.ensureSchema();
    expect(await outbox.stats()).toMatchObject({ backlog: 0 });
  });

  test('are not reached by a client on a memory cluster of its own', async () => {
    await bed.environment();
    const options = { kafka: createMemoryCluster({ topics }), ...quiet };
    const refused = createClient({ ...options, postgres: new Pool({ connectionString: developersUrl }) });
    await expect(refused).rejects.toThrow(/"development".*has not created/);
    for (const postgres of [newPool(), new PGlite()]) await (await createClient({ ...options, postgres })).close();
  });

  test('are not reached through aliased variables, or through an address in the code', async () => {
    const env = Object.assign(process.env, { DB_PORT: String(port), DB_NAME: 'development' });
    await bed.environment({ aliases: { DB_PORT: 'PGPORT', DB_NAME: 'PGDATABASE' } });
    const postgres = new Pool({ host: 'localhost', port: Number(env.DB_PORT), database: env.DB_NAME });
    await (await createClient({ postgres, kafka: { brokers, ssl: true }, ...quiet })).publish(order);
    await bed.idle();
    expect(values('orders')).toEqual(['a']);
  });

  test('stop the tests before a migration can read DB_HOST, and the advised aliases let them run', async () => {
    Object.assign(process.env, {
      DB_HOST: '127.0.0.1',
      DB_PORT: String(port),
      DB_NAME: 'other',
      DB_PASSWORD: 'hunter2',
    });
    await expect(bed.environment()).rejects.toThrow(
      "environment({ aliases: { DB_HOST: 'PGHOST', DB_PORT: 'PGPORT', DB_PASSWORD: 'PGPASSWORD', DB_NAME: 'PGDATABASE' } })",
    );
    const aliases = { DB_HOST: 'PGHOST', DB_PORT: 'PGPORT', DB_PASSWORD: 'PGPASSWORD', DB_NAME: 'PGDATABASE' } as const;
    await bed.environment({ aliases });
    // The variables now spell the bed's URL, as they do for the next test file of the same process.
    const { variables } = await bed.environment();
    expect(process.env.DB_NAME).toBe(variables.PGDATABASE);
  });

  test('keep the events of an outbox whose pool is wrapped', async () => {
    const real = new Pool({ connectionString: server.url });
    onTestFinished(() => real.end());
    const table = 'wrapped_outbox';
    const own = createOutbox({ pool: real, table });
    await own.ensureSchema();
    await real.query(`INSERT INTO ${table} (topic, value) VALUES ('orders', 'real')`);
    await bed.environment();
    const wrapped = (pool: Pool) => ({ connect: () => pool.connect(), query: pool.query.bind(pool) });

    const logged: string[] = [];
    const producer = await createProducer({ transport: createKafkaTransport({ brokers }) });
    const outbox = createOutbox({ pool: wrapped(real), table });
    await using _relay = outbox.startRelay({ producer, logger: ({ message }) => void logged.push(message) });
    const isRefused = () => logged.some((message) => message.includes('which the test bed has not created'));
    await vi.waitUntil(() => isRefused() || values('orders').length > 0, { timeout: 30_000 });
    expect([values('orders'), (await real.query(`TABLE ${table}`)).rowCount]).toEqual([[], 1]);
    await createOutbox({ pool: wrapped(newPool()), table }).ensureSchema();
    await using dedup = createDeduplicator({ store: postgresStore({ pool: wrapped(real) }), namespace: 'billing' });
    await expect(dedup.ready()).rejects.toThrow('which the test bed has not created');
  });

  test('keep their rows when tests run at a workspace’s root, and a package loads its own .env file', async () => {
    const real = new Pool({ connectionString: server.url });
    await real.query('CREATE TABLE customers AS SELECT 1 AS id');
    const root = mkdtempSync(join(tmpdir(), 'sendonce-env-'));
    mkdirSync(join(root, 'shop'));
    writeFileSync(join(root, 'package.json'), '{ "workspaces": ["shop"] }');
    writeFileSync(join(root, 'shop/package.json'), '{}');
    writeFileSync(join(root, 'shop/.env'), `SHOP_URL=${server.url}\nKAFKA_PROPERTIES_FILE=production.properties`);
    const cwd = vi.spyOn(process, 'cwd').mockReturnValue(root);
    onTestFinished(() => {
      cwd.mockRestore();
      rmSync(root, { recursive: true });
      return real.end();
    });
    await bed.environment();
    const migration = `new (require('pg').Pool)({ connectionString: process.env.SHOP_URL, allowExitOnIdle: true })
      .query('DROP TABLE IF EXISTS customers; CREATE TABLE customers (id int)')`;
    const args = [`--env-file=${root}/shop/.env`, '-e', migration];
    await promisify(execFile)(process.execPath, args, { cwd: import.meta.dirname });
    expect((await real.query('TABLE customers')).rows).toEqual([{ id: 1 }]);
    expect(readKafkaSettings().brokers).toBe(process.env.KAFKA_BROKERS);
  });

  test('are not reached through the shell’s PGSERVICE, which libpq refuses if it is empty', async () => {
    process.env.PGSERVICE = 'development';
    await bed.environment();
    expect(process.env).not.toHaveProperty('PGSERVICE');
  });

  test('are not those of the bed, even if its URL relies on the PG… variables', async () => {
    const { hostname, port, username } = new URL(server.url);
    Object.assign(process.env, { PGHOST: hostname, PGPORT: port, PGUSER: username, PGDATABASE: 'postgres' });
    bed = createTestBed({ postgres: 'postgres://' });
    const [first, second] = [await bed.environment(), await bed.environment()];
    expect(second.url).not.toBe(first.url);
    expect((await newPool().query('SELECT current_database() AS name')).rows).toEqual([
      { name: second.variables.PGDATABASE },
    ]);
  });

  test('stop the tests while a client or transport that is older than environment() is open', async () => {
    await using address = await createMemoryCluster().listen();
    const kafka = { brokers: address.brokers };
    const pool = new Pool({ connectionString: server.url });
    onTestFinished(() => pool.end());
    const earlier = [
      () => createClient({ kafka, ...quiet }),
      () => createClient({ kafka: false, postgres: pool, ...quiet }),
      () => createKafkaTransport(kafka),
    ];
    for (const create of earlier) {
      const part = await create();
      await expect(bed.environment()).rejects.toThrow('before environment()');
      await part.close();
    }
    await using _own = await createClient({ kafka: createMemoryCluster(), ...quiet });
    await bed.environment();
  });
});

describe('idle()', () => {
  test('resolves without a client, and rejects for good once a stranger has connected', async () => {
    const { variables } = await bed.environment({ postgres: false });
    await bed.idle();
    await once(connect(Number(variables.KAFKA_BROKERS!.split(':')[1]), '127.0.0.1').resume(), 'close');
    await bed.reset();
    await expect(bed.idle()).rejects.toThrow('child process');
  });

  test('of a second bed without clients rejects while the first runs a service', async () => {
    const second = createTestBed({ topics });
    onTestFinished(() => second.close());
    await bed.environment({ postgres: false });
    await second.idle();
    const sendonce = await createClient(quiet);
    await sendonce.consume({ groupId: 'billing', topics: ['orders'], handle() {} });
    await expect(second.idle()).rejects.toMatchObject({
      code: 'TEST_BED',
      message: expect.stringContaining('another test bed'),
    });
    await second.client(quiet);
    await second.idle();
    await second.reset().then(() => bed.close());
    await second.idle();
  });

  test('rejects for a consumer whose transport is wrapped', async () => {
    await bed.environment({ postgres: false });
    const transport = { ...createKafkaTransport({ brokers }) };
    await using consumer = await createConsumer({ transport, groupId: 'g', topics: ['orders'], handle() {}, ...quiet });
    await consumer.ready();
    await expect(bed.idle()).rejects.toThrow('untilConsumed');
  });

  test('waits for two services and a client of the bed, which a reset closes', async () => {
    const [shop, billing] = [await service(), await service()];
    const insert = (id: string) => `INSERT INTO invoices VALUES ('${id}')`;
    await shop.sendonce.consume({
      groupId: 'shop',
      topics: ['invoices'],
      handle: (_, { client }) => client.query(insert('paid')),
    });
    await billing.sendonce.consume({
      groupId: 'billing',
      topics: ['orders'],
      handle: (_, { publish }) => publish({ topic: 'invoices', value: 'x' }),
    });
    await bed.reset();
    const own = await bed.client(quiet);
    await own.publish(order);
    await bed.idle();
    expect([await shop.invoices(), await billing.invoices()]).toEqual([['paid', 'seed'], ['seed']]);
    await bed.reset();
    expect(own.health().state).toBe('closed');
  });
});
