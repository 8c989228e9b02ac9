import { protocolErrorCodes as codes } from '@sendonce/kafka-protocol';
import { decodeRecordBatch } from '@sendonce/kafka-protocol/record-batch';
import { createProducer, type DeliveryError } from '@sendonce/producer-core';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { createMemoryCluster, type MemoryCluster } from '@sendonce/transport-memory';
import { expect, test } from 'vitest';
import { audit, type ReportedRecord } from './audit.ts';
import { Rng } from './rng.ts';
import { kafkaTransport } from './testkit/kafka-transport.testkit.ts';

// The fault simulation gives its producers a request timeout, and such a producer's requests are never copied. These runs use the default.

const partitions = [0, 1, 2, 3];
const errors = [
  codes.NOT_ENOUGH_REPLICAS,
  codes.NOT_LEADER_OR_FOLLOWER,
  codes.MESSAGE_TOO_LARGE,
  codes.POLICY_VIOLATION,
];

function armFaults({ faults }: MemoryCluster, rng: Rng): void {
  for (let nth = 1; nth < 40; nth++) {
    const match = { api: 'produce', nth } as const;
    if (rng.chance(0.2)) faults.injectError(rng.pick(errors), match);
    if (rng.chance(0.6)) faults.delay(match, { [rng.pick(['requestMs', 'replyMs'])]: rng.int(4_000, 28_000) });
    else if (rng.chance(0.3)) faults[rng.pick(['loseReply', 'loseRequest'] as const)](match);
    else if (rng.chance(0.1)) faults.resetConnection(match, rng.pick(['before', 'after'] as const));
  }
}

async function play(seed: number, isKafka: boolean) {
  const runtime = createSimulatedRuntime({ seed });
  const rng = new Rng(runtime.fork('plan').random);
  const brokers = rng.pick([1, 3]);
  const cluster = createMemoryCluster({
    runtime,
    brokers,
    topics: { payments: { partitions: 4, replicationFactor: brokers } },
  });
  const transport = isKafka ? kafkaTransport(cluster, runtime) : cluster.transport();
  let attempts = 0;
  const producer = await runtime.runUntilSettled(
    createProducer({
      transport: new Proxy(transport, {
        get(target, name) {
          if (name === 'produce') attempts++;
          const value = Reflect.get(target, name);
          return typeof value === 'function' ? value.bind(target) : value;
        },
      }),
      runtime,
      maxInFlight: rng.pick([1, 5]),
      deliveryTimeoutMs: rng.pick([31_000, 120_000]),
      logger: () => {},
    }),
  );
  let requests = 0;
  cluster.onEvent((event) => {
    if (event.type === 'request-sent' && event.api === 'produce') requests++;
  });
  armFaults(cluster, rng);
  const reported: ReportedRecord[] = [];
  for (let index = 0; index < 40; index++) {
    const id = String(index);
    reported.push({ id, outcome: 'pending' });
    producer.send({ topic: 'payments', partition: rng.pick(partitions), value: id }).then(
      ({ partition, offset }) => (reported[index] = { id, outcome: 'acknowledged', partition, offset }),
      ({ deliveryStatus }: DeliveryError) => (reported[index] = { id, outcome: deliveryStatus }),
    );
    if (brokers > 1 && rng.chance(0.05)) cluster.partition('payments', rng.pick(partitions)).moveLeader();
    await runtime.advance(rng.pick([0, 0, 1_000, 5_000]));
  }
  await runtime.advance(180_000);
  await runtime.runUntilSettled(producer.close());
  const found = partitions.flatMap((partition) =>
    cluster
      .partition('payments', partition)
      .batches()
      .flatMap((batch) => decodeRecordBatch(batch).records)
      .map(({ offset, value }) => ({ id: String(value), partition, offset })),
  );
  return { hasCopies: requests > attempts, result: audit(reported, found) };
}

test.each([
  ['Kafka', true],
  ['in-memory', false],
])('T4: copies of the %s transport’s requests store nothing twice, and falsify no result', async (_, isKafka) => {
  const seeds = 100;
  let runsWithCopies = 0;
  for (let seed = 0; seed < seeds; seed++) {
    const { hasCopies, result } = await play(seed, isKafka);
    runsWithCopies += Number(hasCopies);
    expect(result, `seed ${seed}`).toMatchObject({
      pending: 0,
      duplicates: [],
      lost: [],
      misplaced: [],
      outOfOrder: [],
      falselyFailed: [],
    });
  }
  expect(runsWithCopies).toBeGreaterThan(seeds / 2);
});
