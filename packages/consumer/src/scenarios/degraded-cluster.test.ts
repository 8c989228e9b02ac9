import { loadAvailableCodecs } from '@sendonce/kafka-protocol/record-batch';
import { createProducer } from '@sendonce/producer-core';
import { ConfigError, TransportError } from '@sendonce/producer-core/transport';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, test, vi } from 'vitest';
import { createConsumer } from '../index.ts';
import { refuseRequests } from '../testkit/refuse-requests.testkit.ts';
import { numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const codecs = await loadAvailableCodecs();
/** Packages that are not installed, as it looks to the consumer. */
const missingPackages = new Set<string>();

vi.mock('@sendonce/kafka-protocol/record-batch', async (importOriginal) => ({
  ...(await importOriginal<typeof import('@sendonce/kafka-protocol/record-batch')>()),
  loadCodec: async (name: string) => {
    if (missingPackages.has(name)) throw new ConfigError(`Install the package ${name}.`, ['codecs']);
    return codecs.find((codec) => codec.name === name);
  },
}));

test('waitForBrokersMs waits for brokers that start later', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    const brokers = [1, 2, 3].map((brokerId) => group.cluster.broker(brokerId));
    for (const broker of brokers) broker.kill();
    await expect(group.consume({ handle: () => {} })).rejects.toThrow('set waitForBrokersMs');
    const beganMs = group.runtime.monotonicMs();
    const timingOut = group.consume({ waitForBrokersMs: 5_000, handle: () => {} });
    await expect(timingOut).rejects.toThrow('Gave up after waitForBrokersMs (5000 ms)');
    expect(group.runtime.monotonicMs() - beganMs).toBeGreaterThan(3_000);
    const starting = group.consume({ waitForBrokersMs: 60_000, handle: () => {} });
    await group.pause(20_000);
    for (const broker of brokers) broker.restart();
    await (await starting).ready();
  });
  expect(group.warnings.filter((warning) => warning.includes('ms for its brokers'))).toHaveLength(2);
});

test('wrong credentials fail at once, and the right ones work', async () => {
  const cluster = createMemoryCluster({ topics: { payments: {} } });
  await using address = await cluster.listen({ users: { ledger: 'right' } });
  const handled = Promise.withResolvers<string>();
  const consume = (password: string) =>
    createConsumer({
      transport: createKafkaTransport({
        brokers: address.brokers,
        sasl: { mechanism: 'scram-sha-256', username: 'ledger', password },
      }),
      groupId: 'ledger',
      topics: ['payments'],
      waitForBrokersMs: 60_000,
      handle: ({ value }) => handled.resolve(String(value)),
    });
  await expect(consume('wrong')).rejects.toMatchObject({ code: 'AUTHENTICATION_FAILED' });
  await using _ = await consume('right');
  await using producer = await createProducer({ transport: cluster.transport() });
  await producer.send({ topic: 'payments', value: '12.50' });
  expect(await handled.promise).toBe('12.50');
});

test('H1: credentials that are rejected later are reported, and the consumer resumes when they are valid again', async () => {
  const group = new SimulatedGroup(1);
  const handled: string[] = [];
  let areRefused = false;
  const refusal = new TransportError('The user or the password is wrong.', {
    sent: 'no',
    code: 'AUTHENTICATION_FAILED',
    retriable: false,
  });
  await group.play(async () => {
    const consumer = await group.consume({
      transport: refuseRequests(group.cluster.transport(), () => (areRefused ? refusal : null)),
      handle: ({ value }) => handled.push(String(value)),
    });
    await consumer.ready();
    areRefused = true;
    await group.pause(120_000);
    await group.send(['late']);
    const { canHandle, reason, partitions } = consumer.health();
    expect([canHandle, reason]).toEqual([false, 'The user or the password is wrong.']);
    expect(partitions).toMatchObject([{ state: 'blocked' }]);
    expect(group.warnings.join()).toContain('The user or the password is wrong.');
    areRefused = false;
    await group.until(() => group.committed() === 1 && consumer.health().canHandle);
  });
  expect(handled).toEqual(['late']);
});

test('H1: a codec whose package is missing blocks its partition with the advice, and no other, until it is there', async () => {
  missingPackages.add('lz4');
  const group = new SimulatedGroup(2, { codecs });
  const handled: string[] = [];
  await group.play(async () => {
    const { runtime, cluster } = group;
    const compression = codecs.find(({ name }) => name === 'lz4');
    const compressing = await createProducer({ transport: cluster.transport(), runtime, compression });
    await compressing.send({ topic: 'payments', partition: 0, value: 'compressed '.repeat(20) });
    await compressing.close();
    await group.send(['plain'], 1);
    const consumer = await group.consume({ handle: ({ value }) => handled.push(String(value).slice(0, 10)) });
    await group.pause(60_000);
    expect(handled).toEqual(['plain']);
    const { blocked, partitions } = consumer.health();
    expect(partitions.map(({ state }) => state)).toEqual(['blocked', 'running']);
    expect(blocked).toMatchObject([{ reason: expect.stringContaining('Install the package lz4.') }]);
    missingPackages.clear();
    await group.until(() => handled.length === 2);
    expect(consumer.health().blocked).toEqual([]);
  });
  expect(handled).toEqual(['plain', 'compressed']);
});

test('H1: a deleted topic is reported for as long as it is missing, and blocks no other', async () => {
  const group = new SimulatedGroup(1, { topics: { payments: {}, refunds: {} }, autoCreateTopics: false });
  const handled: string[] = [];
  await group.play(async () => {
    const consumer = await group.consume({
      topics: ['payments', 'refunds'],
      metadataMaxAgeMs: 5_000,
      handle: ({ value }) => handled.push(String(value)),
    });
    await consumer.ready();
    group.cluster.deleteTopic('refunds');
    await group.pause(200_000);
    await group.send(numbers(3));
    await group.until(() => group.committed() === 3);
    const { canHandle, blocked } = consumer.health();
    expect(canHandle).toBe(true);
    expect(blocked).toMatchObject([
      { name: 'topic refunds', reason: expect.stringContaining('Topic "refunds" does not exist') },
    ]);
    expect(consumer.assignment).toEqual([{ topic: 'payments', partition: 0 }]);
    const reported = group.eventsOf('trouble').filter(({ source }) => source === 'topic refunds');
    expect(reported.length).toBeGreaterThanOrEqual(3);
  });
  expect(handled).toEqual(numbers(3));
});
