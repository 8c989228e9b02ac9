import { AsyncLocalStorage } from 'node:async_hooks';
import { PGlite, type Transaction } from '@electric-sql/pglite';
import { type ConsumedMessage, createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { pgliteStore } from '@sendonce/consumer-dedup/postgres';
import type { ProducerRecord } from '@sendonce/producer-core';
import { afterAll, describe, expect, it, vi } from 'vitest';
import { type AddOptions, createOutbox, deriveIdempotencyKey, type OutboxClient } from '../index.ts';

const db = await PGlite.create();
afterAll(() => db.close());
afterAll(() => vi.doUnmock('@sendonce/postgres'));
const store = pgliteStore<Transaction>({ db });
await store.ensureSchema();

let keys: string[] = [];
const hooks = {
  onAdd: ({ headers }: ProducerRecord) =>
    void keys.push(String(new Map(headers as [string, string][]).get('idempotency-key'))),
};
const outbox = createOutbox({ db, hooks });
await outbox.ensureSchema();

const record = (value: string, topic = 'payouts'): ProducerRecord => ({ topic, key: 'k', value });
const message = (id: string, topic = 'payments'): ConsumedMessage => ({
  topic,
  partition: 0,
  offset: id.charCodeAt(0),
  value: 'v',
  headers: { 'idempotency-key': id },
});
const isGenerated = (key: string): boolean => key[14] === '7';

/** Another connection, which accepts every record. */
const elsewhere: OutboxClient = { query: async () => ({ rows: [{ added: '1' }] }) };

async function keysOf(work: () => Promise<unknown>): Promise<string[]> {
  keys = [];
  await work();
  return keys;
}

const stores = { transaction: () => store, lease: () => memoryStore() };
const lost = new Error('lost');

/** Handler calls that fail at their end, so that the same message can be handled again. */
function service(kind: keyof typeof stores, options: object = {}) {
  const dedup = createDeduplicator({
    store: stores[kind](),
    namespace: 'ledger',
    logger() {},
    ...options,
  });
  const call = async (context: object, work: (client: OutboxClient) => Promise<unknown>): Promise<never> => {
    await work('client' in context ? (context.client as Transaction) : elsewhere);
    throw lost;
  };
  return {
    single: (given: ConsumedMessage, work: (client: OutboxClient) => Promise<unknown>) =>
      keysOf(async () => {
        expect(await dedup.process(given, (_, context) => call(context, work))).toMatchObject({ error: lost });
      }),
    batch: (given: ConsumedMessage[], work: (client: OutboxClient) => Promise<unknown>) =>
      keysOf(async () => {
        const outcomes = await dedup.processBatch(given, (_, context) => call(context, work));
        expect(outcomes[0]).toMatchObject({ error: lost });
      }),
  };
}

describe.each(['transaction', 'lease'] as const)('the default key in a handler with a %s store', (kind) => {
  const addOne = (client: OutboxClient) => outbox.add(client, record('1'));

  it('O4: is the same in a repeat, and differs for each record of the message', async () => {
    const add = async (client: OutboxClient): Promise<void> => {
      await outbox.add(client, [record('1'), record('1')]);
      await Promise.all([addOne(client), createOutbox({ db, hooks }).add(client, record('1', 'audit'))]);
    };
    const first = await service(kind).single(message('a'), add);
    expect(new Set(first).size).toBe(4);
    expect(await service(kind).single({ ...message('a'), offset: 7 }, add)).toEqual(first);
  });

  it('differs between messages, topics, tenants and services', async () => {
    const byTenant = service(kind, { tenant: 'record-key' });
    const all = [
      await service(kind).single(message('a'), addOne),
      await service(kind).single(message('b'), addOne),
      await service(kind).single(message('a', 'refunds'), addOne),
      await service(kind, { namespace: 'mail' }).single(message('a'), addOne),
      await byTenant.single({ ...message('a'), key: 'one' }, addOne),
      await byTenant.single({ ...message('a'), key: 'two' }, addOne),
    ];
    expect(new Set(all.flat()).size).toBe(6);
  });

  it('is the same after a retry topic', async () => {
    const { single } = service(kind, { originalTopics: { 'payments.retry': 'payments' } });
    expect(await single(message('a', 'payments.retry'), addOne)).toEqual(await single(message('a'), addOne));
  });

  it('is the same in a batch that names the message, or a copy of it', async () => {
    const { single, batch } = service(kind);
    const [a, b] = [message('a'), message('b')];
    const alone = [...(await single(b, addOne)), ...(await single(a, addOne))];
    const oneByOne = async (client: OutboxClient): Promise<void> => {
      for (const each of [b, { ...a }]) await outbox.add(client, record('1'), { message: each });
    };
    expect(await service(kind).batch([a, b], oneByOne)).toEqual(alone);
    const together = (client: OutboxClient) => outbox.add(client, [record('1'), record('1')], { message: [b, a] });
    expect(await service(kind).batch([a, b], together)).toEqual(alone);
    expect((await batch([a], (client) => outbox.add(client, record('1'), { message: null }))).map(isGenerated)).toEqual(
      [true],
    );
  });

  it('is refused if the message is not named or not the handler’s', async () => {
    const { single, batch } = service(kind);
    const refused = (options?: AddOptions) => (client: OutboxClient) =>
      expect(outbox.add(client, record('1'), options)).rejects.toThrow('Pass { message }');
    const all = [
      await batch([message('a')], refused()),
      await batch([message('b'), message('c')], refused()),
      await single(message('d'), refused({ message: message('z') })),
    ];
    expect(all.flat()).toEqual([]);
  });

  it('is needed for a delayed record in the handled topic, in place of the handled key', async () => {
    const again = { ...record('1', 'payments'), headers: { 'idempotency-key': 'a' }, delayMs: 1 };
    await service(kind).single(message('a'), async (client) => {
      await expect(outbox.add(client, again)).rejects.toThrow('its own idempotency key');
      await outbox.add(client, { ...again, topic: 'payouts' });
    });
  });

  it('gives way to a header and to the idempotencyKey function', async () => {
    const withFunction = createOutbox({
      db,
      hooks,
      idempotencyKey: ({ value }) => (value === '2' ? 'read' : undefined),
    });
    const { single } = service(kind);
    const records = [{ ...record('1'), headers: { 'idempotency-key': 'own' } }, record('2'), record('1')];
    const derived = await single(message('a'), addOne);
    expect(await single(message('a'), (client) => withFunction.add(client, records))).toEqual([
      'own',
      'read',
      ...derived,
    ]);
  });

  it('is not inherited by work that outlives the handler, which is refused if it would have derived one', async () => {
    const ended = Promise.withResolvers<void>();
    let late: Promise<void> | undefined;
    await service(kind).single(message('a'), async () => {
      late = ended.promise.then(() => outbox.add(elsewhere, record('1')));
    });
    ended.resolve();
    const outcome = await keysOf(() => late!).then(
      (added) => added.map(isGenerated),
      ({ code }) => code,
    );
    expect(outcome).toEqual(kind === 'lease' ? 'TRANSACTION_CLOSED' : [true]);
  });

  it('is not taken by other work that runs in the handler’s async context', async () => {
    const { single } = service(kind);
    const [other, own] = await single(message('a'), async (client) => {
      await outbox.add(elsewhere, record('of another request'));
      await addOne(client);
    });
    expect(await single(message('a'), addOne)).toEqual([own]);
    expect(other).not.toBe(own);
  });

  it('is derived by a second copy of the package too', async () => {
    vi.resetModules();
    const copy = (await import('../index.ts')).createOutbox({ db, hooks });
    const { single } = service(kind);
    const both = await single(message('a'), (client) => addOne(client).then(() => copy.add(client, record('1'))));
    expect(both).toEqual(await single(message('a'), (client) => outbox.add(client, [record('1'), record('1')])));
  });

  it('O4: keeps its derivation, since records of earlier releases are in topics', async () => {
    const pinned = {
      transaction: '7e9a8da8-622f-87cb-87d6-04ad18246cca',
      lease: 'b4917e8b-7a53-8728-84fd-1ca6a3b0716b',
    };
    expect(await service(kind).single(message('a'), addOne)).toEqual([pinned[kind]]);
  });
});

it('in the deduplication transaction, a record with a generated ID keeps its key', async () => {
  const add = (id: string) =>
    service('transaction').single(message('a'), (client) => outbox.add(client, { ...record(id), key: id }));
  expect(await add('17')).toEqual(await add('49'));
});

it('an application-wide object that follows the async context gets the key of each message', async () => {
  const current = new AsyncLocalStorage<OutboxClient>();
  const shared: OutboxClient = { query: (sql, values) => (current.getStore() as Transaction).query(sql, values) };
  const { single } = service('transaction');
  for (const id of ['a', 'b']) {
    const [beside, ...inside] = await single(message(id), async (client) => {
      await current.run(elsewhere, () => outbox.add(shared, record('1')));
      await current.run(client, () => Promise.all(['2', '3'].map((value) => outbox.add(shared, record(value)))));
    });
    expect(isGenerated(beside!)).toBe(true);
    expect(inside).toEqual(await single(message(id), (client) => outbox.add(client, [record('2'), record('3')])));
  }
});

it('beside the deduplication transaction, a key is derived only for a named message', async () => {
  const add = (options?: AddOptions) =>
    service('transaction').single(message('a'), () => outbox.add(elsewhere, record('1'), options));
  expect((await add()).map(isGenerated)).toEqual([true]);
  expect(await add({ message: message('a') })).toEqual(await add({ message: message('a') }));
});

it('with a lease store, a repeat that skips a committed step does not reuse its key', async () => {
  const { single } = service('lease');
  const reserved = await single(message('a'), (client) => outbox.add(client, record('reserved')));
  expect(await single(message('a'), (client) => outbox.add(client, record('paid')))).not.toEqual(reserved);
});

it('deriveIdempotencyKey gives the key of add, and none outside a handler', async () => {
  const { single } = service('lease');
  const derived = await single(message('a'), async () => keys.push(deriveIdempotencyKey(record('1'))!));
  expect(derived).toEqual(await single(message('a'), (client) => outbox.add(client, record('1'))));
  expect(deriveIdempotencyKey(record('1'), { message: message('a') })).toBeNull();
});

it.each([{ message: 'a' }, { message: [] }, { message: [undefined] }, { messages: [] }])(
  'refuses the options %j',
  async (options) => {
    await expect(outbox.add(elsewhere, record('1'), options as AddOptions)).rejects.toMatchObject({ code: 'CONFIG' });
  },
);
