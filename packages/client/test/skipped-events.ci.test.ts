import { once } from 'node:events';
import { decodeFunctionOf } from '@sendonce/consumer';
import { expect, it } from 'vitest';
import { z } from 'zod';
import { defineTopic } from '../src/index.ts';
import { type Service, type Store, useStores } from './stores.testkit.ts';

const setUp = useStores();
const events = { placed: z.object({ n: z.number() }) };
const orders = defineTopic('orders', { events, tombstones: 'skip' });
const group = { groupId: 'billing', topics: [orders], unknownTypes: 'skip' } as const;
const sharing = { ...group, messagesPerTransaction: 50 };
const parse = (bytes: unknown) => JSON.parse(String(bytes));

/** Sends one record for each letter to one partition: `p` is wanted, `v` has an unknown type, and `-` is a tombstone. */
async function send({ sendonce }: Service, letters: string): Promise<number[]> {
  const records = [...letters].map((letter, n) => {
    const type = letter === 'p' ? 'placed' : 'viewed';
    const value = letter === '-' ? null : JSON.stringify({ type, n });
    return { topic: 'orders', key: 'ann', headers: { type }, value };
  });
  await sendonce.producer.sendBatch(records);
  return [...letters].flatMap((letter, n) => (letter === 'p' ? n : []));
}

const invoicesOf = async ({ rows }: Service) => (await rows()).map(Number).sort((one, other) => one - other);

it.each([
  ['unknown types', 'vppvvppv', {}],
  ['tombstones', '-pp--pp-', {}],
  ['unknown types in a header, with a codec', 'vppvvppv', { type: { header: 'type' }, codec: { decode: parse } }],
])('events share a transaction across %s', async (_, letters, format) => {
  const service = await setUp('Postgres');
  const wanted = await send(service, letters);
  const attempts: number[] = [];
  await service.sendonce.consume({
    ...sharing,
    topics: [defineTopic('orders', { events, tombstones: 'skip', ...format })],
    maxConcurrentHandlers: 1,
    hooks: {
      onConsumerStarted: () => ({ onAttempt: ({ messages }) => void attempts.push(Number(messages[0]!.offset)) }),
    },
    handle: ({ value }, { client }) => client.query('INSERT INTO invoices VALUES ($1)', [value.n]),
  });
  await service.idle();
  expect(await invoicesOf(service)).toEqual(wanted);
  expect((await service.pool.query('SELECT DISTINCT xmin::text FROM invoices')).rowCount).toBe(1);
  expect(attempts).toEqual([0, 1, 2, 3, 4, 5, 6, 7]);
});

it('each wanted event has one effect after a shared transaction with skipped events rolls back', async () => {
  const service = await setUp('Postgres');
  const wanted = await send(service, 'vp-pvpvp-');
  let runs = 0;
  await service.sendonce.consume({
    ...sharing,
    async handle({ value }, { client, publish }) {
      await client.query('INSERT INTO invoices VALUES ($1)', [value.n]);
      await publish({ topic: 'invoices', value: `${value.n}` });
      if (++runs === 3) throw new Error('down');
    },
  });
  await service.idle();
  expect(await invoicesOf(service)).toEqual(wanted);
  expect(service.events().map((event) => Number.parseInt(event, 10))).toEqual(wanted);
});

it.each<Store>(['no store', 'Redis', 'Postgres'])(
  'a restart within a batch that has skipped events neither repeats nor loses an effect with %s',
  async (store) => {
    const service = await setUp(store);
    const wanted = await send(service, 'vp-pvppvp');
    const halfway = Promise.withResolvers<void>();
    let runs = 0;
    const consume = () =>
      service.sendonce.consume({
        ...group,
        async handleBatch(batch, { markDone, signal }) {
          for (const event of batch) {
            signal.throwIfAborted();
            await service.db.query('INSERT INTO invoices VALUES ($1)', [event.value.n]);
            await markDone(event);
            if (++runs === 3) await Promise.all([once(signal, 'abort'), halfway.resolve()]);
          }
        },
      });
    const first = await consume();
    await halfway.promise;
    await first.close();
    await consume();
    await service.idle();
    expect(await invoicesOf(service)).toEqual(wanted);
  },
);

it('a close commits the offsets of a whole shared transaction that has skipped events', async () => {
  const service = await setUp('Postgres');
  const wanted = await send(service, 'pv'.repeat(6));
  const seen: number[] = [];
  const third = Promise.withResolvers<void>();
  const first = await service.sendonce.consume({
    ...sharing,
    maxConcurrentHandlers: 1,
    handle: ({ value }, { signal }) =>
      seen.push(value.n) === 3 && Promise.all([once(signal, 'abort'), third.resolve()]),
  });
  await third.promise;
  await first.close();
  await service.sendonce.consume({ ...group, dedup: false, handle: ({ value }) => seen.push(value.n) });
  await service.idle();
  expect(seen).toEqual(wanted);
});

it('a shared transaction calls a codec again only for the first event that it skips', async () => {
  const service = await setUp('Postgres');
  await send(service, 'vvvpvvvp');
  let calls = 0;
  const codec = { decode: (bytes: unknown) => ++calls && parse(bytes) };
  await service.sendonce.consume({ ...sharing, topics: [defineTopic('orders', { events, codec })], handle() {} });
  await service.idle();
  expect(calls).toBe(9);
});

it.each(['a codec', 'a function that reads memory', 'a function that reads Postgres'] as const)(
  'a shared transaction does not drop an event that %s skips only until an earlier event is handled',
  async (decoder) => {
    const service = await setUp('Postgres');
    await send(service, decoder === 'a codec' ? 'ppp' : 'p-p');
    const seen: bigint[] = [];
    const handling = defineTopic('orders', { events, tombstones: 'handle' });
    const choose = (isKnown: boolean) => decodeFunctionOf<unknown>(isKnown ? handling : orders);
    const unseal = (bytes: unknown) => (parse(bytes).n === 1 && seen.length === 0 ? { type: 'erased' } : parse(bytes));
    const decode: ReturnType<typeof choose> =
      decoder === 'a function that reads memory'
        ? (...record) => choose(seen.length > 0)(...record)
        : async (...record) => choose((await service.rows()).length > 0)(...record);
    await service.sendonce.consume({
      ...sharing,
      topics: ['orders'],
      decode: decoder === 'a codec' ? defineTopic('orders', { events, codec: { decode: unseal } }) : decode,
      unknownTypes: decoder === 'a codec' ? 'skip' : undefined,
      handle: ({ offset }, { client }) => client.query('INSERT INTO invoices VALUES ($1)', [seen.push(offset)]),
    });
    await service.idle();
    expect(seen).toEqual([0n, 1n, 2n]);
  },
);
