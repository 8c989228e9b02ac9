import { retryThenDeadLetter, retryTopicsThenDeadLetter } from '@sendonce/consumer';
import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { createClient } from '../index.ts';
import { billing, idsIn, order, start, usePGlite } from '../testkit/service.testkit.ts';

const postgres = usePGlite();
const polling = { timeout: 60_000 };
const refusal = (...fields) => ({ name: 'ConfigError', fields: [...fields, 'readOnlyKafka'] });

/** Returns a cluster with one order, which from then on refuses producer IDs, as Kafka does for a user who may write nowhere. */
async function clusterForReaders() {
  const { sendonce, kafka } = await start();
  await sendonce.publish(order('a'));
  await sendonce.close();
  kafka.faults.injectError(protocolErrorCodes.CLUSTER_AUTHORIZATION_FAILED, { api: 'initProducerId', times: Infinity });
  return kafka;
}

describe.each([
  ['with Postgres', { postgres }],
  ['without Postgres', {}],
])('%s', (_, database) => {
  test('a user who may not write is told of readOnlyKafka, also in the stack that Node prints', async () => {
    const advice = expect.stringMatching(/AUTHORIZATION_FAILED.*readOnlyKafka: true/);
    await expect(start({ ...database, kafka: await clusterForReaders() })).rejects.toMatchObject({
      code: 'PROTOCOL',
      errorName: 'CLUSTER_AUTHORIZATION_FAILED',
      message: advice,
      stack: advice,
    });
  });

  test('a read-only client consumes without a warning, and is ready although it cannot send', async () => {
    const options = { ...database, kafka: await clusterForReaders(), producer: { idempotence: true } };
    const { sendonce, warnings, logs } = await start({ ...options, readOnlyKafka: true });
    const handle = vi.fn();
    await sendonce.consume({ ...billing, handle, redact: (text) => text });
    await sendonce.idle();
    expect([handle.mock.calls.length, warnings()]).toEqual([1, []]);
    expect(logs.map(({ message }) => message).join()).toContain('It only reads from Kafka.');
    expect(sendonce.health()).toMatchObject({ isReady: true, reasons: [], relay: null, producer: { canSend: false } });
  });

  test('a read-only client refuses whatever would write, before it joins a group', async () => {
    const { sendonce } = await start({ ...database, readOnlyKafka: true });
    const { producer } = sendonce;
    const topic = 'billing.dlq';
    const delays = [{ topic: 'retry', afterMs: 1 }];
    for (const [options, field] of [
      [{ deadLetterTopic: topic }, 'deadLetterTopic'],
      [{ deadLetterTopic: topic, retryDelaysMs: [1] }, 'deadLetterTopic'],
      [{ onFailure: retryThenDeadLetter({ producer, topic }) }, 'onFailure'],
      [{ onFailure: retryTopicsThenDeadLetter({ producer, topic, delays }) }, 'onFailure'],
      [{ onFailure: Object.assign(() => ({ outcome: 'retry' }), { delays }) }, 'onFailure'],
    ])
      await expect(sendonce.consume({ ...billing, ...options })).rejects.toMatchObject(refusal(field));
    await expect(sendonce.ensureTopics({ orders: {} })).rejects.toMatchObject(refusal());
    await expect(sendonce.publish(order('a'))).rejects.toMatchObject(refusal());
    await expect(producer.send({ topic, value: 'a' })).rejects.toMatchObject(refusal());
    await expect(producer.sendBatch([{ topic, value: 'a' }])).rejects.toMatchObject(refusal());
    expect(() => producer.enqueue({ topic, value: 'a' })).toThrow('readOnlyKafka');
    expect(sendonce.health().consumers).toEqual([]);
  });

  test('a wrong password makes a read-only client fail at its start', async () => {
    const address = await createMemoryCluster().listen({ users: { billing: 'right' } });
    onTestFinished(() => address.close());
    const sasl = { mechanism: 'scram-sha-256', username: 'billing', password: 'wrong' };
    const kafka = { brokers: address.brokers, sasl, unencryptedCredentialsTo: ['*'] };
    await expect(createClient({ ...database, kafka, readOnlyKafka: true })).rejects.toThrow(/authenticat/i);
  });
});

test('a policy that writes nothing works in a read-only client', async () => {
  const { sendonce } = await start({ kafka: await clusterForReaders(), readOnlyKafka: true });
  const onFailure = vi.fn(() => ({ outcome: 'skipped' }));
  await sendonce.consume({ ...billing, handle: () => Promise.reject(new Error('declined')), onFailure });
  await sendonce.idle();
  expect(onFailure).toHaveBeenCalledOnce();
});

test('without relay: false, no event enters the outbox, and a handler that publishes is rolled back and reported', async () => {
  const { sendonce } = await start({ postgres, kafka: await clusterForReaders(), readOnlyKafka: true });
  const adding = sendonce.transaction(({ client }) => sendonce.outbox.add(client, { topic: 'orders', value: 'a' }));
  await expect(adding).rejects.toMatchObject(refusal());
  await expect(sendonce.publish({ ...order('a'), delayMs: 1_000 })).rejects.toThrow('Pass relay: false');
  await sendonce.consume(billing);
  await expect.poll(() => sendonce.health().reasons.join(), polling).toContain('readOnlyKafka');
  expect(await idsIn(postgres, 'invoices')).toEqual([]);
  expect(await sendonce.outbox.stats()).toMatchObject({ backlog: 0, delayed: 0 });
});

test("with relay: false, another client relays a read-only client's events", async () => {
  const { kafka, sendonce: relaying } = await start({ postgres });
  const { sendonce } = await start({ postgres, kafka, readOnlyKafka: true, relay: false });
  await sendonce.consume(billing);
  await sendonce.publish(order('a'));
  await sendonce.idle();
  expect([kafka.records('invoices').length, sendonce.relay, relaying.relay === null]).toEqual([1, null, false]);
});

test('relay: false allows no events without an outbox, and options of a relay are refused', async () => {
  const { sendonce } = await start({ readOnlyKafka: true, relay: false });
  await expect(sendonce.publish(order('a'))).rejects.toMatchObject(refusal());
  await expect(start({ postgres, readOnlyKafka: true, relay: {} })).rejects.toMatchObject(refusal('relay'));
  await expect(start({ readOnlyKafka: 'yes' })).rejects.toMatchObject(refusal());
});

test('with kafka: false, readOnlyKafka changes nothing', async () => {
  await using sendonce = await createClient({ postgres, kafka: false, readOnlyKafka: true });
  await sendonce.publish(order('a'));
  expect(await sendonce.outbox.stats()).toMatchObject({ backlog: 1 });
});

test('O5: a read-only client is refused if its outbox belongs to another cluster', async () => {
  const { sendonce } = await start({ postgres, kafka: createMemoryCluster({ seed: 1 }) });
  await expect.poll(() => sendonce.relay!.health().state).toBe('active');
  const kafka = createMemoryCluster({ seed: 2 });
  await expect(start({ postgres, kafka, readOnlyKafka: true })).rejects.toMatchObject({ code: 'CLUSTER_MISMATCH' });
});

test('with Postgres, a read-only client starts during an outage, and reports it without speaking of a producer', async () => {
  const kafka = createMemoryCluster({ brokers: 1, topics: { orders: {} } });
  kafka.broker(1).kill();
  const { sendonce, logs } = await start({ postgres, kafka, readOnlyKafka: true });
  const { isReady, reasons } = sendonce.health();
  expect([isReady, reasons]).toEqual([true, [expect.stringMatching(/^Kafka: (?!.*producer)/)]]);
  expect(logs).toContainEqual(expect.objectContaining({ message: expect.stringMatching(/^Kafka is unavailable: /) }));
  kafka.broker(1).restart();
  await expect.poll(() => sendonce.health().reasons, polling).toEqual([]);
});

test('with Postgres, a read-only client says that a silent broker has not responded yet', async () => {
  const kafka = createMemoryCluster({ brokers: 1 });
  kafka.broker(1).pause();
  const { sendonce } = await start({ postgres, kafka, readOnlyKafka: true });
  expect(sendonce.health().reasons).toEqual(['Kafka: No broker has responded yet.']);
});

test('without Postgres, a read-only client is not ready during an outage', async () => {
  const { sendonce, kafka } = await start({ kafka: createMemoryCluster({ brokers: 1 }), readOnlyKafka: true });
  kafka.broker(1).kill();
  await expect.poll(() => sendonce.health().isReady, polling).toBe(false);
  kafka.broker(1).restart();
  await expect.poll(sendonce.health, polling).toMatchObject({ isReady: true, reasons: [] });
});
