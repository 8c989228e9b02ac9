import { addPartitionsToTxn, apiVersions, type ValueOf } from '@sendonce/kafka-protocol';
import { createProducer } from '@sendonce/producer-core';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, test } from 'vitest';

const declined = new Error('declined');
const payment = { topic: 'payments', value: '20.00 EUR' };
/** The highest version of AddPartitionsToTxn that real brokers announce. */
const announced = { '3.5': 3, '3.6': 4 };

/** Starts a producer whose first produce request gets no response. */
async function start(kafka: keyof typeof announced, transactionTimeoutMs = 60_000) {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const cluster = createMemoryCluster({ topics: { payments: {} }, transactionVersion: 1, runtime });
  const transport = cluster.transport();
  const request = transport.request.bind(transport);
  const apiKeys: ValueOf<typeof apiVersions.response>['apiKeys'] = [
    { apiKey: addPartitionsToTxn.key, minVersion: 0, maxVersion: announced[kafka] },
  ];
  transport.request = async (brokerId, api, ...rest) => {
    const { version, body } = await request(brokerId, api, ...rest);
    return { version, body: api.key === apiVersions.key ? { ...body, apiKeys } : body };
  };
  const producer = await runtime.runUntilSettled(
    createProducer({ transport, transactionalId: 'billing-1', transactionTimeoutMs, runtime, logger: () => {} }),
  );
  cluster.faults.loseRequest({ api: 'produce' });
  const declineAfter = (ms: number): Promise<void> =>
    expect(
      producer.transaction((tx) =>
        Promise.all([tx.send(payment), new Promise((_, reject) => runtime.schedule(ms, () => reject(declined)))]),
      ),
    ).rejects.toBe(declined);
  const endsAtSecond = async (work: Promise<unknown>): Promise<number> => {
    await runtime.runUntilSettled(work);
    return Math.floor(runtime.monotonicMs() / 1_000);
  };
  return { runtime, producer, declineAfter, endsAtSecond };
}

test.each([
  ['3.5', 'waits for the timeout of a request without a response', 60_000, 1_000, 30],
  ['3.5', 'waits no longer than the transaction may take', 15_000, 1_000, 15],
  ['3.5', 'does not wait once a retry has stored the batch', 60_000, 5_000, 5],
  ['3.6', 'does not wait for a dropped request', 60_000, 1_000, 3],
] as const)('X3: on Kafka %s, an abort %s', async (kafka, _, transactionTimeoutMs, workMs, second) => {
  const { producer, declineAfter, endsAtSecond } = await start(kafka, transactionTimeoutMs);
  expect(await endsAtSecond(declineAfter(workMs))).toBe(second);
  expect(await endsAtSecond(declineAfter(1_000)), 'the next abort does not wait').toBe(second + 1);
  await endsAtSecond(producer.transaction((tx) => tx.send(payment)));
});

test('X3: on Kafka 3.5, a lost request still costs a commit only three seconds', async () => {
  const { producer, endsAtSecond } = await start('3.5');
  expect(await endsAtSecond(producer.transaction((tx) => tx.send(payment)))).toBe(3);
});

test('X3: on Kafka 3.5, the timeout of close() ends an abort’s wait', async () => {
  const { runtime, producer, declineAfter, endsAtSecond } = await start('3.5');
  const aborting = declineAfter(1_000);
  await runtime.advance(5_000);
  expect(await endsAtSecond(Promise.all([aborting, producer.close({ timeoutMs: 2_000 })]))).toBe(7);
});
