import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { Consumer, EachBatchPayload, EachMessagePayload, KafkaMessage } from 'kafkajs-original';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { eventually, startCluster } from './cluster.testkit.ts';
import { eventsOf, libraries, range, startGroup } from './consumers.testkit.ts';

const offsetsOf = (commits: readonly Record<string, unknown>[]): string[] =>
  commits
    .map(({ topics }) => (topics as { partitions: { offset: unknown }[] }[])[0]!.partitions[0]!.offset)
    .map(String);

/** Every test here passes with kafkajs itself. */
describe.each(Object.entries(libraries))('%s', (_, library) => {
  const start = startGroup.bind(null, library);

  describe('delivery', () => {
    test('a message has kafkajs’s fields, and a batch its offsets and lag', async () => {
      const { member, producer } = await start();
      const headers = { a: 'x', b: ['y', 'z'] };
      const messages = [
        { key: 'k', value: 'v', headers, timestamp: '5000' },
        { value: null, timestamp: '5001' },
      ];
      await producer.send({ topic: 'one', messages });
      const { batch } = await new Promise<EachBatchPayload>((resolve) => {
        void member().then((consumer) => consumer.run({ eachBatch: async (payload) => resolve(payload) }));
      });
      const batchContext = {
        ...{ firstOffset: '0', lastOffsetDelta: 1, firstTimestamp: '5000', maxTimestamp: '5001', timestampType: 0 },
        ...{ producerId: expect.stringMatching(/^\d+$/), producerEpoch: 0, firstSequence: 0, magicByte: 2 },
        ...{ partitionLeaderEpoch: 0, inTransaction: false, isControlBatch: false },
      };
      const common = { magicByte: 2, attributes: 0, isControlRecord: false, batchContext };
      const [k, v, x, y, z] = [...'kvxyz'].map((text) => Buffer.from(text));
      expect(batch.messages).toStrictEqual([
        { ...common, offset: '0', timestamp: '5000', key: k, value: v, headers: { a: x, b: [y, z] } },
        { ...common, offset: '1', timestamp: '5001', key: null, value: null, headers: {} },
      ]);
      const offsets = [batch.highWatermark, batch.firstOffset(), batch.lastOffset()];
      expect([...offsets, batch.offsetLag(), batch.offsetLagLow()]).toEqual(['2', '0', '1', '0', '1']);
    });

    test.each([undefined, 2])('partitionsConsumedConcurrently: %s bounds the running handlers', async (limit) => {
      const { member, collect, send } = await start();
      await Promise.all([send(range(0, 40), 'two'), send(range(0, 20))]);
      let [running, most] = [0, 0];
      const handled = await collect(await member({ topics: ['one', 'two'] }), {
        ...(limit && { partitionsConsumedConcurrently: limit }),
        eachMessage: async () => {
          most = Math.max(most, ++running);
          while (most < (limit ?? 1)) await new Promise(setImmediate);
          await new Promise(setImmediate);
          running--;
        },
      });
      await eventually(() => handled).toHaveLength(60);
      expect(most).toBe(limit ?? 1);
    });

    test('fromBeginning is per topic, and the alias takes a partition above the committed ones for an added one', async () => {
      const { member, collect, send, committed } = await start();
      await Promise.all([send([100]), send([0, 1], 'two')]);
      const tool = await member({ library: libraries.kafkajs });
      await tool.run({ autoCommit: false, eachMessage: async () => {} });
      await tool.commitOffsets([{ topic: 'two', partition: 0, offset: '0' }]);
      await tool.disconnect();

      const consumer = await member();
      await consumer.subscribe({ topic: 'two' });
      const handled = await collect(consumer);
      await eventually(() => [committed(), committed('two')]).toEqual([1, 1]);
      await send([3], 'two');
      const expected = library === libraries.alias ? [0, 1, 3, 100] : [0, 3, 100];
      await eventually(() => handled.toSorted((a, b) => a - b)).toEqual(expected);
    });

    test('the unresolved rest of a batch comes again, within maxBytesPerPartition', async () => {
      const { member, send, committed } = await start();
      for (const first of [0, 3, 6]) await send(range(first, first + 3), 'one', 100);
      const batches: string[] = [];
      await (await member({ maxBytesPerPartition: 900 })).run({
        eachBatchAutoResolve: false,
        eachBatch: async ({ batch, resolveOffset }) => {
          batches.push(batch.messages.map(({ offset }) => offset).join(''));
          if (batches.length > 1) resolveOffset(batch.messages.slice(0, 4).at(-1)!.offset);
        },
      });
      await eventually(() => committed()).toBe(9);
      expect(batches).toEqual(['012345', '012345', '45678', '8']);
    });

    test('a value that the handler has overwritten is intact when it comes again', async () => {
      const { member, collect, send, committed, logged } = await start();
      await send([7]);
      const seen: string[] = [];
      await collect(await member(), {
        eachMessage: async ({ message }) => {
          seen.push(String(message.value));
          message.value!.fill(0);
          if (seen.length === 1) throw new Error('Once.');
        },
      });
      await eventually(() => committed()).toBe(1);
      expect([seen, logged.filter((line) => line.includes('Cannot read'))]).toEqual([['7', '7'], []]);
    });

    test.each(['eachMessage', 'eachBatch'])(
      'heartbeat() of %s can be kept past a rebalance and stop()',
      async (handler) => {
        const { member, send, committed } = await start();
        await send([0]);
        const consumer = await member();
        const joins = eventsOf(consumer, 'GROUP_JOIN');
        const heartbeats: (() => Promise<void>)[] = [];
        await consumer.run({ [handler]: async ({ heartbeat }: EachBatchPayload) => void heartbeats.push(heartbeat) });
        await eventually(() => committed()).toBe(1);
        await (await member()).run({ eachMessage: async () => {} });
        await eventually(() => joins).toHaveLength(2);
        await expect(heartbeats[0]!()).resolves.toBeUndefined();
        await consumer.stop();
        await expect(heartbeats[0]!()).resolves.toBeUndefined();
      },
    );

    test('topics of one partition are spread over the members', async () => {
      const { member, collect } = await start({ topics: { a: {}, b: {}, c: {}, d: {} } });
      const members = [await member({ topics: [/^.$/] }), await member({ topics: [/^.$/] })];
      const joins = members.map((each) => eventsOf(each, 'GROUP_JOIN'));
      for (const each of members) await collect(each);
      await eventually(() => joins[0]).toHaveLength(2);
      expect(joins.map((each) => Object.keys(each.at(-1)!.memberAssignment as object).length)).toEqual([2, 2]);
    });

    test('the handler may be a method of a class', async () => {
      const { member, send, committed } = await start();
      await send([0]);
      class Config {
        async eachMessage(): Promise<void> {}
      }
      await (await member()).run(new Config());
      await eventually(() => committed()).toBe(1);
    });

    test('reads gzip and a registered codec', async () => {
      const { CompressionCodecs } = library;
      const { member, collect, producer } = await start({
        codecs: [{ id: 3, name: 'raw', compress: deflateRawSync, decompress: (bytes) => inflateRawSync(bytes) }],
      });
      for (const codecs of [CompressionCodecs, libraries.alias.CompressionCodecs]) {
        const before = codecs[3];
        onTestFinished(() => void Reflect.set(codecs, 3, before));
        codecs[3] = () => ({
          compress: async ({ buffer }: { buffer: Buffer }) => deflateRawSync(buffer),
          decompress: async (bytes: Buffer) => inflateRawSync(bytes),
        });
      }
      for (const compression of [1, 3])
        await producer.send({ topic: 'one', compression, messages: [{ value: `${compression}` }] });
      const handled = await collect(await member());
      await eventually(() => handled).toEqual([1, 3]);
    });

    test('dedup.eachMessage applies a business event once, and retries one that fails', async () => {
      const { member, producer, committed } = await start();
      const messages = ['a', 'b', 'a', 'c'].map((value) => ({ value, headers: { 'idempotency-key': value } }));
      await producer.send({ topic: 'one', messages });
      const applied: string[] = [];
      const apply = vi.fn(async ({ value }: KafkaMessage) => void applied.push(String(value)));
      apply.mockRejectedValueOnce(new Error('The database is down.'));
      const dedup = createDeduplicator({ store: memoryStore(), namespace: 'ledger', logger: () => {} });
      await (await member()).run({ eachMessage: dedup.eachMessage(apply) });
      await eventually(() => committed()).toBe(4);
      expect(applied).toEqual(['a', 'b', 'c']);
    });
  });

  describe('commits', () => {
    test('after each batch, and within one at autoCommitThreshold', async () => {
      const { member, collect, send } = await start();
      await send(range(0, 10));
      const consumer = await member();
      const commits = eventsOf(consumer, 'COMMIT_OFFSETS');
      await collect(consumer, { autoCommitThreshold: 4 });
      await eventually(() => offsetsOf(commits)).toEqual(['4', '8', '10']);
    });

    test('with autoCommit: false only by hand, and the next run resumes there', async () => {
      const { member, collect, send, committed, client } = await start();
      await send(range(0, 5));
      const consumer = await member({ fromBeginning: true });
      const first = await collect(consumer, { autoCommit: false });
      await eventually(() => first).toHaveLength(5);
      expect(committed()).toBeNull();
      await consumer.commitOffsets([{ topic: 'one', partition: 0, offset: '3', metadata: 'mine' }]);
      await consumer.stop();
      const second = await collect(consumer, { autoCommit: false });
      await eventually(() => second).toEqual([3, 4]);
      await consumer.disconnect();

      const admin = client().admin();
      onTestFinished(() => admin.disconnect());
      await admin.connect();
      expect(await admin.fetchOffsets({ groupId: 'group', topics: ['one'] })).toEqual([
        { topic: 'one', partitions: [{ partition: 0, offset: '3', metadata: 'mine' }] },
      ]);
    });

    test.each([true, false])('disconnect() keeps a commit by hand, with fromBeginning: %s', async (fromBeginning) => {
      const { member, collect, send, committed } = await start();
      await send(range(0, 5));
      const consumer = await member({ fromBeginning });
      const commits = eventsOf(consumer, 'COMMIT_OFFSETS');
      await collect(consumer);
      await eventually(() => commits).toHaveLength(fromBeginning ? 1 : 0);
      await consumer.commitOffsets([{ topic: 'one', partition: 0, offset: '2' }]);
      await consumer.disconnect();
      expect(committed()).toBe(2);
    });

    test('the end of a batch replaces a commit by hand', async () => {
      const { member, send, committed } = await start();
      await send(range(0, 5));
      const consumer = await member();
      await consumer.run({
        eachBatch: async ({ batch: { topic, partition }, resolveOffset }) => {
          resolveOffset('4');
          await consumer.commitOffsets([{ topic, partition, offset: '4' }]);
        },
      });
      await eventually(() => committed()).toBe(5);
    });

    test('commitOffsets retries a retriable error, and rejects with another', async () => {
      const { member, collect, cluster, committed } = await start();
      const consumer = await member();
      await collect(consumer, { autoCommit: false });
      cluster.faults.injectError(protocolErrorCodes.COORDINATOR_LOAD_IN_PROGRESS, { api: 'offsetCommit' });
      await consumer.commitOffsets([{ topic: 'one', partition: 0, offset: '1' }]);
      cluster.faults.injectError(protocolErrorCodes.OFFSET_METADATA_TOO_LARGE, { api: 'offsetCommit' });
      await expect(consumer.commitOffsets([{ topic: 'one', partition: 0, offset: '2' }])).rejects.toMatchObject({
        name: 'KafkaJSNonRetriableError',
        cause: { type: 'OFFSET_METADATA_TOO_LARGE' },
      });
      expect(committed()).toBe(1);
    });

    test('commitOffsetsIfNecessary commits the offsets that it is given', async () => {
      const { member, send, committed } = await start();
      await send(range(0, 5));
      const seen: unknown[] = [];
      await (await member()).run({
        autoCommit: false,
        eachBatch: async ({ resolveOffset, uncommittedOffsets, commitOffsetsIfNecessary }) => {
          resolveOffset('1');
          await commitOffsetsIfNecessary();
          seen.push(committed(), uncommittedOffsets());
          await commitOffsetsIfNecessary(uncommittedOffsets());
          seen.push(committed(), uncommittedOffsets());
        },
      });
      const uncommitted = { topics: [{ topic: 'one', partitions: [{ partition: '0', offset: '2' }] }] };
      await eventually(() => seen).toEqual([null, uncommitted, 2, { topics: [] }]);
    });

    test('stop() waits for the running handler, commits its message and leaves the group', async () => {
      const { member, collect, send, committed } = await start();
      await send(range(0, 5));
      const consumer = await member();
      const stopped = Promise.withResolvers<void>();
      const handled = await collect(consumer, {
        eachMessage: async ({ message }) => {
          if (message.offset === '1') stopped.resolve(consumer.stop());
          await new Promise(setImmediate);
        },
      });
      await stopped.promise;
      expect([handled, committed()]).toEqual([[0, 1], 2]);
      expect(await consumer.describeGroup()).toMatchObject({ groupId: 'group', state: 'Empty', members: [] });
    });
  });

  describe('under a backlog of many fetches', () => {
    const count = 6_000;
    const limits = { maxBytesPerPartition: 200_000, maxBytes: 1_000_000 };
    async function withBacklog() {
      const group = await start();
      for (let first = 0; first < count; first += 100) await group.send(range(first, first + 100), 'two', 1_000);
      return { ...group, consumer: await group.member({ topics: ['two'], ...limits }) };
    }
    const even = (values: readonly number[]) => values.filter((value) => value % 2 === 0);
    const all = range(0, count);

    test.each(['eachMessage', 'eachBatch'])('pauses in %s skip and repeat nothing', async (handler) => {
      const { consumer } = await withBacklog();
      const handled: number[] = [];
      let whilePaused = 0;
      const handle = ({ value }: KafkaMessage, partition: number, pause: () => () => void): boolean => {
        whilePaused += consumer.paused().filter(({ partitions }) => partitions.includes(partition)).length;
        handled.push(Number(String(value)));
        if (handled.length % 331 === 0) setTimeout(pause(), 5);
        return handled.length % 331 !== 0;
      };
      const eachMessage = async ({ message, partition, pause }: EachMessagePayload) =>
        void handle(message, partition, pause);
      const eachBatch = async ({ batch, pause, resolveOffset }: EachBatchPayload) => {
        for (const message of batch.messages) {
          resolveOffset(message.offset);
          if (!handle(message, batch.partition, pause)) return;
        }
      };
      await consumer.run(handler === 'eachMessage' ? { eachMessage } : { eachBatch, eachBatchAutoResolve: false });
      await eventually(() => handled.length).toBeGreaterThanOrEqual(count);
      expect([even(handled), handled.toSorted((a, b) => a - b), whilePaused]).toEqual([even(all), all, 0]);
    });

    test('a paused partition lets the other finish, and resumes where it was', async () => {
      const { consumer, collect, committed } = await withBacklog();
      const handled = await collect(consumer, {
        eachMessage: async ({ partition, message, pause }) =>
          void (partition === 0 && message.offset === '9' && pause()),
      });
      await eventually(() => [committed('two', 0), committed('two', 1)]).toEqual([10, count / 2]);
      consumer.resume([{ topic: 'two' }]);
      await eventually(() => even(handled)).toEqual(even(all));
    });

    test('each seek takes effect at the next message', async () => {
      const { consumer, collect, committed } = await withBacklog();
      const seeks = new Map(Object.entries({ 5: 20, 25: 2_500, 2510: 7, 9: 2_990 }));
      const offsets: number[] = [];
      await collect(consumer, {
        eachMessage: async ({ topic, partition, message }) => {
          if (partition === 0) offsets.push(Number(message.offset));
          const to = partition === 0 ? seeks.get(message.offset) : undefined;
          if (to !== undefined) consumer.seek({ topic, partition, offset: String(to) });
        },
      });
      await eventually(() => committed('two')).toBe(count / 2);
      expect(offsets).toEqual(
        [range(0, 6), range(20, 26), range(2_500, 2_511), range(7, 10), range(2_990, 3_000)].flat(),
      );
    });
  });

  describe('pause and seek', () => {
    test('a listener of GROUP_JOIN seeks before the first message', async () => {
      const { member, collect, send } = await start();
      await send(range(0, 3));
      const consumer = await member({ fromBeginning: false });
      consumer.on(consumer.events.GROUP_JOIN, () => consumer.seek({ topic: 'one', partition: 0, offset: '1' }));
      const handled = await collect(consumer);
      await eventually(() => handled).toEqual([1, 2]);
    });

    test('without autoCommit, a seek during a rebalance applies when the partition comes back', async () => {
      const { member, send } = await start();
      await send(range(0, 3));
      const consumer = await member();
      const other = await member({ library: libraries.kafkajs, topics: ['two'] });
      const firsts: (string | null)[] = [];
      await consumer.run({
        autoCommit: false,
        eachBatch: async ({ batch, heartbeat }) => {
          if (firsts.push(batch.firstOffset()) > 1) return;
          void other.run({ eachMessage: async () => {} }).then(() => other.disconnect());
          try {
            for (;;) await heartbeat().then(() => new Promise(setImmediate));
          } finally {
            consumer.seek({ topic: 'one', partition: 0, offset: '2' });
          }
        },
      });
      await eventually(() => firsts.slice(0, 2)).toEqual(['0', '2']);
    });

    test('a paused topic stays paused through a rebalance', async () => {
      const { member, collect, send, committed } = await start();
      const consumer = await member({ topics: ['one', 'two'] });
      const joins = eventsOf(consumer, 'GROUP_JOIN');
      const handled = await collect(consumer);
      consumer.pause([{ topic: 'two' }]);
      const other = await member({ topics: ['one', 'two'] });
      await other.run({ eachMessage: async () => {} });
      await other.disconnect();
      await eventually(() => joins.length > 1 && joins.at(-1)!.memberAssignment).toEqual({ one: [0], two: [0, 1] });
      await send([0, 1], 'two');
      await send([7]);
      await eventually(() => committed()).toBe(1);
      expect([handled, consumer.paused()]).toEqual([[7], [{ topic: 'two', partitions: [0, 1] }]]);
    });

    test.each([
      [true, [2, 3]],
      [false, library === libraries.alias ? [2, 3] : []],
    ])(
      'an offset that has expired resets to the oldest message, in kafkajs only with fromBeginning: %s',
      async (fromBeginning, old) => {
        const { member, collect, send, cluster } = await start();
        await send(range(0, 4));
        cluster.partition('one', 0).deleteRecordsBefore(2);
        const consumer = await member({ fromBeginning });
        const fetches = eventsOf(consumer, 'FETCH');
        const running = collect(consumer);
        consumer.seek({ topic: 'one', partition: 0, offset: '1' });
        const handled = await running;
        await eventually(() => fetches.length).toBeGreaterThan(5);
        await send([4]);
        await eventually(() => handled).toEqual([...old, 4]);
      },
    );
  });

  describe('a handler that throws', () => {
    test('is retried; then the consumer crashes, asks restartOnFailure and restarts at that message', async () => {
      const { member, collect, send } = await start();
      await send(range(0, 3));
      const restartOnFailure = vi.fn(async () => true);
      const consumer = await member({ retry: { retries: 2, restartOnFailure } });
      const seen: string[] = [];
      for (const name of ['STOP', 'DISCONNECT', 'CRASH', 'CONNECT', 'GROUP_JOIN'] as const)
        consumer.on(consumer.events[name], () => void seen.push(name));
      const crashes = eventsOf(consumer, 'CRASH');
      const cause = new Error('No.');
      const handled = await collect(consumer, {
        eachMessage: async ({ message }) => {
          seen.push(message.offset);
          if (message.offset === '1' && crashes.length === 0) throw cause;
        },
      });
      await eventually(() => handled).toEqual([0, 1, 2]);
      // kafkajs sometimes crashes once more while it restarts.
      expect(seen.join(' ')).toMatch(/^CONNECT GROUP_JOIN 0 1 1 1 (STOP DISCONNECT CRASH CONNECT )+GROUP_JOIN 1 2$/);
      const error = { name: 'KafkaJSNumberOfRetriesExceeded', message: 'No.', retryCount: 2, cause };
      expect(crashes[0]).toMatchObject({ groupId: 'group', restart: true, error });
      expect(restartOnFailure).toHaveBeenNthCalledWith(1, expect.any(library.KafkaJSNumberOfRetriesExceeded));
    });

    test.each([new TypeError('No.'), new library.KafkaJSNonRetriableError('No.')])(
      'a $name stops the consumer without a retry',
      async (cause) => {
        const { member, send } = await start();
        await send([0]);
        const consumer = await member();
        const crashes = eventsOf(consumer, 'CRASH');
        const eachMessage = vi.fn().mockRejectedValue(cause);
        await consumer.run({ eachMessage });
        const error = { name: 'KafkaJSNonRetriableError', message: 'No.', cause };
        await eventually(() => crashes).toMatchObject([{ restart: false, error }]);
        expect(eachMessage).toHaveBeenCalledOnce();
      },
    );

    test('a send that fails in an outage lets the consumer restart', async () => {
      const { member, send } = await start();
      await send([0]);
      const { cluster: target, client } = await startCluster(library);
      const retry = { retries: 0, initialRetryTime: 5 };
      const producer = client({ retry, requestTimeout: 3_000 }).producer();
      onTestFinished(() => producer.disconnect());
      await producer.connect();
      target.broker(1).kill();
      const error = await producer.send({ topic: 'one', messages: [{ value: '' }] }).catch((thrown: unknown) => thrown);
      // kafkajs's own consumer, which the alias may fall back to, has to restart too.
      for (const own of new Set([library, libraries.kafkajs])) {
        // It is asked only about errors that allow a restart.
        const restartOnFailure = vi.fn(async () => false);
        const consumer = await member({ library: own, retry: { ...retry, restartOnFailure } });
        const crashes = eventsOf(consumer, 'CRASH');
        await consumer.run({ eachMessage: () => Promise.reject(error) });
        await eventually(() => crashes[0]).toBeDefined();
        expect(restartOnFailure).toHaveBeenCalled();
      }
    });

    test('heartbeat() ends a batch when the group rebalances, and what was resolved is committed', async () => {
      const { member, send, committed } = await start();
      await send(range(0, 5));
      const entered = Promise.withResolvers<void>();
      const errors: unknown[] = [];
      await (await member()).run({
        eachBatch: async ({ resolveOffset, heartbeat }) => {
          if (errors.length > 0) return;
          resolveOffset('1');
          entered.resolve();
          try {
            for (;;) await heartbeat().then(() => new Promise(setImmediate));
          } catch (error) {
            errors.push(error);
            throw error;
          }
        },
      });
      await entered.promise;
      const firsts: unknown[] = [];
      const other = await member({ topics: ['one'] });
      other.on(other.events.GROUP_JOIN, () => void firsts.push(committed()));
      await other.run({ eachBatch: async () => {} });
      expect(errors[0]).toMatchObject({ name: 'KafkaJSProtocolError', type: 'REBALANCE_IN_PROGRESS' });
      expect(firsts[0]).toBeGreaterThanOrEqual(2);
    });
  });

  test.each<[string, (consumer: Consumer) => unknown]>([
    ['Missing required argument "topics"', (consumer) => consumer.subscribe({} as never)],
    ['Invalid topic 1 (number)', (consumer) => consumer.subscribe({ topics: [1 as never] })],
    ['consumer#run must be called first', (consumer) => consumer.pause([{ topic: 'one' }])],
    ['Array of valid partitions required', (consumer) => consumer.resume([{ topic: 'one', partitions: 1 as never }])],
    ['expected a long received x', (consumer) => consumer.seek({ topic: 'one', partition: 0, offset: 'x' })],
    ['must not be a negative', (consumer) => consumer.commitOffsets([{ topic: 'one', partition: 0, offset: '-1' }])],
    ['Event name should be one of consumer.events.', (consumer) => consumer.on('x' as never, () => {})],
  ])('an invalid call: %s', async (message, call) => {
    const consumer = await (await start()).member();
    const expected = { name: 'KafkaJSNonRetriableError', message: expect.stringContaining(message) };
    await expect(async () => call(consumer)).rejects.toMatchObject(expected);
  });
});
