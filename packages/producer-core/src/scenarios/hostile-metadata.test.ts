import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { type ClusterMetadata, maxPartitions, type PartitionMetadata } from '@sendonce/kafka-protocol/transport';
import { watch } from '@sendonce/test-services/outcome';
import { describe, expect, test } from 'vitest';
import { bench } from '../testkit/producer.testkit.ts';
import { ScriptedTransport } from '../testkit/scripted-transport.testkit.ts';

const partitionsOf = (...numbers: number[]): PartitionMetadata[] =>
  numbers.map((partition) => ({ partition, errorCode: 0, leader: 1, leaderEpoch: 0 }));

const metadataWith = (partitions: PartitionMetadata[]): ClusterMetadata => ({
  brokers: [{ brokerId: 1, host: '127.0.0.1', port: 9_092 }],
  topics: [{ topic: 'payments', errorCode: 0, partitions }],
});

const keyed = Array.from({ length: 12 }, (_, key) => ({ topic: 'payments', key: `account-${key}`, value: 'x' }));

/** A producer whose first responses about the topic are these; later ones are right: two partitions, which broker 1 leads. */
async function misled(...responses: PartitionMetadata[][]) {
  const transport = new ScriptedTransport({ payments: [1, 1] });
  transport.onMetadata = async (topics) => {
    const wrong = responses.shift();
    return wrong === undefined ? transport.describe(topics) : metadataWith(wrong);
  };
  transport.onProduce = (request) => {
    if (request.batches.some(({ partition }) => partition > 1)) request.refuse('UNKNOWN_TOPIC_OR_PARTITION');
    else if (request.brokerId === 1) request.respond();
    else request.lose('no');
  };
  return await bench({ retryBackoffMs: 20, metadataMaxAgeMs: 100 }, transport);
}

describe('invalid metadata', () => {
  test.each<[string, PartitionMetadata[]]>([
    ['gives a topic’s only partition the number 200,000,000', partitionsOf(200_000_000)],
    ['leaves out partition 0', partitionsOf(1, 2)],
    ['names a partition twice', partitionsOf(0, 0, 1)],
    ['names a negative partition', partitionsOf(-1, 0)],
    ['lists no partitions', []],
    ['exceeds the producer’s limit on partitions per topic', partitionsOf(...Array(maxPartitions + 1).keys())],
  ])('when a response %s, the producer reports MALFORMED_METADATA and requests metadata again', async (_, wrong) => {
    const { producer, runtime, events } = await misled(wrong);
    const outcomes = keyed.map((record) => watch(producer.send(record)));
    await runtime.advance(1_000);
    expect(outcomes.filter(({ value }) => value === undefined)).toEqual([]);
    expect(events).toContainEqual({
      type: 'metadata-failed',
      error: expect.objectContaining({ code: 'MALFORMED_METADATA' }),
    });
    const closed = watch(producer.close({ timeoutMs: 10 }));
    await runtime.advance(100);
    expect(closed).toEqual({ value: undefined });
  });

  test('when a response omits the requested topic, the producer requests that topic’s metadata again', async () => {
    const { producer, runtime, transport } = await bench();
    transport.onProduce = (request) => request.respond();
    transport.onMetadata = async () => {
      transport.onMetadata = null;
      return transport.describe([]);
    };
    const sent = watch(producer.send({ topic: 'payments', value: 'x' }));
    await runtime.advance(61_000);
    expect(sent).toMatchObject({ value: { partition: 0 } });
  });

  test('when one response lists partitions that do not exist, the producer stops using them after later responses keep omitting them', async () => {
    const { producer, runtime } = await misled(partitionsOf(...Array(50).keys()));
    const early = watch(producer.send({ topic: 'payments', partition: 0, value: 'x' }));
    await runtime.advance(500);
    expect(early.value).toBeDefined();
    // Metadata older than metadataMaxAgeMs is refreshed only while records are being sent.
    for (let turn = 0; turn < 3; turn++) {
      watch(producer.send({ topic: 'payments', partition: 0, value: 'x' }));
      await runtime.advance(200);
    }
    const outcomes = keyed.map((record) => watch(producer.send(record)));
    await runtime.advance(100);
    expect(outcomes.filter(({ value }) => value === undefined)).toEqual([]);
  });

  test('a single stale response with fewer partitions does not stop sends to the omitted partition', async () => {
    const { producer, runtime, transport } = await misled();
    const send = (partition: number) => watch(producer.send({ topic: 'payments', partition, value: 'x' }));
    send(0);
    await runtime.advance(500);
    let responses = 0;
    transport.onMetadata = () =>
      ++responses === 1 ? Promise.resolve(metadataWith(partitionsOf(0))) : new Promise(() => {});
    send(0);
    await runtime.advance(50);
    expect(responses).toBeGreaterThan(0);
    const toSecond = send(1);
    await runtime.advance(10);
    expect(toSecond.value?.partition).toBe(1);
  });

  test('when a response names a nonexistent leader with the highest possible leader epoch, the producer still finds the real leader and delivers its records', async () => {
    const wrong = [0, 1].map((partition) => ({ partition, errorCode: 0, leader: 666, leaderEpoch: 2 ** 31 - 1 }));
    const { producer, runtime } = await misled(wrong);
    const outcomes = keyed.map((record) => watch(producer.send(record)));
    await runtime.advance(2_000);
    expect(outcomes.filter(({ value }) => value === undefined)).toEqual([]);
  });
});

test('the producer’s memory stays bounded when every metadata response invents new brokers and partitions', async () => {
  setFlagsFromString('--expose-gc');
  const heapBytes = (): number => {
    (runInNewContext('gc') as () => void)();
    return process.memoryUsage().heapUsed;
  };
  let responses = 0;
  const transport = new ScriptedTransport();
  transport.onProduce = (request) => request.respond();
  transport.onMetadata = async () => {
    responses++;
    const count = responses % 4 < 2 ? 2_000 : 1;
    const partitions = partitionsOf(...Array(count).keys());
    return metadataWith(
      partitions.map((each) => (each.partition === 0 ? each : { ...each, leader: responses * 2_000 + each.partition })),
    );
  };
  const { producer, runtime } = await bench({ metadataMaxAgeMs: 10, retryBackoffMs: 1 }, transport);
  const sendRequest = async (upTo: number): Promise<void> => {
    while (responses < upTo) {
      watch(producer.send({ topic: 'payments', partition: 0, value: 'x' }));
      await runtime.advance(20);
    }
  };
  await sendRequest(8);
  const before = heapBytes();
  await sendRequest(208);
  expect(heapBytes() - before).toBeLessThan(16 * 1024 * 1024);
});

test.each([
  { producerId: -1n, epoch: 0 },
  { producerId: 5n, epoch: -1 },
])(
  'the producer retries InitProducerId when the response would disable idempotence (producer ID: $producerId, epoch: $epoch)',
  async (identity) => {
    const transport = new ScriptedTransport();
    transport.onInitProducerId = async () => {
      transport.onInitProducerId = null;
      return identity;
    };
    const { producer } = await bench({ retryBackoffMs: 0 }, transport);
    expect(producer.stats().producerId).toMatch(/^\d+$/);
    expect(transport.identityRequests).toBe(2);
  },
);
