import { loadAvailableCodecs } from '@sendonce/kafka-protocol/record-batch';
import { createProducer } from '@sendonce/producer-core';
import { expect, test, vi } from 'vitest';
import type { ConsumerMessage } from '../index.ts';
import { numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';
import { watchFetches } from '../testkit/watch-fetches.testkit.ts';

test('H1: a batch that was corrupted in transit is fetched again', async () => {
  const group = new SimulatedGroup(1);
  const handled: string[] = [];
  let damages = 2;
  await group.play(async () => {
    await group.send(numbers(3));
    await group.consume({
      transport: watchFetches(group.cluster.transport(), (records) => {
        if (damages-- > 0) records[records.length - 1]! ^= 1;
      }),
      handle: ({ value }) => handled.push(String(value)),
    });
    await group.until(() => group.committed() === 3);
  });
  expect(handled).toEqual(numbers(3));
  expect(group.eventsOf('trouble')[0]?.reason).toContain('Cannot read offsets 0 to 2');
  expect(group.eventsOf('trouble-ended')).toHaveLength(1);
});

test('H1: a batch that stays unreadable blocks its partition, and seek gets past it', async () => {
  const group = new SimulatedGroup(1);
  const handled: string[] = [];
  await group.play(async () => {
    await group.send(['bad']);
    await group.send(['good']);
    const consumer = await group.consume({
      transport: watchFetches(group.cluster.transport(), (records) => {
        const bytes = Buffer.from(records.buffer, records.byteOffset, records.length);
        const at = bytes.indexOf('bad');
        if (at >= 0) records[at]! ^= 1;
      }),
      handle: ({ value }) => handled.push(String(value)),
    });
    await group.pause(30_000);
    expect(consumer.health()).toMatchObject({ canHandle: false, partitions: [{ state: 'blocked', offset: '0' }] });
    await consumer.seek({ topic: 'payments', partition: 0, to: 1n });
    await group.until(() => group.committed() === 2);
    expect(consumer.health()).toMatchObject({ canHandle: true, blocked: [] });
  });
  expect(handled).toEqual(['good']);
});

test('H1: a batch that takes more memory than it may blocks its partition, until the limit is raised', async () => {
  const codecs = await loadAvailableCodecs();
  const group = new SimulatedGroup(1, { codecs });
  const handled: number[] = [];
  await group.play(async () => {
    const { cluster, runtime } = group;
    const compression = codecs.find(({ name }) => name === 'gzip');
    const producer = await createProducer({ transport: cluster.transport(), runtime, compression });
    await producer.send({ topic: 'payments', value: 'x'.repeat(10_000) });
    await producer.close();
    const handle = ({ value }: ConsumerMessage) => handled.push(value!.length);
    const consumer = await group.consume({ maxDecompressedBytes: 5_000, handle });
    await group.pause(10_000);
    expect(consumer.health()).toMatchObject({
      canHandle: false,
      reason: expect.stringMatching(/^Cannot read offsets 0 to 0: .* Raise maxDecompressedBytes, or skip .* seek/),
    });
    await consumer.close();
    await group.consume({ maxDecompressedBytes: 20_000, handle });
    await group.until(() => group.committed() === 1);
  });
  expect(handled).toEqual([10_000]);
});

test.each(['in order', 'by key', 'in batches'])(
  'H7: many batches that each stay below the limit are not decompressed all at once, %s',
  async (way) => {
    const codecs = await loadAvailableCodecs();
    const gzip = codecs.find(({ name }) => name === 'gzip')!;
    const decompress = vi.fn((bytes: Uint8Array, maxBytes: number) => gzip.decompress(bytes, maxBytes));
    const group = new SimulatedGroup(1, { codecs });
    await group.play(async () => {
      const { cluster, runtime } = group;
      const producer = await createProducer({ transport: cluster.transport(), runtime, compression: gzip });
      for (let sent = 0; sent < 20; sent++) await producer.send({ topic: 'payments', value: 'x'.repeat(10_000) });
      await producer.close();
      const released = Promise.withResolvers<void>();
      const handle = () => released.promise;
      await group.consume({
        codecs: [{ ...gzip, decompress }],
        maxDecompressedBytes: 15_000,
        ...(way === 'in batches' ? { handleBatch: handle } : { handle, concurrency: way === 'by key' ? 4 : 1 }),
      });
      await group.pause(10_000);
      const unpacked = decompress.mock.calls.length;
      released.resolve();
      await group.until(() => group.committed() === 20);
      expect(unpacked).toBe(2);
    });
  },
);

test('H6: every codec is read', async () => {
  const codecs = await loadAvailableCodecs();
  expect(codecs).toHaveLength(4);
  const group = new SimulatedGroup(1, { codecs });
  const handled: string[] = [];
  await group.play(async () => {
    for (const compression of codecs) {
      const producer = await createProducer({
        transport: group.cluster.transport(),
        runtime: group.runtime,
        compression,
      });
      await producer.send({ topic: 'payments', value: compression.name.repeat(100) });
      await producer.close();
    }
    await group.consume({ codecs, handle: ({ value }) => handled.push(String(value)) });
    await group.until(() => group.committed() === 4);
  });
  expect(handled).toEqual(codecs.map(({ name }) => name.repeat(100)));
});

test('H1: a missing topic is reported, and read as soon as it exists', async () => {
  const group = new SimulatedGroup(1, { autoCreateTopics: false });
  const handled: string[] = [];
  await group.play(async () => {
    const consumer = await group.consume({
      topics: ['refunds'],
      handle: ({ value }) => handled.push(String(value)),
    });
    await group.pause(5_000);
    expect(consumer.health().blocked).toMatchObject([{ name: 'topic refunds' }]);
    group.cluster.createTopic('refunds', {});
    const producer = await group.producer();
    await producer.send({ topic: 'refunds', value: 'first' });
    await group.until(() => handled.length === 1);
    expect(consumer.health().blocked).toEqual([]);
  });
});

test('H1: a recreated topic is read from its beginning, even if the old offsets exist in its log', async () => {
  const group = new SimulatedGroup(1);
  const handled: string[] = [];
  await group.play(async () => {
    const consumer = await group.consume({
      metadataMaxAgeMs: 1_000,
      handle: ({ value }) => handled.push(String(value)),
    });
    await group.send(numbers(3));
    await group.until(() => group.committed() === 3);
    consumer.pause();
    group.cluster.deleteTopic('payments');
    group.cluster.createTopic('payments', {});
    await group.pause(1_000);
    await group.send(numbers(10, 100));
    consumer.resume();
    await group.until(() => handled.length === 13);
    await group.until(() => group.committed() === 10);
  });
  expect(handled).toEqual([...numbers(3), ...numbers(10, 100)]);
  expect(group.eventsOf('topic-recreated')).toHaveLength(1);
});

test('H5: close ends in time although no broker responds and a handler never returns', async () => {
  const group = new SimulatedGroup(2);
  await group.play(async () => {
    await Promise.all([group.send(numbers(3)), group.send(numbers(3), 1)]);
    let started = 0;
    const consumer = await group.consume({ handle: () => (++started === 1 ? new Promise(() => {}) : undefined) });
    await group.until(() => started === 4);
    for (const brokerId of [1, 2, 3]) group.cluster.broker(brokerId).pause();
    const beganMs = group.runtime.monotonicMs();
    await consumer.close({ timeoutMs: 3_000 });
    expect(group.runtime.monotonicMs() - beganMs).toBeLessThan(8_000);
    expect(consumer.health()).toMatchObject({ state: 'closed', canHandle: false });
    for (const brokerId of [1, 2, 3]) group.cluster.broker(brokerId).resume();
  });
});

test('H1: a revoked partition’s errors are no longer reported', async () => {
  const group = new SimulatedGroup(2, { topics: { payments: { partitions: 2, replicationFactor: 1 } } });
  await group.play(async () => {
    const first = await group.consume({ handle: () => {} });
    await first.ready();
    const { leader } = group.cluster.partition('payments', 1);
    // Whoever coordinates the group must live on.
    group.cluster.broker(leader).kill();
    await group.until(() => first.health().blocked.some(({ name }) => name === 'fetching from payments-1'));
    const second = await group.consume({ handle: () => {} });
    await group.until(() => second.assignment.length === 1);
    const [given] = second.assignment;
    expect(given).toEqual({ topic: 'payments', partition: 1 });
    await group.pause(1_000);
    expect(first.health().blocked).toEqual([]);
    group.cluster.broker(leader).restart();
    await group.until(() => second.health().blocked.length === 0);
  });
});

test.each([
  ['fetch', 'auto'],
  ['offsetFetch', 'auto'],
  ['listOffsets', 'auto'],
  ['describeGroups', 'auto'],
  ['consumerGroupHeartbeat', 'auto'],
  ['heartbeat', 'classic'],
  ['joinGroup', 'classic'],
  ['syncGroup', 'classic'],
] as const)('H1: a lost %s response causes only a short delay', async (api, groupProtocol) => {
  const group = new SimulatedGroup(1);
  const handled: string[] = [];
  await group.play(async () => {
    // It waits in vain, and its connection stays open. The first JoinGroup response has only the member's id: while the group believes that
    // somebody has that, it waits for him, and nobody can help it.
    const lost = group.cluster.faults.loseReply({ api, nth: api === 'joinGroup' ? 2 : 1 });
    await group.consume({
      groupProtocol,
      heartbeatIntervalMs: 500,
      handle: ({ value }) => handled.push(String(value)),
    });
    await group.pause(1_000);
    await group.send(['one']);
    await group.pause(12_000);
    expect([lost.timesTriggered, handled]).toEqual([1, ['one']]);
  });
});
