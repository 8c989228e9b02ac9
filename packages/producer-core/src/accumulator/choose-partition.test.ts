import { watch } from '@sendonce/test-services/outcome';
import { describe, expect, test } from 'vitest';
import type { ProducerOptions } from '../options.ts';
import { partitionForKey } from '../partitioner/murmur2.ts';
import { forwarded } from '../record/forwarded.ts';
import type { ProducerRecord } from '../record/record.ts';
import { acknowledgeAll, bench } from '../testkit/producer.testkit.ts';
import { ScriptedTransport } from '../testkit/scripted-transport.testkit.ts';

/** Sends the records to a topic of four partitions. The first waits for metadata. */
async function outcomesOf(records: readonly Partial<ProducerRecord>[], options: Partial<ProducerOptions> = {}) {
  const all = await bench(options, new ScriptedTransport({ payments: [1, 1, 1, 1] }));
  acknowledgeAll(all);
  const sends = [];
  for (const record of records) {
    sends.push(watch(all.producer.send({ topic: 'payments', value: 'a', ...record })));
    if (sends.length === 1) await all.runtime.settle();
  }
  await all.runtime.advance(10);
  return sends;
}

const partitionsOf = async (...args: Parameters<typeof outcomesOf>) =>
  (await outcomesOf(...args)).map(({ value }) => value?.partition);

describe('choosing a record’s partition', () => {
  test('records with the same key go to the partition that Java’s producer chooses', async () => {
    const keys = ['a', 'b', 'c', 'd', 'e', 'a', ''];
    expect(await partitionsOf(keys.map((key) => ({ key })))).toEqual(keys.map((key) => partitionForKey(key, 4)));
  });

  test.each([
    ['batchSize', 30_000, 6],
    ['16 KB, if batchSize is smaller,', 8_000, 4],
  ])('records without a key fill %s in one partition, and then move to the next', async (_, batchSize, count) => {
    const records = Array.from({ length: 4 * count }, (_, index) => ({
      value: 'x'.repeat(5_000),
      key: index % 2 === 0 ? null : undefined,
    }));
    const partitions = await partitionsOf(records, { batchSize });
    const visited = [...new Set(partitions)];
    expect(visited.toSorted()).toEqual([0, 1, 2, 3]);
    expect(partitions).toEqual(visited.flatMap((partition) => Array(count).fill(partition)));
  });

  test('a record without a key or a value is stored', async () => {
    expect(await partitionsOf([{ value: null }])).toEqual([expect.any(Number)]);
  });

  test('the partitioner is not asked about a record that names its partition, or that is forwarded', async () => {
    const passedOn = forwarded({ topic: 'payments', key: 'a', value: 'a' });
    const hooks = { onRecord: () => ({ headers: { traceparent: 't' } }) };
    const partitions = await partitionsOf([passedOn, passedOn, { partition: 1 }, {}], { partitioner: () => 3, hooks });
    expect(partitions).toEqual([partitionForKey('a', 4), partitionForKey('a', 4), 1, 3]);
  });

  test.each([
    [-1, 'returned -1 '],
    [4, 'returned 4 '],
    [0.5, 'returned 0.5 '],
    [Promise.resolve(1), '(Promise)'],
  ])('a partitioner that returns %s fails the record, and the error gives the valid range', async (result, named) => {
    for (const { error } of await outcomesOf([{}, {}], { partitioner: () => result as number })) {
      expect(error).toMatchObject({ code: 'CONFIG', fields: ['partitioner'], message: expect.stringContaining(named) });
      expect(String(error)).toContain('from 0 to 3');
    }
  });

  test('what a partitioner throws becomes the cause of an error that names the option and the topic', async () => {
    const cause = new Error('no tenant');
    const partitioner = (): number => {
      throw cause;
    };
    const [sent] = await outcomesOf([{}], { partitioner });
    expect(sent!.error).toMatchObject({ fields: ['partitioner'], cause, message: expect.stringContaining('payments') });
  });
});
