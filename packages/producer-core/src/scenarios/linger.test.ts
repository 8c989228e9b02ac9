import { watch } from '@sendonce/test-services/outcome';
import { describe, expect, test } from 'vitest';
import type { Producer } from '../api/abstract-producer.ts';
import { bench, benchWithOpenGate } from '../testkit/producer.testkit.ts';
import { ScriptedTransport } from '../testkit/scripted-transport.testkit.ts';

const record = (value: string) => ({ topic: 'payments', value });

const send = (producer: Producer, partition: number, value: string) =>
  watch(producer.send({ topic: 'payments', partition, value }));
const partitionsOf = (transport: ScriptedTransport) =>
  transport.take().map(({ brokerId, batches }) => [brokerId, batches.map(({ partition }) => partition)]);

describe('C18: lingerMs is an upper bound, not a fixed wait', () => {
  test('when no request is in flight, the producer sends a record at once, and batches later records until the response arrives', async () => {
    const { producer, runtime, transport } = await bench({ lingerMs: 100 });
    watch(producer.send(record('a')));
    await runtime.settle();
    const startedAtMs = runtime.monotonicMs();
    const first = transport.only();
    for (const value of ['b', 'c', 'd']) watch(producer.send(record(value)));
    await runtime.settle();
    expect(transport.take()).toEqual([]);
    first.respond();
    await runtime.settle();
    expect(transport.only().batch.values).toEqual(['b', 'c', 'd']);
    expect(runtime.monotonicMs()).toBe(startedAtMs);
  });

  test('a batch waits at most lingerMs while others are in flight', async () => {
    const { producer, runtime, transport } = await benchWithOpenGate({ lingerMs: 20 });
    watch(producer.send(record('b')));
    await runtime.settle();
    transport.only();
    watch(producer.send(record('c')));
    await runtime.advance(19);
    expect(transport.take()).toEqual([]);
    await runtime.advance(2);
    expect(transport.only().batch.values).toEqual(['c']);
  });

  test('a record that fails with RecordTooLargeError does not delay the records before it', async () => {
    const { producer, runtime, transport } = await benchWithOpenGate({ maxRequestSize: 1_000, batchSize: 1_000 });
    watch(producer.send(record('b')));
    const tooLarge = watch(producer.send(record('x'.repeat(1_000))));
    await runtime.settle();
    expect(tooLarge.error).toMatchObject({ name: 'RecordTooLargeError' });
    expect(transport.only().batch.values).toEqual(['b']);
  });
});

describe('C18: batches for partitions that one broker leads', () => {
  /** Lets the broker respond to a batch of partition 0 after each of these times. */
  async function respondedAfter(
    responseTimesMs: readonly number[],
    { producer, runtime, transport }: Awaited<ReturnType<typeof bench>>,
  ): Promise<void> {
    for (const responseMs of responseTimesMs) {
      send(producer, 0, 'a');
      await runtime.settle();
      const request = transport.only();
      await runtime.advance(responseMs);
      request.respond();
      await runtime.settle();
    }
  }

  test('while a request to the broker is in flight, new batches wait and then share the next request', async () => {
    const transport = new ScriptedTransport({ payments: [1, 1, 1, 2] });
    const { producer, runtime } = await bench({ lingerMs: 20 }, transport);
    send(producer, 0, 'a');
    await runtime.settle();
    const first = transport.only();
    for (const partition of [1, 2, 3, 0]) send(producer, partition, 'b');
    await runtime.settle();
    expect(partitionsOf(transport)).toEqual([[2, [3]]]);
    send(producer, 1, 'c');
    first.respond();
    await runtime.settle();
    expect(partitionsOf(transport)).toEqual([[1, [1, 2, 0]]]);
  });

  test('the producer sends all waiting batches together when the first of them has waited lingerMs', async () => {
    const transport = new ScriptedTransport({ payments: [1, 1, 1] });
    const { producer, runtime } = await bench({ lingerMs: 20 }, transport);
    send(producer, 0, 'a');
    await runtime.settle();
    transport.only();
    send(producer, 1, 'b');
    await runtime.advance(15);
    send(producer, 2, 'c');
    await runtime.advance(4);
    expect(transport.take()).toEqual([]);
    await runtime.advance(1);
    expect(partitionsOf(transport)).toEqual([[1, [1, 2]]]);
  });

  test('a batch waits longer than lingerMs when the broker’s response times are rising, but not when they are constantly high', async () => {
    for (const [responseTimesMs, backlogMs] of [
      [[50, 50], 0],
      [[10, 50], 10],
      [[10, 20_000], 1_000],
    ] as const) {
      const transport = new ScriptedTransport({ payments: [1, 1] });
      const one = await bench({ lingerMs: 20 }, transport);
      const { producer, runtime } = one;
      await respondedAfter(responseTimesMs, one);
      send(producer, 0, 'b');
      await runtime.settle();
      transport.only();
      send(producer, 1, 'c');
      await runtime.advance(20 + backlogMs - 1);
      expect(transport.take()).toEqual([]);
      await runtime.advance(1.1);
      expect(partitionsOf(transport)).toEqual([[1, [1]]]);
    }
  });

  test('a batch goes to the new leader if leadership moves while the batch lingers', async () => {
    const transport = new ScriptedTransport({ payments: [1, 1, 2] });
    const { producer, runtime } = await bench({ lingerMs: 1_000 }, transport);
    send(producer, 0, 'a');
    send(producer, 2, 'b');
    await runtime.settle();
    const requests = transport.take();
    send(producer, 1, 'c');
    await runtime.settle();
    expect(transport.take()).toEqual([]);
    transport.topics = { payments: [1, 2, 1] };
    transport.leaderEpoch++;
    requests.find(({ brokerId }) => brokerId === 2)!.refuse('NOT_LEADER_OR_FOLLOWER');
    await runtime.advance(200);
    expect(partitionsOf(transport)).toEqual([
      [2, [1]],
      [1, [2]],
    ]);
  });

  test('the producer stops delaying a batch for a slow broker when only requestTimeoutMs is left until the batch’s delivery timeout', async () => {
    const transport = new ScriptedTransport({ payments: [1, 1] });
    const timeouts = { requestTimeoutMs: 600, deliveryTimeoutMs: 800 };
    const one = await bench({ lingerMs: 5, ...timeouts }, transport);
    const { producer, runtime } = one;
    await respondedAfter([1, 590, 590, 590, 590, 590], one);
    send(producer, 0, 'b');
    await runtime.settle();
    transport.only();
    send(producer, 1, 'c');
    await runtime.advance(199);
    expect(transport.take()).toEqual([]);
    await runtime.advance(2);
    expect(partitionsOf(transport)).toEqual([[1, [1]]]);
  });

  test('adding a record to a batch that has already waited lingerMs does not make the producer send another partition’s batch early', async () => {
    const transport = new ScriptedTransport({ payments: [1, 1] });
    const { producer, runtime } = await bench({ lingerMs: 20 }, transport);
    send(producer, 0, 'a');
    await runtime.settle();
    transport.only();
    send(producer, 0, 'b');
    await runtime.advance(30);
    send(producer, 1, 'c');
    await runtime.settle();
    send(producer, 0, 'd');
    await runtime.advance(15);
    expect(transport.take()).toEqual([]);
    await runtime.advance(6);
    expect(partitionsOf(transport)).toEqual([[1, [1]]]);
  });

  test('after a batch has timed out unsent, the partition’s next batch lingers as usual instead of being sent at once', async () => {
    const transport = new ScriptedTransport({ payments: [1, 1] });
    const { producer, runtime } = await bench(
      { lingerMs: 20, requestTimeoutMs: 100, deliveryTimeoutMs: 200, maxInFlight: 2 },
      transport,
    );
    send(producer, 0, 'a');
    send(producer, 1, 'a');
    await runtime.settle();
    transport.only().respond();
    await runtime.settle();
    for (const value of ['b', 'c']) {
      send(producer, 0, value);
      await runtime.advance(21);
    }
    const [request] = transport.take();
    const due = send(producer, 1, 'd');
    await runtime.advance(201);
    expect(due.error).toMatchObject({ code: 'DELIVERY_TIMEOUT', deliveryStatus: 'not-stored' });
    send(producer, 1, 'e');
    request!.respond();
    await runtime.settle();
    expect(partitionsOf(transport)).toEqual([]);
    await runtime.advance(100);
    expect(partitionsOf(transport)).toEqual([[1, [1]]]);
  });

  test('with lingerMs: 0, the producer sends a batch at once, even while a request to the broker is in flight', async () => {
    const transport = new ScriptedTransport({ payments: [1, 1] });
    const { producer, runtime } = await bench({ lingerMs: 0 }, transport);
    send(producer, 0, 'a');
    await runtime.settle();
    send(producer, 1, 'b');
    await runtime.settle();
    expect(partitionsOf(transport)).toEqual([
      [1, [0]],
      [1, [1]],
    ]);
  });
});

describe('a produce request holds at most one batch per partition', () => {
  test.each([true, false])(
    'after a leader epoch change, the next request holds only one of the partition’s waiting batches (idempotence: %s)',
    async (idempotence) => {
      const transport = new ScriptedTransport({ payments: [1, 1] });
      const { producer, runtime } = await bench(
        { lingerMs: 0, batchSize: 512, maxInFlight: 2, metadataMaxAgeMs: 1_000, idempotence },
        transport,
      );
      const send = (partition: number, value: string) => {
        watch(producer.send({ topic: 'payments', partition, value }));
        return runtime.settle();
      };
      await send(0, 'a');
      await send(1, 'a');
      for (const request of transport.take()) request.respond();
      await runtime.advance(1_100);
      transport.leaderEpoch++;
      transport.onMetadata = async (topics) => {
        await new Promise<void>((resolve) => runtime.schedule(50, resolve));
        return transport.describe(topics);
      };
      await send(0, 'b');
      await send(1, 'b');
      const [first] = transport.take();
      for (let count = 0; count < 4; count++) await send(0, 'x'.repeat(400));
      await runtime.advance(100);
      first!.respond();
      await runtime.settle();
      expect(transport.only().batch.partition).toBe(0);
    },
  );
});

describe('C18: under load, when broker 1 has responded and broker 2 has not yet', () => {
  /** Partitions 0 and 1 are on broker 1, 2 and 3 on broker 2. Each broker has responded once, and has a request in flight. */
  async function withTwoRequests({ partitions = [0, 1, 2, 3], secondBrokerMs = 10, lingerMs = 20 } = {}) {
    const transport = new ScriptedTransport({ payments: [1, 1, 2, 2] });
    const { producer, runtime } = await bench({ lingerMs }, transport);
    for (const [partition, responseMs] of [
      [0, 10],
      [2, secondBrokerMs],
    ] as const) {
      send(producer, partition, 'a');
      await runtime.advance(responseMs);
      transport.only().respond();
      await runtime.settle();
    }
    const sends = partitions.map((partition) => producer.send({ topic: 'payments', partition, value: 'b' }));
    sends.forEach(watch);
    await runtime.advance(10);
    const [first, second] = transport.take().toSorted((one, other) => one.brokerId - other.brokerId);
    return { producer, runtime, transport, sends, first: first!, second: second! };
  }

  test('the producer delays broker 1’s next batch until broker 2 responds, so that more records join the batch', async () => {
    const { producer, runtime, transport, sends, first, second } = await withTwoRequests();
    watch(sends[0]!.then(() => send(producer, 0, 'c')));
    watch(sends[2]!.then(() => send(producer, 0, 'd')));
    first.respond();
    await runtime.advance(3);
    expect(transport.take()).toEqual([]);
    second.respond();
    await runtime.settle();
    expect(transport.only().batch.values).toEqual(['c', 'd']);
  });

  test('a batch that was already lingering for broker 1 is sent when broker 2 responds, and the next one at once', async () => {
    const { producer, runtime, transport, first, second } = await withTwoRequests({ partitions: [0, 1, 2] });
    send(producer, 0, 'c');
    await runtime.settle();
    first.respond();
    await runtime.advance(3);
    expect(transport.take()).toEqual([]);
    second.respond();
    await runtime.settle();
    transport.only().respond();
    await runtime.settle();
    send(producer, 2, 'd');
    await runtime.settle();
    transport.only();
    send(producer, 0, 'e');
    await runtime.settle();
    expect(partitionsOf(transport)).toEqual([[1, [0]]]);
  });

  test('once broker 2 has responded, broker 1 does not wait for broker 2’s next request', async () => {
    const { producer, runtime, transport, first, second } = await withTwoRequests();
    first.respond();
    second.respond();
    await runtime.settle();
    for (const partition of [2, 0]) {
      send(producer, partition, 'c');
      await runtime.settle();
      expect(transport.only().batch.partition).toBe(partition);
    }
  });

  test('after broker 1’s delayed batch was flushed and acknowledged, its next batch is not delayed', async () => {
    const { producer, runtime, transport, first } = await withTwoRequests();
    first.respond();
    await runtime.settle();
    send(producer, 0, 'c');
    watch(producer.flush());
    transport.only().respond();
    await runtime.settle();
    send(producer, 1, 'd');
    await runtime.settle();
    expect(partitionsOf(transport)).toEqual([[1, [1]]]);
  });

  test('the producer delays broker 1’s next batch by at most lingerMs, and does not delay the batch after that', async () => {
    const { producer, runtime, transport, first } = await withTwoRequests();
    first.respond();
    for (const partition of [0, 1]) send(producer, partition, 'c');
    await runtime.advance(19);
    expect(transport.take()).toEqual([]);
    await runtime.advance(1);
    const next = transport.only();
    await runtime.advance(10);
    next.respond();
    send(producer, 0, 'd');
    await runtime.settle();
    expect(partitionsOf(transport)).toEqual([[1, [0]]]);
  });

  test.each([
    ['if broker 2 is known to be much slower', { secondBrokerMs: 500 }],
    ['if broker 1’s last request held only one batch', { partitions: [0, 2, 3] }],
    ['if lingerMs is 0', { lingerMs: 0 }],
  ])('the producer sends broker 1’s next batch at once %s', async (_, setup) => {
    const { producer, runtime, transport, first } = await withTwoRequests(setup);
    first.respond();
    send(producer, 0, 'c');
    await runtime.settle();
    expect(partitionsOf(transport)).toEqual([[1, [0]]]);
  });

  test('flush() makes the producer send broker 1’s next batch at once', async () => {
    const { producer, runtime, transport, first } = await withTwoRequests();
    first.respond();
    send(producer, 0, 'c');
    await runtime.settle();
    watch(producer.flush());
    await runtime.settle();
    expect(partitionsOf(transport)).toEqual([[1, [0]]]);
  });
});
