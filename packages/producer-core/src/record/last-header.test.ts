import { decodeRecordBatch, headerPairs } from '@sendonce/kafka-protocol/record-batch';
import { expect, test } from 'vitest';
import { createProducerPool, lastHeader, type ProducerHooks, partitionForKey, type RecordHeaders } from '../index.ts';
import { bench } from '../testkit/producer.testkit.ts';
import { ScriptedTransport } from '../testkit/scripted-transport.testkit.ts';

const bytes = Uint8Array.of(0xff, 0xfe);

test.each<[string, RecordHeaders | undefined, unknown]>([
  ['text', { tenant: '7' }, '7'],
  ['empty text', { tenant: '' }, ''],
  ['bytes without decoding them', { tenant: bytes }, bytes],
  ['the last of several values', { tenant: ['6', '7'] }, '7'],
  ['undefined for a null value', { tenant: ['6', null] }, undefined],
  ['undefined for a name in another letter case', { Tenant: '7' }, undefined],
  ['undefined without headers', undefined, undefined],
])('lastHeader returns %s, from an object and from pairs', (_, headers, expected) => {
  expect(lastHeader({ headers }, 'tenant')).toBe(expected);
  expect(lastHeader({ headers: headerPairs(headers) }, 'tenant')).toBe(expected);
});

test.each<[string, ProducerHooks]>([
  ['without hooks', {}],
  ['if a hook adds a header', { onRecord: ({ headers }) => ({ headers: [...headerPairs(headers), ['trace', '1']] }) }],
])(
  'with lastHeader, a record that waited gets the same partition and idempotency key as one that did not, %s',
  async (_, hooks) => {
    const { producer, runtime, transport } = await bench(
      {
        partitioner: (record, count) => partitionForKey(lastHeader(record, 'tenant') ?? '', count),
        idempotencyKey: (record) => lastHeader(record, 'payment-id'),
        hooks,
      },
      new ScriptedTransport({ payments: Array(16).fill(1) }),
    );
    const keys: string[] = [];
    transport.onProduce = (sent) => {
      const [record] = decodeRecordBatch(sent.request.partitions[0]!.batch).records;
      keys.push(String(lastHeader(record!, 'idempotency-key')));
      sent.respond();
    };
    const pool = createProducerPool({ create: async () => producer, runtime });
    expect(partitionForKey('7', 16)).not.toBe(partitionForKey('', 16));
    for (const id of ['waited', 'direct']) {
      const sending = pool.send({ topic: 'payments', value: null, headers: { tenant: '7', 'payment-id': id } });
      expect((await runtime.runUntilSettled(sending)).partition).toBe(partitionForKey('7', 16));
    }
    expect(keys).toEqual(['waited', 'direct']);
  },
);
