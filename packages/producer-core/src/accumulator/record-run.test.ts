import { watch } from '@sendonce/test-services/outcome';
import { describe, expect, test } from 'vitest';
import type { ProducerOptions } from '../options.ts';
import { bench, benchWithOpenGate } from '../testkit/producer.testkit.ts';
import { ScriptedTransport } from '../testkit/scripted-transport.testkit.ts';
import { RecordRun } from './record-run.ts';

const record = (value: string) => ({ topic: 'payments', key: 'k', value });

describe('C20: a RecordRun (consecutive records that must stay in one batch)', () => {
  test.each([
    ['rejects a batch as too large', 'MESSAGE_TOO_LARGE', false],
    ['rejects a batch as invalid', 'INVALID_RECORD', false],
    ['identifies one record as invalid', 'INVALID_RECORD', true],
  ] as const)(
    'when the broker %s, the producer fails every record of the run that holds the bad record, and delivers the other runs',
    async (_, error, isNamed) => {
      const { producer, runtime, transport } = await benchWithOpenGate({ maxInFlight: 1 });
      const written: string[] = [];
      transport.onProduce = (request) => {
        const { values } = request.batch;
        const batchIndex = values.indexOf('bad');
        if (batchIndex >= 0) return request.refuse(error, isNamed ? { recordErrors: [{ batchIndex }] } : {});
        written.push(values.join(' '));
        request.respond();
      };
      const outcomes = [['a1', 'a2'], ['b1', 'bad', 'b3', 'b4'], ['c1'], ['d1', 'd2', 'd3']].map((values) => {
        const run = new RecordRun();
        return values.map((value) => watch(producer.send(record(value), run.options)));
      });
      await runtime.advance(5_000);
      expect(written.join(' ').split(' ').sort()).toEqual(['a1', 'a2', 'c1', 'd1', 'd2', 'd3']);
      expect(outcomes[1]!.map(({ error }) => error)).toMatchObject(Array(4).fill({ deliveryStatus: 'not-stored' }));
    },
  );

  test.each<[string, Partial<ProducerOptions>]>([
    ['its batch is full', { batchSize: 4_096 }],
    ['bufferMemory is used up', { maxRequestSize: 8_192, bufferMemory: 8_192 }],
  ])('accepts records until %s, leaving room for the headers that hooks add', async (_, options) => {
    const hooks = { onRecord: () => ({ headers: { traceparent: 't'.repeat(500) } }) };
    const { producer, runtime, transport } = await benchWithOpenGate({ ...options, hooks });
    const run = new RecordRun();
    let sent = 0;
    do {
      watch(producer.send(record('v'), run.options));
      sent++;
    } while (run.accepts(record('v')));
    await runtime.settle();
    expect(sent).toBeGreaterThan(3);
    expect([run.length, transport.only().batch.values.length]).toEqual([sent, sent]);
  });

  test('accepts() returns false while the run’s first record waits for metadata, and for a record of another partition', async () => {
    const { producer, runtime } = await bench({}, new ScriptedTransport({ payments: [1, 1] }));
    const [waiting, run] = [new RecordRun(), new RecordRun()];
    watch(producer.send(record('1'), waiting.options));
    expect(waiting.accepts(record('2'))).toBe(false);
    await runtime.settle();
    watch(producer.send({ ...record('1'), partition: 0 }, run.options));
    expect([0, 1].map((partition) => run.accepts({ ...record('2'), partition }))).toEqual([true, false]);
  });

  test('a record of another topic does not join the run’s batch', async () => {
    const { producer, runtime, transport } = await benchWithOpenGate(
      {},
      new ScriptedTransport({ payments: [1], invoices: [1] }),
    );
    const run = new RecordRun();
    for (const value of ['1', '2']) watch(producer.send(record(value), run.options));
    const other = { ...record('3'), topic: 'invoices' };
    expect(run.accepts(other)).toBe(false);
    await expect(producer.send(other, run.options)).rejects.toThrow('not sent');
    expect(producer.stats().pendingRecords).toBe(2);
    await runtime.settle();
    expect(transport.only().batch.values).toEqual(['1', '2']);
  });

  test('once the run’s batch was sent, a record does not join the partition’s next batch as part of the run', async () => {
    const { producer, runtime } = await benchWithOpenGate();
    const run = new RecordRun();
    watch(producer.send(record('1'), run.options));
    await runtime.settle();
    watch(producer.send(record('other')));
    expect(run.accepts(record('2'))).toBe(false);
    await expect(producer.send(record('2'), run.options)).rejects.toMatchObject({ name: 'BufferFullError' });
  });

  test('accepts() counts a record’s key and value against batchSize, and lets the batch’s buffer grow', async () => {
    const { producer } = await benchWithOpenGate({ batchSize: 20_000 });
    const run = new RecordRun();
    watch(producer.send(record('1'), run.options));
    const text = 'x'.repeat(10_000);
    expect([run.accepts(record(text)), run.accepts({ ...record(text), key: text })]).toEqual([true, false]);
  });

  test.each(['was sent', 'has since received a record from outside the run'])(
    'when the run’s batch %s, a send that would extend the run rejects with BufferFullError',
    async (cause) => {
      const { producer, runtime } = await benchWithOpenGate();
      const run = new RecordRun();
      watch(producer.send(record('1'), run.options));
      if (cause === 'was sent') await runtime.settle();
      else watch(producer.send(record('other')));
      await expect(producer.send(record('2'), run.options)).rejects.toMatchObject({ name: 'BufferFullError' });
      expect(run.length).toBe(1);
    },
  );
});
