/**
 * Today's code and the last release must never run one event twice, or skip one. Nor may today's code after 0.12.0, which also stored each
 * record under its aliases.
 */
import { join } from 'node:path';
import { startPostgres, startRedis } from '@sendonce/test-services/databases';
import { checkOutRelease, lastRelease } from '@sendonce/test-services/releases';
import { Redis } from 'ioredis';
import pg from 'pg';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import type { ConsumedMessage, DeduplicatorOptions, DedupStore } from '../src/index.ts';
import { latch } from '../src/testing/latch.ts';
import { messageOf, uniqueName } from '../src/testing/messages.ts';

type Code = typeof import('../src/index.ts') &
  typeof import('../src/postgres/index.ts') &
  typeof import('../src/redis/index.ts');
type Options = Partial<DeduplicatorOptions<DedupStore>>;

const [last, withAliases] = [checkOutRelease(lastRelease), checkOutRelease('3a2cdc08')];
const load = async (src: string): Promise<Code> =>
  Object.assign({}, ...(await Promise.all(['', 'postgres', 'redis'].map((at) => import(join(src, at, 'index.ts'))))));
const code = {
  '0.12.0': await load(join(withAliases.tree, 'packages/consumer-dedup/src')),
  released: await load(join(last.tree, 'packages/consumer-dedup/src')),
  current: await load(join(import.meta.dirname, '../src')),
};
const [postgres, redis] = await Promise.all([startPostgres(), startRedis({ own: true })]);
const pool = new pg.Pool({ connectionString: postgres.url });
const [plain, prefixed] = [new Redis(redis.url), new Redis(redis.url, { keyPrefix: 'app:' })];
for (const name of ['0.12.0', 'released'] as const) await code[name].postgresStore({ pool }).ensureSchema();

afterAll(async () => {
  for (const client of [plain, prefixed]) client.disconnect();
  await pool.end();
  await Promise.all([postgres.close(), redis.close()]);
  for (const release of [last, withAliases]) release.remove();
});

const stores: [string, (code: Code) => DedupStore][] = [
  ['Postgres', ({ postgresStore }) => postgresStore({ pool })],
  ['Redis', ({ redisStore }) => redisStore({ client: plain })],
  ['Redis with unprefixedKeys', ({ redisStore }) => redisStore({ client: prefixed, unprefixedKeys: true })],
];
const aliases: [string, Options][] = [
  ['format 1', { legacyKeys: true }],
  ['the position of an event without its key field', { key: { jsonPointer: '/id' }, onMissingKey: 'use-position' }],
];
const eventOf = (id: number, topic = 'payments'): ConsumedMessage => ({
  ...messageOf(`event-${id}`),
  ...{ topic, offset: id, value: '{}' },
});

describe.each(stores)('on %s', (_, storeOf) => {
  it.each([
    ['0.12.0', 'current'],
    ['released', 'current'],
    ['current', 'released'],
  ] as const)('what the %s code has handled is a duplicate for the %s code, despite newer traits', async (...order) => {
    const options = { namespace: uniqueName('ledger'), onMissingKey: 'use-position', logger() {} } as const;
    const typed = { ...eventOf(0), headers: { 'idempotency-key': 'a', ce_type: 'charged' } };
    const keyless = { ...eventOf(1), headers: {}, key: 'ann', timestamp: 1_000 };
    const statuses: string[] = [];
    for (const [index, name] of order.entries()) {
      await using dedup = code[name].createDeduplicator({ ...options, store: storeOf(code[name]) });
      // The second copies have other bytes, so that only the digest in the note can match them.
      const value = ['{ "a": 1 }', '{"a" :1}'][index];
      const messages = [typed, keyless].map((each) => ({ ...each, value }));
      statuses.push(...(await dedup.processBatch(messages, () => {})).map(({ status }) => status));
    }
    expect(statuses).toEqual(['processed', 'processed', 'duplicate', 'duplicate']);
  });

  describe.each(aliases)('with an alias for %s', (_, options) => {
    function setUp(order: readonly (keyof typeof code)[], more: Options = {}) {
      const all = { namespace: uniqueName('ledger'), keepResult: true, logger() {}, ...options, ...more };
      const [first, second] = order.map((name) =>
        code[name].createDeduplicator({ ...all, store: storeOf(code[name]) }),
      );
      onTestFinished(async () => void (await Promise.all([first!.close(), second!.close()])));
      return { first: first!, second: second! };
    }

    it('what 0.12.0 has handled is skipped with its result, and what it has failed or not seen runs', async () => {
      const { first, second } = setUp(['0.12.0', 'current']);
      await first.process(eventOf(0), () => Promise.reject(new Error('declined')));
      await first.process(eventOf(1), () => 'first');
      await first.close();
      expect(await second.processBatch([eventOf(0), eventOf(1), eventOf(1, 'refunds')], () => {})).toMatchObject([
        { status: 'processed' },
        { status: 'duplicate', first: { result: 'first' } },
        { status: 'processed' },
      ]);
    });

    describe.each([
      ['released', 'current'],
      ['current', 'released'],
    ] as const)('after the %s code, the %s code', (...order) => {
      it('waits for a running event, and then skips it', async () => {
        const { first, second } = setUp(order, { onInProgress: 'report' });
        const [started, finish] = [latch(), latch()];
        const running = first.process(eventOf(0), async () => {
          started.open();
          await finish.opened;
          return 'first';
        });
        await started.opened;
        const meanwhile = await second.process(eventOf(0), () => 'second');
        finish.open();
        expect([meanwhile.status, (await running).status]).toEqual(['in-progress', 'processed']);
        const repeat = await second.process(eventOf(0), () => 'second');
        expect(repeat).toMatchObject({ status: 'duplicate', first: { result: 'first' } });
      });

      it('runs a failed event, and one with a handled key in another topic', async () => {
        const { first, second } = setUp(order);
        await first.process(eventOf(0), () => Promise.reject(new Error('declined')));
        await first.process(eventOf(1), () => {});
        const events = [eventOf(0), eventOf(1), eventOf(1, 'refunds')];
        const statusesOn = async (dedup: typeof first) =>
          (await dedup.processBatch(events, () => {})).map(({ status }) => status);
        expect(await statusesOn(second)).toEqual(['processed', 'duplicate', 'processed']);
        expect(await statusesOn(first)).toEqual(['duplicate', 'duplicate', 'duplicate']);
      });

      it('shares a backlog with it, and each event runs once', async () => {
        const { first, second } = setUp(order);
        const events = Array.from({ length: 20 }, (_, id) => eventOf(id));
        const runs: number[] = [];
        const handle = ({ offset }: ConsumedMessage) => void runs.push(Number(offset));
        const batches = async () => {
          for (let at = 0; at < events.length; at += 5)
            await second.processBatch(events.slice(at, at + 5), (batch) => batch.map(handle));
        };
        const singles = async () => {
          for (const event of events) await first.process(event, handle);
        };
        await Promise.all([batches(), singles()]);
        expect(runs.toSorted((a, b) => a - b)).toEqual([...events.keys()]);
      });
    });
  });
});

it('keys and fingerprints are shared with the last release, and those of 0.12.0 still match', async () => {
  const { current, released } = code;
  const avro = (schema: number, decodedValue: object) => ({ value: Buffer.of(0, 0, 0, 0, schema, 1), decodedValue });
  const byHeader = { value: '{}', headers: { 'idempotency-key': 'a' }, offset: 0 };
  const pairs = [
    [{ value: '{"n":1,"id":"a"}' }, { value: '{ "id": "a", "n": 1 }' }],
    [avro(1, { id: 'a', fee: 0 }), avro(2, { fee: 0, id: 'a' })],
    [byHeader, byHeader],
  ];
  const statusesOf = async (releases: Code[], messages: object[]) => {
    const options = {
      store: current.memoryStore(),
      namespace: 'n',
      key: { jsonPointer: '/id' },
      onMissingKey: 'use-position',
    } as const;
    const statuses: string[] = [];
    for (const [offset, release] of releases.entries()) {
      const message = { topic: 't', partition: 0, offset, key: 'k', ...messages[offset] };
      statuses.push((await release.createDeduplicator(options).process(message, () => {})).status);
    }
    return statuses;
  };
  for (const pair of [...pairs, [avro(1, { id: 'a', fee: 0 }), avro(2, { id: 'a', fee: 0, memo: '' })]])
    for (const old of [code['0.12.0'], released])
      expect(await statusesOf([old, current], pair)).toEqual(['processed', 'duplicate']);
  for (const pair of pairs) expect(await statusesOf([current, released], pair)).toEqual(['processed', 'duplicate']);
});
