import { ConfigError } from '@sendonce/foundation';
import { decodeRecordBatch } from '@sendonce/kafka-protocol/record-batch';
import { watch } from '@sendonce/test-services/outcome';
import { describe, expect, test } from 'vitest';
import { SendBatchError } from '../api/send-batch.ts';
import { bench } from '../testkit/producer.testkit.ts';
import type { ScriptedTransport } from '../testkit/scripted-transport.testkit.ts';
import type { IdempotencyKeyReader } from './idempotency-key.ts';
import type { ProducerRecord } from './record.ts';

const payment = (value: string, more: Partial<ProducerRecord> = {}): ProducerRecord => ({
  topic: 'payments',
  value,
  ...more,
});

const ofValue: IdempotencyKeyReader = ({ value }) => `payment-${value}`;

/** The headers of each record that was sent, values as text. */
function sentHeaders(transport: ScriptedTransport): [string, string | null][][] {
  const { records } = decodeRecordBatch(Buffer.from(transport.only().batch.hex, 'hex'));
  return records.map(({ headers }) =>
    headers.map(([name, value]) => [String(name), value === null ? null : String(value)]),
  );
}

async function headersOf(
  record: ProducerRecord,
  idempotencyKey: IdempotencyKeyReader,
): Promise<[string, string | null][]> {
  const { producer, runtime, transport } = await bench({ idempotencyKey });
  watch(producer.send(record));
  await runtime.settle();
  return sentHeaders(transport)[0]!;
}

describe('D1: the producer’s idempotencyKey function', () => {
  test('the producer appends the function’s result as the idempotency-key header, whether the record’s headers are an object or pairs', async () => {
    expect(await headersOf(payment('a'), ofValue)).toEqual([['idempotency-key', 'payment-a']]);
    expect(await headersOf(payment('a', { headers: { trace: ['1', '2'] } }), ofValue)).toEqual([
      ['trace', '1'],
      ['trace', '2'],
      ['idempotency-key', 'payment-a'],
    ]);
    expect(await headersOf(payment('a', { headers: [['trace', null]] }), ofValue)).toEqual([
      ['trace', null],
      ['idempotency-key', 'payment-a'],
    ]);
  });

  test('may return bytes, or undefined to set no header', async () => {
    expect(await headersOf(payment('a'), () => Buffer.from('bytes'))).toEqual([['idempotency-key', 'bytes']]);
    expect(await headersOf(payment('a'), () => undefined)).toEqual([]);
  });

  test.each([
    ['in a headers object', { 'idempotency-key': 'mine' }, [['idempotency-key', 'mine']]],
    ['in an array of pairs', [['idempotency-key', 'mine']] as const, [['idempotency-key', 'mine']]],
    [
      'spelled Idempotency-Key; the producer adds a lower-case copy',
      { 'Idempotency-Key': 'mine' },
      [
        ['Idempotency-Key', 'mine'],
        ['idempotency-key', 'mine'],
      ],
    ],
    ['with the value null', { 'idempotency-key': null }, [['idempotency-key', null]]],
  ])('is not called when the caller has set the idempotency-key header (%s)', async (_, headers, expected) => {
    const requested = (): never => {
      throw new Error('asked');
    };
    expect(await headersOf(payment('a', { headers }), requested)).toEqual(expected);
  });

  test('when a record’s idempotency-key header is blank, the producer replaces it with the function’s result', async () => {
    const record = payment('a', { headers: { 'Idempotency-Key': ' ' } });
    expect(await headersOf(record, ofValue)).toEqual([['idempotency-key', 'payment-a']]);
  });

  test.each<[string, ProducerRecord, IdempotencyKeyReader]>([
    ['the function returns a blank string', payment('a'), () => ' \t'],
    ['the function returns only whitespace bytes', payment('a'), () => Buffer.from('\r\n')],
    [
      'the record’s idempotency-key header is empty and the function returns undefined',
      payment('a', { headers: { 'idempotency-key': '' } }),
      () => undefined,
    ],
  ])('send rejects when %s', async (_, record, idempotencyKey) => {
    const { producer } = await bench({ idempotencyKey });
    await expect(producer.send(record)).rejects.toThrow('blank');
  });

  test('is called once per record by send, sendBatch and enqueue, without changing the caller’s records', async () => {
    const requested: unknown[] = [];
    const { producer, runtime, transport } = await bench({
      idempotencyKey: (record) => {
        requested.push(record.value);
        return ofValue(record);
      },
    });
    const records = ['a', 'b', 'c', 'd'].map((value) => Object.freeze(payment(value, { headers: Object.freeze({}) })));
    watch(producer.send(records[0]!));
    watch(producer.sendBatch([records[1]!, records[2]!]));
    producer.enqueue(records[3]!);
    await runtime.settle();
    expect(sentHeaders(transport)).toEqual(
      ['a', 'b', 'c', 'd'].map((value) => [['idempotency-key', `payment-${value}`]]),
    );
    expect(requested).toEqual(['a', 'b', 'c', 'd']);
    expect(records[0]).toEqual(payment('a', { headers: {} }));
  });

  test('is not called again for a retry, which carries the same idempotency key', async () => {
    let reads = 0;
    const { producer, runtime, transport } = await bench({ idempotencyKey: () => `read ${++reads}` });
    watch(producer.send(payment('a')));
    await runtime.settle();
    const first = transport.only();
    first.lose();
    await runtime.advance(200);
    expect(transport.only().batch.hex).toBe(first.batch.hex);
    expect(reads).toBe(1);
  });

  test('when the function throws for a record, only that record fails, with the thrown error as the cause', async () => {
    const cause = new Error('no id');
    const { producer, runtime, transport } = await bench({
      idempotencyKey: (record) => {
        if (record.value === 'bad') throw cause;
        return ofValue(record);
      },
    });
    const sent = watch(producer.send(payment('bad')));
    const batch = watch(producer.sendBatch([payment('a'), payment('bad'), payment('b')]));
    expect(() => producer.enqueue(payment('bad'))).toThrow(ConfigError);
    await runtime.settle();
    const request = transport.only();
    expect(request.batch.values).toEqual(['a', 'b']);
    request.respond();
    await runtime.settle();
    expect(sent.error).toMatchObject({ code: 'CONFIG', fields: ['idempotencyKey'], cause });
    expect(batch.error).toBeInstanceOf(SendBatchError);
    expect((batch.error as SendBatchError).results.map(({ error }) => error?.cause)).toEqual([
      undefined,
      cause,
      undefined,
    ]);
    expect(producer.stats().pendingRecords).toBe(0);
  });

  test.each([
    ['a number', 7, 'a number'],
    ['null', null, 'null'],
    ['a promise', Promise.resolve('a'), 'an object (Promise)'],
    ['an empty string', '', 'an empty key'],
    ['an empty Buffer', Buffer.alloc(0), 'an empty key'],
    ['a lone surrogate', 'a\ud800', 'a lone surrogate'],
  ])('when the function returns %s, send rejects with a ConfigError', async (_, key, named) => {
    const { producer, runtime, transport } = await bench({ idempotencyKey: () => key as string });
    const sent = watch(producer.send(payment('a')));
    await runtime.settle();
    expect(sent.error).toMatchObject({ code: 'CONFIG', fields: ['idempotencyKey'] });
    expect((sent.error as Error).message).toContain(named);
    expect(transport.take()).toEqual([]);
  });

  test('runs before the partitioner, so the partitioner sees the idempotency-key header in both send() and partitionFor()', async () => {
    const seen: unknown[] = [];
    const { producer, runtime } = await bench({
      idempotencyKey: ofValue,
      partitioner: ({ headers }) => {
        seen.push([...(headers as [])]);
        return 0;
      },
    });
    watch(producer.send(payment('a')));
    await runtime.settle();
    await producer.partitionFor(payment('b'));
    expect(seen).toEqual([[['idempotency-key', 'payment-a']], [['idempotency-key', 'payment-b']]]);
  });
});
