import { describe, expect, test } from 'vitest';
import type { ProducerOptions } from '../options.ts';
import { bench, send } from '../testkit/producer.testkit.ts';
import { ScriptedTransport } from '../testkit/scripted-transport.testkit.ts';

const range = (from: number, to: number) => Array.from({ length: to - from }, (_, index) => from + index);

/** Sends a record to each of 12 partitions. The codec finishes a partition's batch when the test says so. */
async function compressing(options: Partial<ProducerOptions> = {}, leaders = new Array<number>(12).fill(1)) {
  const jobs = new Map<number, PromiseWithResolvers<Uint8Array>>();
  const compress = (bytes: Uint8Array) => {
    const job = Promise.withResolvers<Uint8Array>();
    jobs.set(Number(/<(\d+)>/.exec(String(bytes))![1]), job);
    return job.promise;
  };
  const transport = new ScriptedTransport({ payments: leaders });
  transport.inspectBatches = false;
  const compression = { name: 'gzip', id: 1, compress, decompress: (bytes: Uint8Array) => bytes } as const;
  const opened = await bench({ compression, ...options }, transport);
  const sends = range(0, 12).map((partition) => send(opened, `<${partition}>`, { partition }));
  await opened.runtime.settle();
  async function finish(partitions: number[], apartMs = 0) {
    for (const partition of partitions) {
      jobs.get(partition)!.resolve(Buffer.from('compressed'));
      await opened.runtime.settle();
      await opened.runtime.advance(apartMs);
    }
  }
  const sent = () => transport.requests.map(({ batches }) => batches.map(({ partition }) => partition));
  return { ...opened, jobs, sends, finish, sent };
}

describe('C18: batches that an asynchronous codec finishes one by one', () => {
  test('the first leaves at once, and the others share a request before its response', async () => {
    const { finish, sent } = await compressing();
    await finish(range(0, 12));
    expect(sent()).toEqual([[0], range(1, 12)]);
  });

  test.each([2, 5])('a slow codec needs no second round trip with maxInFlight %i', async (maxInFlight) => {
    const { finish, sent } = await compressing({ maxInFlight });
    await finish(range(0, 12), 20);
    expect(sent().flat()).toEqual(range(0, 12));
  });

  test('a batch waits at most 5 ms while requests are free, however long lingerMs is', async () => {
    const { finish, sent, runtime } = await compressing({ lingerMs: 1_000 });
    await finish([0, 1, 2]);
    await runtime.advance(6);
    expect(sent()).toEqual([[0], [1, 2]]);
  });

  test('no batch waits with lingerMs 0', async () => {
    const { finish, sent } = await compressing({ lingerMs: 0 });
    await finish([0, 1, 2]);
    expect(sent()).toEqual([[0], [1], [2]]);
  });

  test('no batch waits for those of another broker', async () => {
    const { finish, sent } = await compressing({}, [1, 1, ...new Array<number>(10).fill(2)]);
    await finish([0, 1]);
    expect(sent()).toEqual([[0], [1]]);
  });

  test.each([1, 2])(
    'with maxInFlight %i, a batch that never finishes holds the others only until a response',
    async (maxInFlight) => {
      const { finish, sent, transport, runtime } = await compressing({ maxInFlight });
      await finish(range(0, 11));
      transport.only().respond();
      await runtime.settle();
      expect(sent()).toEqual([range(1, 11)]);
    },
  );

  test('the others leave at once if the codec fails on the last batch', async () => {
    const { finish, sent, jobs, sends, runtime } = await compressing({ maxInFlight: 2 });
    await finish(range(0, 11));
    jobs.get(11)!.reject(new Error('out of memory'));
    await runtime.settle();
    expect(sent()).toEqual([[0], range(1, 11)]);
    expect(sends[11]!.error).toMatchObject({ cause: { message: 'out of memory' } });
  });

  test('a closed producer sends none of the batches that were waiting', async () => {
    const { finish, sent, producer, sends, runtime } = await compressing();
    await finish([0, 1]);
    await runtime.runUntilSettled(producer.close({ timeoutMs: 0 }));
    const before = sent();
    await finish(range(2, 12), 10);
    expect(sent()).toEqual(before);
    expect(sends.filter(({ error }) => error instanceof Error)).toHaveLength(12);
  });
});
