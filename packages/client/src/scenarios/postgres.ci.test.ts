import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { pgliteStore } from '@sendonce/consumer-dedup/postgres';
import { createOutbox } from '@sendonce/outbox';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { drizzle } from 'drizzle-orm/node-postgres';
import { integer, pgTable, text } from 'drizzle-orm/pg-core';
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import { createClient } from '../index.ts';
import { poolForPGlite } from '../testkit/joined-pool.testkit.ts';
import { bill, billing, idsIn, order, start, useOwnSchema, usePGlite } from '../testkit/service.testkit.ts';
import { expectSkip, expectWaitForDeploy } from '../testkit/typed-topics.testkit.ts';

const postgres = usePGlite();
const schemasOf = async (table) =>
  (await postgres.query('SELECT schemaname FROM pg_tables WHERE tablename = $1', [table])).rows.flatMap(Object.values);

describe('the whole path', () => {
  it('invoices each order once, dead-letters an invalid one, and logs only its guarantee', async () => {
    const { sendonce, kafka, logs, warnings } = await start({ postgres, kafka: createMemoryCluster() });
    await sendonce.ensureTopics({ orders: { partitions: 6 }, invoices: {}, 'billing.dlq': {} });
    const decode = z.object({ id: z.string(), total: z.number() });
    await sendonce.consume({ ...billing, decode, deadLetterTopic: 'billing.dlq' });
    await sendonce.transaction(async ({ client, publish }) => {
      await client.query('INSERT INTO orders VALUES ($1, $2)', ['a', 20]);
      await publish(order('a'));
    });
    const resent = { ...order('b'), idempotencyKey: 'b' };
    await sendonce.publish([resent, resent]);
    await sendonce.idle();
    expect(warnings()).toEqual([]);
    expect(sendonce.health()).toMatchObject({ isLive: true, isReady: true, reasons: [] });

    await sendonce.publish(order('c', 'twenty'));
    await sendonce.idle();
    expect(await idsIn(postgres, 'invoices')).toEqual(['a', 'b']);
    expect(
      kafka
        .records('invoices')
        .map(({ value }) => value)
        .sort(),
    ).toEqual(['{"order":"a"}', '{"order":"b"}']);
    expect(kafka.records('billing.dlq').map(({ key }) => key)).toEqual(['c']);
    expect(logs.map(({ message }) => message)).toContainEqual(expect.stringContaining('exactly one effect'));
  });

  it('gives each group every event, and idle() follows a chain of consumers', async () => {
    const { sendonce } = await start({ postgres });
    const seen = [];
    await sendonce.consume(billing);
    await sendonce.consume({
      groupId: 'audit',
      topics: ['orders', 'invoices'],
      handle: ({ topic }) => seen.push(topic),
    });
    await sendonce.publish(['a', 'b', 'c'].map((id) => order(id)));
    await sendonce.idle();
    expect(await idsIn(postgres, 'invoices')).toEqual(['a', 'b', 'c']);
    expect(seen.sort()).toEqual([...Array(3).fill('invoices'), ...Array(3).fill('orders')]);
  });

  it('runs the Drizzle recipe in a handler and in a transaction', async () => {
    const { sendonce } = await start({ postgres });
    const invoices = pgTable('invoices', { id: text(), total: integer() });
    const insert = (row) => drizzle(poolForPGlite()).insert(invoices).values(row);
    await sendonce.consume({ ...billing, handle: ({ value }) => insert(value) });
    await sendonce.transaction(async ({ publish }) => {
      await insert({ id: 'direct' });
      await publish(order('a'));
    });
    await sendonce.idle();
    expect(await idsIn(postgres, 'invoices')).toEqual(['a', 'direct']);
  });

  it.each([
    ['handle', { handle: bill }],
    [
      'handleBatch',
      {
        handle: undefined,
        handleBatch: async (messages, { publish }) => {
          for (const message of messages) await publish({ topic: 'invoices', value: Math.random() }, { message });
        },
      },
    ],
  ])('%s publishes under the same key when the database has lost the first effect', async (_, handler) => {
    const { sendonce, kafka } = await start({ postgres });
    const consumer = await sendonce.consume({ ...billing, ...handler });
    await sendonce.publish({ ...order('a'), partition: 0 });
    await sendonce.idle();
    await postgres.exec([0, 1, 2].map((index) => `TRUNCATE sendonce.sendonce_dedup_keys_${index}`).join(';'));
    await consumer.seek({ topic: 'orders', partition: 0, to: 'earliest' });
    await sendonce.idle();
    const [first, second] = kafka.records('invoices').map(({ headers }) => headers['idempotency-key']);
    expect(second).toBe(first);
  });

  it('publishes under the same keys whether or not messages share a transaction', async () => {
    const { sendonce, kafka } = await start({ postgres });
    await sendonce.publish(['a', 'b', 'c'].map((id) => ({ ...order(id), partition: 0 })));
    await sendonce.idle();
    for (const messagesPerTransaction of [1, 50]) {
      const groupId = `billing-${messagesPerTransaction}`;
      const dedup = { namespace: 'billing', commitOffsets: false, allowSharedNamespace: true };
      const consumer = await sendonce.consume({ ...billing, groupId, dedup, messagesPerTransaction });
      await sendonce.idle();
      await consumer.close();
      await postgres.exec([0, 1, 2].map((index) => `TRUNCATE sendonce.sendonce_dedup_keys_${index}`).join(';'));
    }
    const keys = kafka.records('invoices').map(({ key, headers }) => `${key} ${headers['idempotency-key']}`);
    expect([keys.length, new Set(keys).size]).toEqual([6, 3]);
    expect((await postgres.query('SELECT DISTINCT xmin::text FROM invoices')).rows).toHaveLength(3 + 1);
  });

  it('moves a failed message through retry topics that it creates', async () => {
    const { sendonce, kafka } = await start({ postgres });
    const attempts = [];
    const handle = async (message, context) => {
      attempts.push(message.topic);
      await bill(message, context);
      throw new Error('declined');
    };
    const options = { ...billing, handle, deadLetterTopic: 'billing.dlq' };
    const consumer = await sendonce.consume({ ...options, retryDelaysMs: [5, 10] });
    await sendonce.publish(order('a'));
    await sendonce.idle();
    expect(attempts).toEqual(['orders', 'billing.retry-1', 'billing.retry-2']);
    expect(kafka.records('billing.dlq')).toHaveLength(1);
    expect(kafka.records('invoices')).toEqual([]);
    await consumer.close();
    expect(sendonce.health()).toMatchObject({ isLive: true, reasons: [] });
  });

  it('takes a retry topic’s options from a source that is created when Kafka returns', async () => {
    const kafka = createMemoryCluster({ brokers: 1 });
    kafka.broker(1).kill();
    const { sendonce, logs } = await start({ kafka, postgres });
    await sendonce.ensureTopics({ orders: { partitions: 4 } });
    await sendonce.consume({ ...billing, deadLetterTopic: 'billing.dlq', retryDelaysMs: [5] });
    kafka.broker(1).restart();
    const isCreated = ({ message }) => message.includes('Created topic "billing.retry-1"');
    await vi.waitFor(() => expect(logs.some(isCreated)).toBe(true), 20_000);
    expect(kafka.partition('billing.retry-1', 3).leader).toBe(1);
  });

  it('deduplicates messages without a business key by position, with one warning', async () => {
    const { sendonce, warnings } = await start({ postgres });
    const consumer = await sendonce.consume(billing);
    for (const id of ['a', 'b'])
      await sendonce.producer.send({ topic: 'orders', partition: 0, value: `{"id":"${id}"}` });
    await sendonce.idle();
    await consumer.seek({ topic: 'orders', partition: 0, to: 'earliest' });
    await sendonce.idle();
    expect(await idsIn(postgres, 'invoices')).toEqual(['a', 'b']);
    expect(warnings()).toEqual(['SENDONCE_POSITION_KEY']);
  });

  it('publishes through the outbox from a consumer that has a lease store of its own', async () => {
    const { sendonce, kafka } = await start({ postgres });
    const handle = (_, { publish, fence }) => publish({ topic: 'invoices', value: fence });
    await sendonce.consume({ ...billing, handle, dedup: { store: memoryStore() } });
    await sendonce.publish([0, 1].map(() => ({ ...order('a'), idempotencyKey: 'a' })));
    await sendonce.idle();
    expect([kafka.records('invoices').length, sendonce.relay.health().published]).toEqual([1, 3]);
  });

  it("calls the telemetry's hooks and the application's for every part", async () => {
    const calls = new Set();
    const hooksOf = (owner) => {
      const hook = (part) => () => void calls.add(`${owner} ${part}`);
      return {
        producerHooks: { onRecord: hook('producer') },
        consumerHooks: { onEvent: hook('consumer') },
        dedupHooks: { onOutcome: hook('dedup') },
        outboxHooks: { onAdd: hook('outbox') },
      };
    };
    const own = hooksOf('own');
    const parts = { producer: { hooks: own.producerHooks }, outbox: { hooks: own.outboxHooks } };
    const { sendonce } = await start({ postgres, telemetry: hooksOf('telemetry'), ...parts });
    await sendonce.consume({ ...billing, hooks: own.consumerHooks, dedup: { hooks: own.dedupHooks } });
    await sendonce.publish(order('a'));
    await sendonce.idle();
    expect(calls.size).toBe(8);
  });
});

it("stores the headers of the application's onAdd and of the telemetry's, also from a class", async () => {
  class Adding {
    #name;
    constructor(name) {
      this.#name = name;
    }
    onAdd({ headers }) {
      return [...headers, [this.#name, 'x']];
    }
  }
  const onAdd = (record) => new Adding('trace').onAdd(record);
  const telemetry = { producerHooks: {}, consumerHooks: {}, dedupHooks: {}, outboxHooks: { onAdd } };
  const { sendonce, kafka } = await start({ postgres, telemetry, outbox: { hooks: new Adding('tenant') } });
  await sendonce.publish(order('a'));
  await sendonce.idle();
  expect(Object.keys(kafka.records('orders')[0].headers).sort()).toEqual(['idempotency-key', 'tenant', 'trace']);
});

describe('a transaction', () => {
  const insert = (client) => client.query("INSERT INTO orders VALUES ('a', 1)");
  const boom = () => Promise.reject(new Error('boom'));

  it.each([
    ['throws', 'boom', boom],
    ['swallows an SQL error', 'TRANSACTION_ENDED', ({ client }) => insert(client).catch(() => {})],
    ['does not await a publish that fails', 'CONFIG', ({ publish }) => void publish({ topic: 'orders' })],
    ["calls the client's own publish, and throws", 'boom', (_, sendonce) => sendonce.publish(order('b')).then(boom)],
    [
      'commits another one, and throws',
      'boom',
      (_, sendonce) => sendonce.transaction(({ publish }) => publish(order('b'))).then(boom),
    ],
  ])('that %s commits neither its row nor its event', async (_, expected, then) => {
    const { sendonce, kafka } = await start({ postgres });
    const failing = sendonce.transaction(async (context) => {
      await insert(context.client);
      await context.publish(order('a'));
      await then(context, sendonce);
    });
    expect(await failing.catch((error) => error.code ?? error.message)).toBe(expected);
    await sendonce.idle();
    expect([await idsIn(postgres, 'orders'), kafka.records('orders')]).toEqual([[], []]);
  });

  it('commits an event that it does not await, and after a publish whose error it handles', async () => {
    const { sendonce, kafka } = await start({ postgres });
    const result = await sendonce.transaction(async ({ publish }) => {
      void publish(order('a'));
      try {
        return await publish({ topic: 'orders', value: { total: 1n } });
      } catch (error) {
        return error.code;
      }
    });
    await sendonce.idle();
    expect([result, kafka.records('orders').length]).toEqual(['CONFIG', 1]);
  });

  it("of another library takes publish's events, and an undefined one is refused", async () => {
    const { sendonce, kafka } = await start({ postgres });
    await postgres.transaction((transaction) => sendonce.publish(order('kept'), { transaction }));
    await postgres.transaction(async (transaction) => {
      await sendonce.publish(order('rolled back'), { transaction });
      await transaction.rollback();
    });
    await expect(sendonce.publish(order('b'), { transaction: undefined })).rejects.toMatchObject({ code: 'CONFIG' });
    await sendonce.idle();
    expect(kafka.records('orders').map(({ key }) => key)).toEqual(['kept']);
  });
});

describe('the tables', () => {
  beforeEach(() => useOwnSchema(postgres));

  it('go into the schema sendonce', async () => {
    await start({ postgres });
    expect([await schemasOf('sendonce_outbox'), await schemasOf('sendonce_dedup_state')]).toEqual([
      ['sendonce'],
      ['sendonce'],
    ]);
  });

  it('in public stay in use, with their rows and a named namespace', async () => {
    const store = pgliteStore({ db: postgres });
    const outbox = createOutbox({ db: postgres });
    await store.ensureSchema();
    await outbox.ensureSchema();
    const records = ['a', 'b'].map((id) => ({
      topic: 'orders',
      value: `{"id":"${id}"}`,
      headers: { 'idempotency-key': id },
    }));
    await postgres.transaction((transaction) => outbox.add(transaction, records));
    await createDeduplicator({ store, namespace: 'ledger' }).process(records[0], () => {});

    const { sendonce } = await start({ postgres });
    await sendonce.consume({ ...billing, dedup: { namespace: 'ledger' } });
    await sendonce.idle();
    expect(await idsIn(postgres, 'invoices')).toEqual(['b']);
    expect([await schemasOf('sendonce_outbox'), await schemasOf('sendonce_dedup_state')]).toEqual([
      ['public'],
      ['public'],
    ]);
  });

  it('in public are not abandoned with their keys when one of them is dropped', async () => {
    const store = pgliteStore({ db: postgres });
    await store.ensureSchema();
    await createDeduplicator({ store, namespace: 'n' }).process(
      { topic: 't', headers: { 'idempotency-key': 'a' } },
      () => {},
    );
    await postgres.exec('DROP TABLE sendonce_dedup_state CASCADE');
    await expect(start({ postgres })).rejects.toMatchObject({ code: 'STORE_SETUP' });
  });

  describe('in both schemas', () => {
    beforeEach(async () => (await start({ postgres })).sendonce.close());
    const addRow = () => postgres.exec("INSERT INTO public.sendonce_outbox (topic) VALUES ('orders')");

    it('are accepted while those in public are empty, or a relay is sending their rows', async () => {
      await createOutbox({ db: postgres }).ensureSchema();
      await pgliteStore({ db: postgres }).ensureSchema();
      const { kafka, warnings } = await start({ postgres });
      expect(warnings()).toEqual([]);
      await addRow();
      await postgres.exec(`DELETE FROM public.sendonce_outbox_lease;
        INSERT INTO public.sendonce_outbox_lease (holder, expires_at) VALUES ('old', now() + '1 hour')`);
      await start({ postgres, kafka });
    });

    it('are refused if events wait in public, until an option chooses', async () => {
      await createOutbox({ db: postgres }).ensureSchema();
      await addRow();
      await expect(start({ postgres })).rejects.toThrow('outbox.table');
      const { kafka } = await start({ postgres, outbox: { table: 'sendonce.sendonce_outbox' } });
      await start({ postgres, kafka, schema: 'sendonce' });
    });

    it('are refused if public has keys, until an option chooses', async () => {
      const store = pgliteStore({ db: postgres });
      await store.ensureSchema();
      const message = { topic: 't', headers: { 'idempotency-key': 'a' } };
      await createDeduplicator({ store, namespace: 'n' }).process(message, () => {});
      await expect(start({ postgres })).rejects.toThrow('store.table');
      await start({ postgres, store: { table: 'public.sendonce_dedup' } });
    });
  });

  it('are not created with migrate: false, and their absence is reported', async () => {
    const { sendonce } = await start({ postgres, migrate: false });
    await expect(sendonce.publish(order('a'))).rejects.toMatchObject({ code: 'OUTBOX_NOT_MIGRATED' });
    await expect(sendonce.consume(billing)).rejects.toMatchObject({ code: 'STORE_SETUP' });
    expect(await schemasOf('sendonce_outbox')).toEqual([]);
  });
});

describe('health and idle', () => {
  it('accepts events while Kafka is down, says so, and publishes them when it returns', async () => {
    const kafka = createMemoryCluster({ brokers: 1, topics: { orders: {} } });
    kafka.broker(1).kill();
    const { sendonce, warnings } = await start({ postgres, kafka });
    await sendonce.publish(order('a'));
    expect(sendonce.health()).toMatchObject({ isReady: true, reasons: [expect.stringMatching(/^Kafka: /)] });
    expect(warnings()).toContain('SENDONCE_WAITING_FOR_BROKERS');
    await expect(sendonce.idle({ timeoutMs: 300 })).rejects.toThrow(/After 300 ms, .* Kafka: /);
    kafka.broker(1).restart();
    await sendonce.idle();
    expect(kafka.records('orders')).toHaveLength(1);
  });

  it("starts the README's service while Kafka is down, and completes it when Kafka returns", async () => {
    await useOwnSchema(postgres);
    const cluster = createMemoryCluster({ brokers: 1 });
    const address = await cluster.listen();
    onTestFinished(() => address.close());
    cluster.broker(1).kill();
    const { sendonce, logs } = await start({ postgres, kafka: { brokers: address.brokers } });
    await sendonce.ensureTopics({ orders: { partitions: 2 }, invoices: {}, 'billing.dlq': {} });
    await sendonce.consume({ ...billing, deadLetterTopic: 'billing.dlq', retryDelaysMs: [10] });
    await sendonce.publish(order('a'));
    expect(sendonce.health()).toMatchObject({ isReady: true, consumers: [{ canHandle: false }] });
    expect(JSON.stringify([logs.map(({ message }) => message), sendonce.health()])).not.toContain('waitForBrokersMs');
    cluster.broker(1).restart();
    await vi.waitFor(() => expect(cluster.records('invoices')).toHaveLength(1), 25_000);
    expect(await idsIn(postgres, 'invoices')).toEqual(['a']);
  });

  it('stays ready while a topic is missing, and names it', async () => {
    const { sendonce } = await start({ postgres });
    await sendonce.consume({ ...billing, topics: ['refunds'] });
    await vi.waitFor(() => expect(sendonce.health().reasons.join()).toMatch(/Group billing: .*refunds/), 20_000);
    expect(sendonce.health().isReady).toBe(true);
  });

  it('idle() names a failed outbox row at once', async () => {
    const { sendonce } = await start({ postgres });
    await sendonce.ensureTopics({ small: { config: { 'max.message.bytes': 200 } } });
    await sendonce.publish({ topic: 'small', value: 'x'.repeat(500) });
    await expect(sendonce.idle()).rejects.toThrow(/Outbox row \d+ for topic small has failed/);
  });
});

describe('close', () => {
  it('finishes a running handler and publishes its event, also by Symbol.asyncDispose', async () => {
    const { sendonce, kafka } = await start({ postgres });
    const [entered, released] = [Promise.withResolvers(), Promise.withResolvers()];
    const handle = async (message, context) => {
      entered.resolve();
      await released.promise;
      await bill(message, context);
    };
    await sendonce.consume({ ...billing, handle });
    await sendonce.publish(order('a'));
    await entered.promise;
    const closing = sendonce[Symbol.asyncDispose]();
    expect(sendonce.health()).toMatchObject({ isLive: true, isReady: false });
    released.resolve();
    await closing;
    expect(kafka.records('invoices')).toHaveLength(1);
    expect(sendonce.health()).toMatchObject({ isLive: false, state: 'closed' });
    await expect(sendonce.publish(order('b'))).rejects.toMatchObject({ code: 'CLIENT_CLOSED' });
    await expect(sendonce.consume(billing)).rejects.toMatchObject({ code: 'CLIENT_CLOSED' });
  });

  it('inside a handler does not wait for itself', async () => {
    const { sendonce, kafka, warnings } = await start({ postgres });
    const called = Promise.withResolvers();
    const handle = async (message, context) => {
      await sendonce.close();
      await bill(message, context);
      called.resolve();
    };
    await sendonce.consume({ ...billing, handle });
    await sendonce.publish(order('a'));
    await called.promise;
    await sendonce.close();
    expect([kafka.records('invoices').length, warnings()]).toEqual([1, []]);
  });

  it('ends a consume() that waits for brokers', async () => {
    const kafka = createMemoryCluster({ brokers: 1 });
    kafka.broker(1).kill();
    const { sendonce } = await start({ postgres, kafka, waitForBrokersMs: 600_000 });
    const results = [sendonce.consume(billing), sendonce.ensureTopics({ orders: {} })].map((call) =>
      call.catch(({ code }) => code),
    );
    await sendonce.close();
    expect(await Promise.all(results)).toEqual(['CLIENT_CLOSED', 'CLIENT_CLOSED']);
  });
});

it.each([
  [{ producer: { lingerMs: -1 } }, 'lingerMs'],
  [{ producer: { acks: 1, idempotence: false } }, 'acks'],
  [{ relay: { leaseMs: 1 } }, 'leaseMs'],
  [{ outbox: { tabel: 'x' } }, 'tabel'],
  [{ store: { prefix: 'x' } }, 'prefix'],
])('createClient refuses the invalid option of a part: %j', async (options, name) => {
  await expect(createClient({ kafka: createMemoryCluster(), postgres, ...options })).rejects.toThrow(name);
});

describe('in shared transactions, an event of an unknown type', () => {
  const options = { messagesPerTransaction: 10, commitIntervalMs: 0 };
  it('waits for a deploy', () => expectWaitForDeploy({ postgres }, options));
  it('can be skipped', () => expectSkip({ postgres }, options));
});
