import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { watch } from '@sendonce/test-services/outcome';
import { expect, test } from 'vitest';
import { bench } from '../testkit/producer.testkit.ts';
import { ScriptedTransport } from '../testkit/scripted-transport.testkit.ts';

const metadataMaxAgeMs = 1_000;

/** A producer whose records are all stored, and which sends to `payments` while others come and go. */
async function busyBench(topics: Record<string, number[]>) {
  const transport = new ScriptedTransport(topics);
  transport.onProduce = (request) => request.respond();
  const { producer, runtime, events } = await bench({ metadataMaxAgeMs }, transport);
  const send = async (topic: string) => {
    const outcome = watch(producer.send({ topic, value: 'v' }));
    await runtime.settle();
    expect(outcome.error).toBeUndefined();
  };
  return { producer, runtime, transport, send, events };
}

test('the producer drops a topic’s metadata after metadataMaxAgeMs without a send, and fetches it again at the next send', async () => {
  const { runtime, transport, send } = await busyBench({ payments: [1], job: [1] });
  await send('job');
  for (let round = 0; round < 4; round++) {
    await runtime.advance(metadataMaxAgeMs);
    transport.metadataRequests = [];
    await send('payments');
  }
  expect(transport.metadataRequests).toEqual([['payments']]);
  await send('job');
  expect(transport.metadataRequests).toEqual([['payments'], ['job']]);
});

test('C10: when the producer has dropped an idle partition’s state, its next batch to that partition has a higher epoch and sequence number 0', async () => {
  const { runtime, transport, send } = await busyBench({ payments: [1], job: [1] });
  await send('job');
  for (let round = 0; round < 3; round++) {
    await runtime.advance(metadataMaxAgeMs);
    await send('payments');
  }
  await send('job');
  const jobs = transport.requests.map(({ batch }) => batch).filter(({ topic }) => topic === 'job');
  expect(jobs.map(({ epoch, baseSequence }) => [epoch, baseSequence])).toEqual([
    [0, 0],
    [1, 0],
  ]);
});

test('C10: the producer keeps an idle partition’s epoch and sequence number while a request with timed-out records is still in flight', async () => {
  const transport = new ScriptedTransport({ payments: [1], job: [1] });
  transport.onProduce = (request) => {
    if (request.batch.topic === 'payments') request.respond();
  };
  const options = { metadataMaxAgeMs, lingerMs: 0, requestTimeoutMs: 400, deliveryTimeoutMs: 500 };
  const { producer, runtime } = await bench(options, transport);
  const late = watch(producer.send({ topic: 'job', value: 'late' }));
  await runtime.settle();
  const [out] = transport.take();
  for (let round = 0; round < 3; round++) {
    await runtime.advance(metadataMaxAgeMs);
    watch(producer.send({ topic: 'payments', value: 'v' }));
    await runtime.settle();
  }
  expect(late.error).toMatchObject({ deliveryStatus: 'unknown' });
  transport.take();
  watch(producer.send({ topic: 'job', value: 'next' }));
  await runtime.settle();
  expect(transport.take()).toEqual([]);
  out!.respond();
  await runtime.settle();
  expect(transport.only().batch).toMatchObject({ epoch: 0, baseSequence: 1, values: ['next'] });
});

test('a background metadata refresh disables auto-creation, so it does not recreate a deleted topic', async () => {
  const { runtime, transport, send } = await busyBench({ payments: [1], job: [1] });
  await send('job');
  transport.topics = { payments: [1] };
  await runtime.advance(metadataMaxAgeMs);
  transport.metadataRequests = [];
  const mayCreate: unknown[] = [];
  transport.onMetadata = async (topics, options) => {
    mayCreate.push([...topics, options?.allowAutoTopicCreation]);
    return transport.describe(topics);
  };
  await send('payments');
  await runtime.advance(500);
  expect(mayCreate).toEqual([
    ['payments', true],
    ['job', 'payments', false],
  ]);
  transport.topics = { payments: [1], job: [1] };
  await send('job');
  expect(mayCreate.at(-1)).toEqual(['job', true]);
});

test.each([
  ['an error', { errorCode: protocolErrorCodes.LEADER_NOT_AVAILABLE, partitions: [] }],
  [
    'malformed',
    { errorCode: protocolErrorCodes.NONE, partitions: [{ partition: 7, errorCode: 0, leader: 1, leaderEpoch: 0 }] },
  ],
])(
  'when the response to an idle topic’s metadata refresh is %s, the producer does not retry the refresh',
  async (_, response) => {
    const { producer, runtime, transport, send } = await busyBench({ payments: [1], job: [1] });
    await send('job');
    await runtime.advance(metadataMaxAgeMs);
    let requests = 0;
    transport.onMetadata = async (topics) => {
      if (topics.includes('job')) requests++;
      const { brokers, topics: described } = transport.describe(topics);
      return { brokers, topics: described.map((topic) => (topic.topic === 'job' ? { ...topic, ...response } : topic)) };
    };
    await send('payments');
    await runtime.advance(60_000);
    expect(requests).toBe(1);
    expect(producer.stats().deadlines, 'what would keep the process').toBe(0);
  },
);

test("when a topic is recreated after the producer has dropped its unused metadata, the next send still emits the 'topic-recreated' hook event", async () => {
  const { runtime, transport, send, events } = await busyBench({ payments: [1], job: [1] });
  transport.topicId = 'first';
  await send('job');
  for (let round = 0; round < 3; round++) {
    await runtime.advance(metadataMaxAgeMs);
    await send('payments');
  }
  transport.topicId = 'second';
  await send('job');
  expect(events).toContainEqual({ type: 'topic-recreated', topic: 'job', topicId: 'second' });
});

test('a record that waits for a missing topic does not delay the first send to another topic', async () => {
  const { producer, runtime, transport, send } = await busyBench({ payments: [1], job: [1] });
  const missing = watch(producer.send({ topic: 'mistyped', value: 'v' }));
  await runtime.advance(10);
  expect(missing).toEqual({});
  const startedAtMs = runtime.monotonicMs();
  await send('job');
  expect(transport.requests.at(-1)?.batch.topic).toBe('job');
  expect(runtime.monotonicMs()).toBe(startedAtMs);
});

test('C10: a partition at the last epoch is dropped only once there is a new producer ID, so its next record is not taken for a retry', async () => {
  const transport = new ScriptedTransport({ payments: [1], job: [1] });
  transport.onProduce = (request) => request.respond();
  const nextId = Promise.withResolvers<{ producerId: bigint; epoch: number }>();
  transport.onInitProducerId = async () =>
    transport.identityRequests === 1 ? { producerId: 7n, epoch: 32_767 } : await nextId.promise;
  const { producer, runtime } = await bench({ metadataMaxAgeMs }, transport);
  const sendAfterIdling = async () => {
    for (let round = 0; round < 3; round++) {
      await runtime.advance(metadataMaxAgeMs);
      await runtime.runUntilSettled(producer.send({ topic: 'payments', value: 'v' }));
    }
    await runtime.runUntilSettled(producer.send({ topic: 'job', value: 'v' }));
  };
  await sendAfterIdling();
  await sendAfterIdling();
  nextId.resolve({ producerId: 8n, epoch: 0 });
  await sendAfterIdling();
  const jobs = transport.requests.map(({ batch }) => batch).filter(({ topic }) => topic === 'job');
  expect(jobs.map(({ producerId, baseSequence }) => [producerId, baseSequence])).toEqual([
    [7n, 0],
    [7n, 1],
    [8n, 0],
  ]);
});
