import { TransportError } from '@sendonce/foundation';
import { watch } from '@sendonce/test-services/outcome';
import { describe, expect, test } from 'vitest';
import { acknowledgeAll, type Bench, bench, holdMetadata, send } from '../testkit/producer.testkit.ts';
import { ScriptedTransport } from '../testkit/scripted-transport.testkit.ts';

const options = { bufferMemory: 16_384, maxRequestSize: 4_096, batchSize: 4_096, requestTimeoutMs: 30_000 };
const burst = (opened: Bench, count: number, topic = 'payments') =>
  Array.from({ length: count }, (_, index) => send(opened, String(index).padEnd(3_000), { topic }));
const refusal = { name: 'BufferFullError', retriable: true, message: expect.stringContaining('was not sent') };

describe('C14: the backlog of waiting sends', () => {
  test('after five seconds of silence a whole call is refused at once, and is stored in order if sent after the earlier ones', async () => {
    const opened = await bench(options);
    const { producer, runtime } = opened;
    const earlier = burst(opened, 20);
    await runtime.advance(5_100);
    const records = ['large'.padEnd(3_000), 'small'].map((value) => ({ topic: 'payments', partition: 0, value }));
    await expect(producer.sendBatch(records)).rejects.toMatchObject({
      results: [{ error: refusal }, { error: refusal }],
    });
    const stored = acknowledgeAll(opened);
    await runtime.runUntilSettled(producer.flush());
    await runtime.runUntilSettled(producer.sendBatch(records));
    expect(stored.map((value) => value.trim())).toEqual([...earlier.keys()].map(String).concat('large', 'small'));
  });

  test('a send is refused without that wait if no broker can be reached, but not below the limit', async () => {
    const opened = await bench(options);
    const { runtime, transport } = opened;
    const accepted = burst(opened, 5);
    await runtime.settle();
    transport.onMetadata = () => Promise.reject(new TransportError('No route.', { sent: 'no', kind: 'unreachable' }));
    transport.onProduce = (request) => request.lose();
    for (const request of transport.take()) request.lose();
    await runtime.advance(1_000);
    accepted.push(...burst(opened, 5));
    await runtime.advance(30);
    const [refused] = burst(opened, 1);
    await runtime.settle();
    expect([accepted.filter(({ error }) => error), refused!.error]).toMatchObject([[], refusal]);
  });

  test('a slow broker refuses nothing, however far the sends exceed bufferMemory', async () => {
    const opened = await bench({ ...options, maxBlockMs: 600_000 });
    const { runtime, transport } = opened;
    const sends = [];
    for (let round = 0; round < 10; round++) {
      sends.push(...burst(opened, 50));
      await runtime.advance(4_000);
      for (const request of transport.take()) request.respond();
    }
    acknowledgeAll(opened);
    await runtime.runUntilSettled(opened.producer.flush());
    expect(sends.filter(({ value }) => value === undefined)).toEqual([]);
  });

  test('the sends for a missing topic are limited too, and another topic can still wait for its metadata', async () => {
    const opened = await bench(options, new ScriptedTransport({ payments: [1] }));
    const { runtime, producer } = opened;
    const stored = acknowledgeAll(opened);
    const release = holdMetadata(opened);
    burst(opened, 10, 'missing');
    await runtime.advance(5_100);
    await expect(producer.send({ topic: 'missing', value: 'x' })).rejects.toMatchObject(refusal);
    watch(producer.send({ topic: 'payments', value: 'a' }));
    await runtime.advance(100);
    watch(producer.send({ topic: 'payments', value: 'b' }));
    release();
    await runtime.advance(2_000);
    expect(stored).toEqual(['a', 'b']);
  });
});
