import { createDeduplicator } from '@sendonce/consumer-dedup';
import { postgresStore } from '@sendonce/consumer-dedup/postgres';
import { offsetCommit } from '@sendonce/kafka-protocol';
import { expect, test, vi } from 'vitest';
import { changedTransport } from '../src/testkit/changed-transport.testkit.ts';
import { applyPayment } from './crash-consumer.ts';
import { handleBatch, Ledger, pool, service, until, usePostgres, ways } from './ledger.testkit.ts';

usePostgres();

test.each(ways)(
  'D3, %s: after a crash a partition resumes at the offset that was stored with the effects',
  async (_, way) => {
    const ledger = new Ledger();
    await ledger.send('a');
    await ledger.work(way);
    await ledger.send('b', 'c');
    await ledger.work({ ...way, transport: ledger.dyingTransport(1) });
    expect([ledger.committed, await ledger.stored()]).toEqual([1, 3n]);
    await ledger.send('d');
    await ledger.work(way);
    expect(ledger.eventsOf('message-duplicate')).toEqual([]);
    expect(await ledger.applied()).toEqual(['a', 'b', 'c', 'd']);
  },
);

test.each(ways)('H1, %s: what a restored database lacks is handled again, and that is reported', async (_, way) => {
  const ledger = new Ledger();
  await ledger.send('a');
  await ledger.work(way);
  const restore = await ledger.backUp();
  await ledger.send('no key', 'b', 'c');
  await ledger.work(way);
  // One that has nothing to do passes on how far the database was.
  await ledger.work(way);
  await restore();
  const { incidents } = await ledger.work(way);
  expect(await ledger.applied()).toEqual(['a', 'b', 'c']);
  expect(ledger.eventsOf('store-behind')).toMatchObject([{ had: 4n, has: 1n }]);
  expect(ledger.eventsOf('message-duplicate')).toEqual([]);
  expect(incidents).toMatchObject([{ reason: expect.stringContaining('is read again') }]);
});

test.each(ways)('H1, %s: a new namespace is reported, and does no effect a second time', async (_, way) => {
  const ledger = new Ledger();
  await ledger.send('a');
  await ledger.work(way);
  const dedup = createDeduplicator({ store: postgresStore({ pool }), namespace: 'renamed', commitOffsets: true });
  await ledger.work({ ...way, dedup });
  expect(await ledger.applied()).toEqual(['a']);
  expect(ledger.eventsOf('store-behind')).toMatchObject([{ had: 1n, has: null }]);
});

test('D3: a group without an offset in Kafka resumes at the stored one, and not at `from`', async () => {
  const ledger = new Ledger();
  await ledger.send('a');
  await ledger.work({ transport: ledger.dyingTransport(0) });
  expect(ledger.committed).toBeNull();
  await ledger.send('b');
  await ledger.work({ from: 'latest' });
  expect(await ledger.applied()).toEqual(['a', 'b']);
});

test('H3: a last message that was dead-lettered is not dead-lettered again by the next owner', async () => {
  const ledger = new Ledger();
  await ledger.send('a', 'no key');
  await ledger.work();
  await ledger.work();
  expect(ledger.eventsOf('message-skipped')).toHaveLength(1);
  expect(ledger.eventsOf('store-behind')).toEqual([]);
});

test('H2: a message that blocks its partition is not passed over, and those behind it in its batch wait', async () => {
  const ledger = new Ledger();
  await ledger.send('a', 'no key', 'b');
  const blocked = await ledger.consume({ handleBatch, onFailure: undefined });
  await until(() => ledger.eventsOf('message-failed').length > 0);
  await blocked.close();
  expect([await ledger.applied(), await ledger.stored()]).toEqual([['a'], 1n]);
  await ledger.work({ handleBatch });
  expect(ledger.eventsOf('message-skipped')).toMatchObject([{ offset: 1n }]);
  expect([await ledger.applied(), await ledger.stored()]).toEqual([['a', 'b'], 3n]);
});

test('a reset of the group holds, forth and back', async () => {
  const ledger = new Ledger();
  await ledger.send('a');
  await ledger.work();
  await ledger.send('b', 'c');
  await ledger.reset(2n);
  await ledger.work();
  expect(await ledger.applied()).toEqual(['a', 'c']);
  await ledger.reset(0n);
  await ledger.work();
  expect(await ledger.applied()).toEqual(['a', 'b', 'c']);
});

test.each(['seek', 'reset'])(
  'H5: a handler that outlives its member does not undo a %s by the offset that it stores',
  async (how) => {
    const ledger = new Ledger();
    await ledger.send('a', 'b');
    await ledger.reset(1n);
    const started = Promise.withResolvers<void>();
    const thawed = Promise.withResolvers<void>();
    const zombie = await ledger.consume({
      handle: async (message, claim) => {
        started.resolve();
        await thawed.promise;
        await applyPayment(message, claim);
      },
    });
    await started.promise;
    if (how === 'seek') await zombie.seek({ ...ledger.topicPartition, to: 0n });
    await zombie.close({ timeoutMs: 0 });
    if (how === 'reset') await ledger.reset(0n);
    thawed.resolve();
    await until(async () => (await ledger.stored()) === 2n);
    await ledger.work();
    expect(await ledger.applied()).toEqual(['a', 'b']);
  },
);

test('H1: a late commit response does not undo a seek to the same offset', async () => {
  const ledger = new Ledger();
  const own = ledger.cluster.transport();
  const [committed, responded] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const transport = changedTransport(own, {
    request: async (brokerId, api, body, options) => {
      const response = await own.request(brokerId, api, body, options);
      if (api.key !== offsetCommit.key || !ledger.cluster.committedOffset('ledger', ledger.topic, 0)) return response;
      committed.resolve();
      await responded.promise;
      return response;
    },
  });
  const consumer = await ledger.consume({ transport });
  await ledger.send('a');
  await committed.promise;
  await ledger.send('no key', 'b');
  await until(() => consumer.health().partitions[0]?.offset === '3');
  consumer.pause([ledger.topicPartition]);
  await consumer.seek({ ...ledger.topicPartition, to: 1n });
  responded.resolve();
  await consumer.close();
  const onFailure = vi.fn(() => ({ outcome: 'skipped' }) as const);
  await ledger.work({ onFailure });
  expect(onFailure).toHaveBeenCalledOnce();
});

test.each(['an', 'no'])('H1: a group with %s offset of its own does not resume at another group’s', async (own) => {
  const ledger = new Ledger();
  if (own === 'an') await ledger.work();
  await ledger.send('a');
  await ledger.work({ groupId: 'other ledger', from: 'latest' });
  await ledger.send('b');
  await ledger.work({ groupId: 'other ledger' });
  await ledger.work();
  expect(await ledger.applied()).toEqual(['a', 'b']);
});

test.each(['with', 'without'])(
  'H1: %s ids, the offset of a deleted topic does not count for the next of its name',
  async (ids) => {
    const ledger = new Ledger();
    const work = () => {
      const own = ledger.cluster.transport();
      const withoutIds = changedTransport(own, {
        metadata: async (...args) => {
          const { topics, ...rest } = await own.metadata(...args);
          return { ...rest, topics: topics.map(({ topicId: _, ...topic }) => topic) };
        },
      });
      return ledger.work(ids === 'with' ? { transport: own } : { transport: withoutIds, groupProtocol: 'classic' });
    };
    await ledger.send('a');
    await work();
    ledger.cluster.deleteTopic(ledger.topic);
    ledger.cluster.createTopic(ledger.topic, {});
    await ledger.send('b', 'c');
    await work();
    expect(await ledger.applied()).toEqual(['a', 'b', 'c']);
  },
);

test('H1: a stored offset beyond the end of the log, as after that was cut, passes over nothing', async () => {
  const ledger = new Ledger();
  await ledger.send('a');
  await ledger.work();
  await pool.query('UPDATE sendonce_dedup_offsets SET next_offset = 9 WHERE topic = $1', [ledger.topic]);
  await ledger.send('b');
  await ledger.work();
  expect([await ledger.applied(), await ledger.stored()]).toEqual([['a', 'b'], 2n]);
});

test('H2: stored offsets are refused beside concurrency if each transaction would store one', async () => {
  const ledger = new Ledger();
  Object.assign(ledger.dedup, { createConcurrentCheckpoint: undefined });
  await expect(ledger.consume({ concurrency: 2 })).rejects.toThrow('Options dedup and concurrency conflict');
});

test('H1: while the database is unavailable a consumer does not join its group, and reports why', async () => {
  const ledger = new Ledger();
  await ledger.send('a');
  await service.stop();
  const consumer = await ledger.consume();
  await until(() => ledger.eventsOf('trouble').length > 0);
  expect(consumer.health()).toMatchObject({
    canHandle: false,
    reason: expect.stringContaining('Cannot read the offsets stored in the dedup database'),
    state: 'joining',
    partitions: [],
  });
  await service.start();
  await until(() => ledger.committed === 1);
  expect(consumer.health()).toMatchObject({ canHandle: true, blocked: [] });
  expect(await ledger.applied()).toEqual(['a']);
});
