import { expect, test } from 'vitest';
import { acknowledgeAll, bench } from '../testkit/producer.testkit.ts';
import { ScriptedTransport } from '../testkit/scripted-transport.testkit.ts';

const batchSize = 262_144;
const large: string[] = Array(20).fill('x'.repeat(10_000));

test.each([
  ['a tiny record', 20, 8, ['home']],
  ['a tiny record', 4, 1, ['home']],
  ['another large batch', 8, 8, large],
  ['another large batch', 1, 1, large],
])(
  'C14: after large batches, enqueue accepts %s for each of %i partitions if bufferMemory holds %i full batches',
  async (_, partitions, batches, values) => {
    const bufferMemory = batches * batchSize;
    const transport = new ScriptedTransport({ views: Array(partitions).fill(1) });
    const made = await bench({ batchSize, bufferMemory, maxRequestSize: batchSize }, transport);
    const { producer, runtime } = made;
    const stored = acknowledgeAll(made);
    for (let partition = 0; partition < partitions; partition++)
      await runtime.runUntilSettled(producer.send({ topic: 'views', partition, value: large.join('') }));

    stored.length = 0;
    for (let partition = 0; partition < partitions; partition++)
      for (const value of values) producer.enqueue({ topic: 'views', partition, value });
    expect(producer.stats().bufferUsedBytes).toBeLessThanOrEqual(bufferMemory);
    await runtime.runUntilSettled(producer.flush());
    expect(stored).toEqual(Array(partitions).fill(values).flat());
    expect(producer.stats().bufferUsedBytes).toBe(0);
  },
);
