import { TransportError } from '@sendonce/foundation';
import { watch } from '@sendonce/test-services/outcome';
import { describe, expect, test } from 'vitest';
import { bench } from '../testkit/producer.testkit.ts';
import { ScriptedTransport } from '../testkit/scripted-transport.testkit.ts';

const record = (value: string) => ({ topic: 'payments', value });

/** A producer that has sent to a topic, whose leader's epoch is 7. */
async function written(options: Parameters<typeof bench>[0] = {}) {
  const transport = new ScriptedTransport();
  transport.topicId = 'first';
  transport.leaderEpoch = 7;
  const set = await bench({ retryBackoffMs: 20, ...options }, transport);
  const warm = watch(set.producer.send(record('warm')));
  await set.runtime.settle();
  transport.only().respond({ baseOffset: 900n });
  await set.runtime.settle();
  expect(warm.value).toBeDefined();
  const recreate = (leader: number): void => {
    transport.topics = { payments: [leader] };
    transport.topicId = 'second';
    transport.leaderEpoch = 0;
  };
  return { ...set, recreate };
}

describe('when a topic is deleted and recreated', () => {
  test('produce requests carry the old topic ID until the producer has learned the new one', async () => {
    const { producer, runtime, transport, recreate } = await written();
    recreate(1);
    watch(producer.send(record('a')));
    await runtime.settle();
    const former = transport.only();
    expect(former.request.partitions[0]!.topicId).toBe('first');
    former.refuse('UNKNOWN_TOPIC_ID');
    await runtime.advance(100);
    expect(transport.only().request.partitions[0]!.topicId).toBe('second');
  });

  test('produce requests keep the old topic ID while the topic does not exist', async () => {
    const { producer, runtime, transport } = await written();
    transport.topics = {};
    transport.topicId = undefined;
    watch(producer.send(record('a')));
    await runtime.settle();
    transport.only().refuse('UNKNOWN_TOPIC_ID');
    await runtime.advance(100);
    expect(transport.take().at(-1)!.request.partitions[0]!.topicId).toBe('first');
  });

  test('a late response that names a leader of the old topic does not override the new topic’s leader', async () => {
    const { producer, runtime, transport, recreate } = await written();
    watch(producer.send(record('a')));
    await runtime.settle();
    const late = transport.only();
    recreate(2);
    await runtime.advance(100);
    // This send makes the producer refresh its metadata and notice the recreated topic.
    watch(producer.send({ topic: 'payments', partition: 1, value: 'no such partition' }));
    await runtime.advance(50);
    late.refuse('NOT_LEADER_OR_FOLLOWER', { currentLeader: { brokerId: 1, leaderEpoch: 8 } });
    await runtime.advance(200);
    expect(transport.only().brokerId).toBe(2);
  });

  test('the producer resets its count of unknown-topic errors, so errors from the old topic do not make a record fail in the new one', async () => {
    const { producer, runtime, transport, recreate } = await written();
    const outcome = watch(producer.send(record('a')));
    const refusals = 4;
    transport.onMetadata = () => Promise.reject(new TransportError('Not now.', { sent: 'no' }));
    for (let count = 0; count < refusals; count++) {
      await runtime.advance(2_000);
      transport.only().refuse('UNKNOWN_TOPIC_ID');
    }
    recreate(1);
    transport.onMetadata = null;
    await runtime.advance(2_000);
    transport.only().refuse('UNKNOWN_TOPIC_OR_PARTITION');
    await runtime.advance(2_000);
    transport.only().respond({ baseOffset: 0n });
    await runtime.settle();
    expect(outcome.value?.offset).toBe(0n);
  });

  test.each([
    ['repeated UNKNOWN_TOPIC_ID responses', 5, false],
    ['a metadata response', 4, true],
  ])(
    'C11: the producer delivers to the new topic, even after an earlier record failed with UNKNOWN_TOPIC (deletion detected from: %s)',
    async (_, refusals, hasMetadata) => {
      const { producer, runtime, transport, recreate } = await written();
      transport.topics = {};
      transport.topicId = undefined;
      transport.onMetadata = () => Promise.reject(new TransportError('Not now.', { sent: 'no' }));
      let refused = 0;
      transport.onProduce = (request) => {
        if (refused++ < refusals) request.refuse('UNKNOWN_TOPIC_ID');
        else request.lose('no');
      };
      const early = watch(producer.send(record('a')));
      while (refused < refusals) await runtime.advance(10);
      if (hasMetadata) transport.onMetadata = null;
      await runtime.advance(10_000);
      expect(early.error).toMatchObject({ code: 'UNKNOWN_TOPIC' });

      recreate(1);
      transport.onMetadata = (topics) =>
        new Promise((resolve) => runtime.schedule(200, () => resolve(transport.describe(topics))));
      transport.onProduce = (request) => {
        if (request.request.partitions[0]!.topicId === 'second') request.respond({ baseOffset: 0n });
        else request.refuse('UNKNOWN_TOPIC_ID');
      };
      const next = watch(producer.send(record('b')));
      await runtime.advance(5_000);
      expect(next.value?.offset).toBe(0n);
    },
  );

  test.each([
    ['batch resent whole', 'OUT_OF_ORDER_SEQUENCE_NUMBER'],
    ['batch split in two', 'MESSAGE_TOO_LARGE'],
  ] as const)(
    "C8: a batch that the old topic may have stored times out with deliveryStatus: 'unknown', although the new topic stored no retry (%s)",
    async (_, response) => {
      const { producer, runtime, transport, recreate } = await written({
        deliveryTimeoutMs: 2_500,
        requestTimeoutMs: 500,
      });
      const outcomes = ['a', 'b'].map((value) => watch(producer.send(record(value))));
      await runtime.settle();
      const late = transport.only();
      recreate(1);
      await runtime.advance(100);
      // This send makes the producer refresh its metadata and notice the recreated topic.
      watch(producer.send({ topic: 'payments', partition: 1, value: 'no such partition' }));
      await runtime.advance(50);
      transport.onProduce = (request) => request.refuse('OUT_OF_ORDER_SEQUENCE_NUMBER');
      late.lose();
      await runtime.advance(1_500);
      expect(producer.stats().epochBumps).toBeGreaterThan(0);
      transport.onProduce = (request) => {
        if (request.batch.values.length > 1) request.refuse(response);
        else request.lose('no');
      };
      await runtime.advance(1_500);
      expect(outcomes.map(({ error }) => error)).toMatchObject(
        Array(2).fill({ code: 'DELIVERY_TIMEOUT', deliveryStatus: 'unknown' }),
      );
      expect(producer.stats().splits).toBe(response === 'MESSAGE_TOO_LARGE' ? 1 : 0);
    },
  );
});

describe('C14: when a topic gains partitions while the producer’s buffer is full', () => {
  const small = { bufferMemory: 8_192, batchSize: 1_024, maxRequestSize: 4_096, retryBackoffMs: 20 };
  const filler = 'x'.repeat(900);

  async function full(transport: ScriptedTransport) {
    const set = await bench(small, transport);
    const { producer, runtime } = set;
    const warm = watch(producer.send(record('warm')));
    await runtime.settle();
    transport.only().respond();
    await runtime.advance(1_000);
    expect(warm.value).toBeDefined();
    let respondToMetadata = (): void => {};
    transport.onMetadata = (topics) =>
      new Promise((resolve) => {
        respondToMetadata = () => resolve(transport.describe(topics));
      });
    const fill = (): void => {
      for (let count = 0; count < 20; count++) watch(producer.send({ topic: 'payments', partition: 0, value: filler }));
    };
    const drain = async (): Promise<string[]> => {
      transport.topics = { payments: [1, 1] };
      transport.onMetadata = null;
      respondToMetadata();
      const sent: string[] = [];
      transport.onProduce = (request) => {
        for (const { partition, values } of request.batches) if (partition === 1) sent.push(...values);
        request.respond();
      };
      for (const request of transport.take()) request.respond();
      await runtime.advance(5_000);
      return sent;
    };
    return { ...set, fill, drain };
  }

  test('records for a new partition are sent in call order, whether they waited for metadata or for memory', async () => {
    const { producer, fill, drain } = await full(new ScriptedTransport());
    const toNew = (value: string): void => void watch(producer.send({ topic: 'payments', partition: 1, value }));
    toNew('1');
    fill();
    toNew('2');
    toNew('3');
    expect(await drain()).toEqual(['1', '2', '3']);
  });

  test('keyed records that are already waiting for buffer memory keep their partition, instead of moving to the new one', async () => {
    const { producer, fill, drain } = await full(new ScriptedTransport());
    fill();
    const keyed = Array.from({ length: 12 }, (_, key) =>
      watch(producer.send({ topic: 'payments', key: `key-${key}`, value: `keyed ${key}` })),
    );
    watch(producer.send({ topic: 'payments', partition: 1, value: 'for the new one' }));
    expect(await drain()).toEqual(['for the new one']);
    expect(keyed.every(({ value }) => value?.partition === 0)).toBe(true);
  });
});
