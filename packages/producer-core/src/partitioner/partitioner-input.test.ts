import { headerPairs } from '@sendonce/kafka-protocol/record-batch';
import { describe, expect, test } from 'vitest';
import { createProducerPool, lastHeader, type ProducerOptions, type ProducerRecord } from '../index.ts';
import { acknowledgeAll, bench } from '../testkit/producer.testkit.ts';
import { partitionerInput } from './partitioner-input.ts';

const tracing: Partial<ProducerOptions> = {
  hooks: { onRecord: ({ headers }) => ({ headers: [...headerPairs(headers), ['traceparent', 'of this send']] }) },
};

/** What the partitioner gets for one record: after a wait in the pool and for metadata, at once, and in each other method. */
async function inputsOf(record: ProducerRecord, options: Partial<ProducerOptions>): Promise<ProducerRecord[]> {
  const inputs: ProducerRecord[] = [];
  const all = await bench({ ...options, partitioner: (input) => inputs.push(input) * 0 });
  const { producer, runtime } = all;
  acknowledgeAll(all);
  const pool = createProducerPool({ create: async () => producer, runtime });
  await runtime.runUntilSettled(Promise.all([pool.send(record), pool.partitionFor(record)]));
  producer.enqueue(record, () => {});
  await runtime.runUntilSettled(Promise.all([pool.send(record), pool.sendBatch([record])]));
  await producer.partitionFor(record);
  return inputs;
}

describe.each<[string, Partial<ProducerOptions>]>([
  ['without hooks', {}],
  ['with tracing', tracing],
  ['with tracing and idempotencyKey', { ...tracing, idempotencyKey: () => 'payment-1' }],
])('%s, a partitioner gets the same record on every path', (_, options) => {
  test.each<[string, ProducerRecord['headers'], string | undefined]>([
    ['an object', { tenant: '7' }, '7'],
    ['pairs', [['tenant', '7']], '7'],
    ['absent', undefined, undefined],
  ])('if its headers are %s', async (_, headers, tenant) => {
    const record = { topic: 'payments', key: 'a', value: 'v', headers, region: 'north' };
    const inputs = await inputsOf(record, options);

    expect(inputs).toHaveLength(6);
    for (const input of inputs) {
      expect(input).toStrictEqual(inputs.at(-1));
      expect(input).toMatchObject({ key: 'a', region: 'north', timestamp: undefined });
      const pairs = input.headers as [string, string][];
      const read = [Object(pairs).tenant, new Map(pairs).get('tenant'), lastHeader(input, 'tenant')];
      expect(read).toEqual([tenant, tenant, tenant]);
    }
  });
});

test('a partitioner sees a header that the application’s hook has added', async () => {
  const hooks = { onRecord: () => ({ headers: { tenant: '7' } }) };
  const [sent] = await inputsOf({ topic: 'payments', value: 'v' }, { hooks });
  expect(lastHeader(sent!, 'tenant')).toBe('7');
});

test('partitionFor answers for the record as it was at the call, even if it waits', async () => {
  const { producer, runtime } = await bench({ partitioner: (record) => Number(lastHeader(record, 'shard')) });
  const pool = createProducerPool({ create: async () => producer, runtime });
  const headers = { shard: '0' };
  const asked = [pool, producer].map((each) => each.partitionFor({ topic: 'payments', value: null, headers }));
  headers.shard = '9';
  expect(await runtime.runUntilSettled(Promise.all(asked))).toEqual([0, 0]);
});

test('the idempotencyKey function gets an object of headers as an object after a wait in the pool', async () => {
  const seen: unknown[] = [];
  const all = await bench({ idempotencyKey: ({ headers }) => void seen.push(headers) });
  acknowledgeAll(all);
  const pool = createProducerPool({ create: async () => all.producer, runtime: all.runtime });
  const headers = { id: '1', tags: ['a', 'b'] };
  await all.runtime.runUntilSettled(pool.send({ topic: 'payments', value: 'v', headers }));
  expect(seen).toEqual([headers]);
});

describe('the headers that a partitioner gets', () => {
  const headersOf = (headers: ProducerRecord['headers']) =>
    Object(partitionerInput({ topic: 'payments', value: null, headers }).headers);

  test('list the values of a repeated name, as an object of headers does', () => {
    expect(headersOf({ tags: ['a', null, 'c'] }).tags).toEqual(['a', null, 'c']);
  });

  test('have the baggage, but no trace’s IDs', () => {
    const headers = headersOf({ traceparent: 't', 'X-B3-TraceId': 't', baggage: 'tenant=7' });
    expect([...headers]).toEqual([['baggage', 'tenant=7']]);
  });

  test.each(['length', 'find', '0', '5', '__proto__'])('stay pairs if a header is named %s', (name) => {
    const headers = headersOf([[name, '3']]);
    expect(headers.find(() => true)).toEqual([name, '3']);
    expect([headers.length, lastHeader({ headers }, name)]).toEqual([1, '3']);
  });
});
