/** A different event is never skipped and a repeat never runs, with the deduplicator alone. */
import { startPostgres, startRedis } from '@sendonce/test-services/databases';
import { Redis } from 'ioredis';
import pg from 'pg';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { type ConsumedMessage, createDeduplicator, type DeduplicatorOptions, type DedupStore } from '../src/index.ts';
import { postgresStore } from '../src/postgres/index.ts';
import { redisStore } from '../src/redis/index.ts';
import { uniqueName } from '../src/testing/messages.ts';

const [postgres, redis] = await Promise.all([startPostgres(), startRedis()]);
const pool = new pg.Pool({ connectionString: postgres.url });
const client = new Redis(redis.url);
const table = uniqueName('keys').replaceAll('-', '_');
await postgresStore({ pool, table }).ensureSchema();

afterAll(async () => {
  client.disconnect();
  await pool.end();
  await Promise.all([postgres.close(), redis.close()]);
});

type Options = Partial<DeduplicatorOptions<DedupStore>>;
const at = { topic: 'payments', partition: 0 };

describe.each<[string, () => DedupStore]>([
  ['Postgres', () => postgresStore({ pool, table })],
  ['Redis', () => redisStore({ client })],
])('on %s', (_, storeOf) => {
  function deduplicator(options: Options = {}) {
    const dedup = createDeduplicator({ store: storeOf(), namespace: uniqueName('ledger'), logger() {}, ...options });
    onTestFinished(() => dedup.close());
    return dedup;
  }

  /** Returns each message's status, or else its error's text. */
  async function resultsOf(messages: readonly ConsumedMessage[], options?: Options) {
    const dedup = deduplicator(options);
    const results: string[] = [];
    for (const message of messages) {
      const [outcome] = await dedup.processBatch([{ value: '{"cents":20}', ...message }], () => {}, { at });
      results.push('error' in outcome! ? String(outcome.error) : outcome!.status);
    }
    return results;
  }

  const keyed = (headers: Record<string, string>, key = 'ann') => ({
    key,
    headers: { 'idempotency-key': 'request-1', ...headers },
  });

  it('another record key is a conflict that names the three remedies, but not the key', async () => {
    const [first, second] = await resultsOf([keyed({}), keyed({}, 'bob')]);
    expect(first).toBe('processed');
    expect(second).toMatch(/different record key.*'record-key'.*dedup\.tenant.*fingerprint: false/);
    expect(second).not.toContain('request-1');
  });

  it.each<Options>([{ fingerprint: false }, { fingerprint: ({ value }) => value! }, { scope: 'namespace' }])(
    'another record key is a duplicate where the application has defined what is the same (%#)',
    async (options) => {
      expect(await resultsOf([keyed({}), keyed({}, 'bob')], options)).toEqual(['processed', 'duplicate']);
    },
  );

  it.each(['ce_type', 'ce-type', '__TypeId__', 'type', 'eventType', 'X-Event-Type', 'message_type', '__op'])(
    'another value in the header %s is a conflict',
    async (name) => {
      const types = ['charged', 'charged', 'refunded'].map((type) => keyed({ [name]: type, 'ce.type': 'payment' }));
      const conflict = expect.stringContaining('a different type header');
      expect(await resultsOf(types)).toEqual(['processed', 'duplicate', conflict]);
    },
  );

  it.each([
    ['new trace and request headers', { traceparent: '00-1', 'x-request-id': '2', ce_time: '3', ce_type: 'charged' }],
    ['another content type', { 'content-type': 'text/plain', ce_type: 'charged' }],
    ['the same type in a second header', { eventType: 'charged', ce_type: 'charged' }],
    ['no type header', {}],
  ])('a resend with %s is a duplicate', async (_, headers) => {
    expect(await resultsOf([keyed({ ce_type: 'charged' }), keyed(headers)])).toEqual(['processed', 'duplicate']);
  });

  it('types are not compared with fingerprint: false', async () => {
    const types = ['old.Payment', 'new.Payment'].map((__TypeId__) => keyed({ __TypeId__ }));
    expect(await resultsOf(types, { fingerprint: false })).toEqual(['processed', 'duplicate']);
  });

  it('a message without its topic fails, unless keys are unique across topics or the topic is empty', async () => {
    const twice = async (options: Options, message: ConsumedMessage) => {
      const dedup = deduplicator(options);
      const statusOf = async () => (await dedup.processBatch([message], () => {}))[0];
      return [await statusOf(), await statusOf()];
    };
    const refusal = { reason: 'config', error: { message: expect.stringContaining('Pass { topic, partition }') } };
    const once = [{ status: 'processed' }, { status: 'duplicate' }];
    expect(await twice({}, keyed({}))).toMatchObject([refusal, refusal]);
    expect(await twice({ scope: 'namespace' }, keyed({}))).toMatchObject(once);
    expect(await twice({}, { ...keyed({}), topic: '' })).toMatchObject(once);
  });

  describe('an event that is identified by its position', () => {
    const byPosition = { onMissingKey: 'use-position' } as const;
    const record = (timestamp: unknown, value = '10 EUR', offset = 5) => ({ offset, timestamp, value });

    it.each<[string, Options, string]>([
      ['another value', {}, '20 EUR'],
      ['the same value', {}, '10 EUR'],
      ['a value that is not compared', { fingerprint: false }, '20 EUR'],
    ])('runs once, and so does each later record at its offset, with %s', async (_, options, value) => {
      const records = [record('1000'), record('2000', value), record('3000', value)];
      expect(await resultsOf([...records, ...records], { ...byPosition, ...options })).toEqual([
        ...Array(3).fill('processed'),
        ...Array(3).fill('duplicate'),
      ]);
    });

    it('is a duplicate in whichever form a Kafka client gives its timestamp, or none', async () => {
      const forms = ['1000', 1000, 1000n, new Date(1000), undefined, null, -1, 'unknown'].map((each) => record(each));
      expect(await resultsOf(forms, byPosition)).toEqual(['processed', ...Array(7).fill('duplicate')]);
    });

    it('is a conflict if only its value shows that the offset was reused', async () => {
      const results = await resultsOf([record(1000), record(1000, '20 EUR')], byPosition);
      expect(results).toEqual(['processed', expect.stringContaining('a different payload')]);
    });

    it('keeps its order in a batch whose first offsets were reused', async () => {
      const dedup = deduplicator(byPosition);
      const handled: unknown[] = [];
      const run = (timestamp: number, offsets: number[]) =>
        dedup.processBatch(
          offsets.map((offset) => record(timestamp, `${timestamp}-${offset}`, offset)),
          (messages) => void handled.push(...messages.map(({ value }) => value)),
          { at },
        );
      await run(1, [1, 2]);
      const outcomes = await run(2, [0, 1, 2, 3]);
      expect(outcomes.map(({ status }) => status)).toEqual(Array(4).fill('processed'));
      await run(2, [0, 1, 2, 3]);
      expect(handled).toEqual(['1-1', '1-2', '2-0', '2-1', '2-2', '2-3']);
    });
  });
});
