import {
  consumerGroupDescribe,
  consumerGroupHeartbeat,
  listOffsets,
  protocolErrorCodes,
} from '@sendonce/kafka-protocol';
import { createProducer } from '@sendonce/producer-core';
import type { ProtocolTransport } from '@sendonce/producer-core/transport';
import { describe, expect, test } from 'vitest';
import type { Consumer, ConsumerMessage, MessageDeduplicator } from '../index.ts';
import type { OffsetTransaction } from '../model/transaction-runner.ts';
import { changedTransport } from '../testkit/changed-transport.testkit.ts';
import { groupProtocols, numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const always = Number.POSITIVE_INFINITY;
const causes = (consumer: Consumer) => consumer.health().partitions.map(({ standstill }) => standstill?.cause ?? null);
const errorCodes = (group: SimulatedGroup) =>
  group.eventsOf('trouble').map(({ error }) => (error as { readonly code: string }).code);

function transactionalProducer({ cluster, runtime }: SimulatedGroup) {
  const logger = () => {};
  return createProducer({
    transport: cluster.transport(),
    runtime,
    transactionalId: 'other',
    transactionTimeoutMs: 900_000,
    logger,
  });
}

describe('H1: a partition is overdue', () => {
  const areOverdue = (consumer: Consumer) => consumer.health().partitions.map(({ isOverdue }) => isOverdue === true);

  test('not while a handler takes less than a minute, and then once it does', async () => {
    const group = new SimulatedGroup(1);
    await group.play(async () => {
      await group.send(numbers(2));
      const consumer = await group.consume({ handle: () => group.pause(80_000) });
      await consumer.ready();
      await group.pause(55_000);
      expect(areOverdue(consumer)).toEqual([false]);
      await group.pause(15_000);
      expect(areOverdue(consumer)).toEqual([true]);
      await group.pause(100_000);
    });
  });

  test('neither during a pause, nor while its first handler runs afterwards', async () => {
    const group = new SimulatedGroup(1);
    await group.play(async () => {
      const consumer = await group.consume({ handle: () => group.pause(10_000) });
      await consumer.ready();
      consumer.pause();
      await group.send(numbers(3));
      await group.pause(120_000);
      expect(areOverdue(consumer)).toEqual([false]);
      consumer.resume();
      await group.pause(5_000);
      expect([causes(consumer), areOverdue(consumer)]).toEqual([['handler'], [false]]);
      await group.until(() => group.committed() === 3);
    });
  });
});

describe('H1: lag', () => {
  test('of a paused partition follows the log, also after its leader has moved', async () => {
    const group = new SimulatedGroup(1);
    await group.play(async () => {
      const consumer = await group.consume({ handle: () => {} });
      await consumer.ready();
      consumer.pause();
      await group.pause(2_000);
      group.cluster.partition('payments', 0).moveLeader();
      await group.send(numbers(500));
      await group.pause(120_000);
      expect(consumer.health()).toMatchObject({
        canHandle: true,
        lag: 500,
        standstill: { cause: 'paused' },
        blocked: [],
        partitions: [{ state: 'paused', lag: 500 }],
      });
      consumer.resume();
      expect(consumer.health()).toMatchObject({ canHandle: true, standstill: { cause: 'resuming' }, blocked: [] });
      await group.until(() => group.committed() === 500);
      expect(consumer.health()).toMatchObject({ lag: 0, standstill: null });
      expect(group.warnings).toEqual([]);
    });
  });

  test('of blocked partitions, and of one that their messages leave no memory, follows the log', async () => {
    const group = new SimulatedGroup(3);
    const values = ['x'.repeat(10_000)];
    await group.play(async () => {
      for (const partition of [0, 1]) await group.send(values, partition);
      const consumer = await group.consume({
        fetchAheadBytes: 16_384,
        maxDecompressedBytes: 16_384,
        handle: ({ partition }) => (partition === 2 ? undefined : Promise.reject(new Error('no account'))),
      });
      for (let round = 0; round < 5; round++) {
        await group.pause(5_000);
        for (const partition of [0, 1, 2]) await group.send(values, partition);
      }
      await group.pause(70_000);
      expect(causes(consumer)).toEqual(['error', 'error', 'memory-budget']);
      const { partitions, blocked, ...health } = consumer.health();
      expect(partitions.map(({ lag, offset }) => lag! + Number(offset))).toEqual([6, 6, 5]);
      expect(health).toMatchObject({
        canHandle: false,
        reason: expect.stringContaining('failed: an error without a code'),
      });
      expect(blocked.map(({ name }) => name)).toContain('the memory budget');
    });
  });

  test('is unknown, not 0, before the assignment, while the leader is unreachable, and after close', async () => {
    const group = new SimulatedGroup(1);
    await group.play(async () => {
      const consumer = await group.consume({ handle: () => {} });
      expect(consumer.health()).toMatchObject({ state: 'joining', lag: null, standstill: { cause: 'joining' } });
      await group.until(() => consumer.health().lag === 0);
      const losses = (['fetch', 'listOffsets'] as const).map((api) =>
        group.cluster.faults.loseRequest({ api, times: always }),
      );
      await group.pause(25_000);
      expect(consumer.health()).toMatchObject({ lag: null, partitions: [{ lag: null, behindTransaction: null }] });
      for (const loss of losses) loss.cancel();
      await group.until(() => consumer.health().lag === 0);
      await consumer.close();
      expect(consumer.health()).toMatchObject({ lag: null, standstill: null });
    });
  });

  test('that cannot be looked up does not make an idle consumer unready', async () => {
    const group = new SimulatedGroup(1);
    await group.play(async () => {
      const consumer = await group.consume({ handle: () => {} });
      await consumer.ready();
      group.cluster.faults.loseRequest({ api: 'listOffsets', times: always });
      await group.pause(120_000);
      expect(consumer.health()).toMatchObject({ canHandle: true, lag: null, blocked: [] });
    });
  });

  test('costs one entry of a ListOffsets request per idle partition every ten seconds, and none for a busy one', async () => {
    const group = new SimulatedGroup(4);
    const requested: number[] = [];
    const own = group.cluster.transport();
    const request: ProtocolTransport['request'] = (brokerId, api, body, options) => {
      if (api.key === listOffsets.key) {
        const { topics } = body as unknown as { topics: { partitions: { partitionIndex: number }[] }[] };
        requested.push(...topics.flatMap(({ partitions }) => partitions.map(({ partitionIndex }) => partitionIndex)));
      }
      return own.request(brokerId, api, body, options);
    };
    await group.play(async () => {
      const consumer = await group.consume({ transport: changedTransport(own, { request }), handle: () => {} });
      await consumer.ready();
      consumer.pause(consumer.assignment.filter(({ partition }) => partition >= 2));
      await group.pause(1_000);
      await group.send(['waits'], 3);
      for (let second = 0; second < 80; second++) {
        if (second === 20) requested.length = 0;
        await group.send(['flows']);
        await group.pause(1_000);
      }
      expect(requested).not.toContain(0);
      expect(requested).toHaveLength(3 * 6);
      expect(consumer.health().lag).toBe(1);
    });
  });

  test('lag() and committed() do not wait for offsets in an open transaction', async () => {
    const group = new SimulatedGroup(1);
    await group.play(async () => {
      await group.send(numbers(3));
      const producer = await transactionalProducer(group);
      const isOpen = Promise.withResolvers<void>();
      const consumer = await group.consume({
        transactions: producer,
        handle: ({ offset }) => {
          if (offset !== 1n) return;
          group.cluster.faults.delay({ api: 'endTxn' }, { requestMs: 3_000 });
          isOpen.resolve();
        },
      });
      await isOpen.promise;
      await group.pause(1_000);
      expect(await consumer.lag()).toEqual([{ topic: 'payments', partition: 0, committed: 1n, end: 3n, lag: 2n }]);
      expect(await consumer.committed()).toMatchObject([{ committed: 1n }]);
      await group.until(() => group.committed() === 3);
      await producer.close();
    });
  });
});

describe('H1: health names the cause of a standstill:', () => {
  test('an open transaction, which is reported and does not fail readiness', async () => {
    const group = new SimulatedGroup(1);
    await group.play(async () => {
      const consumer = await group.consume({ handle: () => {} });
      const uncommitted = await group.consume({ groupId: 'audit', isolation: 'read_uncommitted', handle: () => {} });
      const producer = await transactionalProducer(group);
      const tx = await producer.begin();
      await tx.send({ topic: 'payments', value: 'open' });
      await group.send(numbers(100));
      await group.pause(30_000);
      expect(consumer.health()).toMatchObject({
        canHandle: true,
        standstill: { cause: 'open-transaction' },
        blocked: [{ name: 'partition payments-0', reason: expect.stringContaining('open transaction at offset 0') }],
        partitions: [{ state: 'blocked', lag: 0, behindTransaction: 101 }],
      });
      expect(uncommitted.health()).toMatchObject({ standstill: null, partitions: [{ behindTransaction: 0 }] });
      expect(errorCodes(group)).toEqual(['OPEN_TRANSACTION']);
      await tx.abort();
      await group.until(() => group.eventsOf('trouble-ended').length === 1);
      expect(consumer.health()).toMatchObject({ lag: 0, standstill: null, blocked: [] });
      await producer.close();
    });
  });

  test.each(groupProtocols)('waiting for the partitions of a dead member (%s)', async (groupProtocol) => {
    const group = new SimulatedGroup(2);
    await group.play(async () => {
      const transport = group.cluster.transport();
      const options = { groupProtocol, handle: () => {} };
      await (await group.consume({ ...options, transport, hooks: {}, logger: () => {} })).ready();
      await group.pause(5_000);
      await transport.close();
      const consumer = await group.consume(options);
      await group.pause(35_000);
      expect(consumer.health()).toMatchObject({ lag: null, standstill: { cause: 'joining' } });
      expect(consumer.health().blocked[0]).toMatchObject({ name: 'the assignment' });
      expect(errorCodes(group)).toEqual(['NO_ASSIGNMENT']);
      expect(group.warnings).toEqual([expect.stringMatching(/close its consumers on SIGTERM.*enableShutdownHooks/)]);
      await group.until(() => group.eventsOf('trouble-ended').length === 1);
      expect(consumer.health()).toMatchObject({ lag: 0, standstill: null, blocked: [] });
    });
  });

  test.each(groupProtocols)('being a spare member, which is no problem (%s)', async (groupProtocol) => {
    const group = new SimulatedGroup(1);
    await group.play(async () => {
      for (const _ of [1, 2]) await group.consume({ groupProtocol, handle: () => {} });
      await group.pause(90_000);
      const spare = group.consumers.find(({ assignment }) => assignment.length === 0)!;
      expect(spare.health()).toMatchObject({
        canHandle: true,
        lag: 0,
        standstill: { cause: 'unassigned' },
        blocked: [],
      });
      expect(group.warnings).toEqual([]);
    });
  });

  test('a handler that does not return, and the limit that makes other partitions wait for it', async () => {
    const group = new SimulatedGroup(2);
    await group.play(async () => {
      const stuck = Promise.withResolvers<void>();
      await group.send(['stuck']);
      const consumer = await group.consume({ maxConcurrentHandlers: 1, handle: () => stuck.promise });
      await group.pause(10_000);
      await group.send(['waits'], 1);
      await group.pause(20_000);
      expect(causes(consumer)).toEqual(['handler', 'handler-limit']);
      expect(consumer.health()).toMatchObject({ canHandle: true, standstill: { cause: 'handler' }, blocked: [] });
      await group.pause(60_000);
      expect(consumer.health()).toMatchObject({
        canHandle: false,
        reason: expect.stringContaining('has not returned'),
        blocked: [{ name: 'partition payments-0' }, { name: 'the handler limit' }],
      });
      stuck.resolve();
    });
  });

  test('a quota, which does not fail readiness', async () => {
    const group = new SimulatedGroup(1, { consumerByteRate: 1_000 });
    await group.play(async () => {
      for (const value of numbers(4)) await group.send([value.padEnd(40_000)]);
      const consumer = await group.consume({ fetchAheadBytes: 1, handle: () => {} });
      await consumer.ready();
      const seen = new Set<string | undefined>();
      while (group.committed() !== 4) {
        const { canHandle, blocked, standstill, throttled } = consumer.health();
        expect([canHandle, blocked]).toEqual([true, []]);
        if (standstill?.cause === 'throttled') expect(throttled).toContain('quota');
        seen.add(standstill?.cause);
        await group.pause(1_000);
      }
      expect(seen).toContain('throttled');
      expect(seen).not.toContain('unknown');
      await group.until(() => consumer.health().throttled === null);
    });
  });

  test.each([0, 2])(
    'waiting for more partitions than it has, with the consumer protocol and %i lost descriptions',
    async (lost) => {
      const group = new SimulatedGroup(4);
      await group.play(async () => {
        const transport = group.cluster.transport();
        const options = { groupProtocol: 'consumer', handle: () => {} } as const;
        await group.consume({ ...options, transport, hooks: {}, logger: () => {} });
        await group.pause(5_000);
        await transport.close();
        if (lost > 0) group.cluster.faults.loseRequest({ api: 'consumerGroupDescribe', times: lost });
        const consumer = await group.consume(options);
        group.cluster.addPartitions('payments', 5);
        await group.pause(30_000);
        expect(consumer.assignment).toHaveLength(1);
        expect(consumer.health()).toMatchObject({ canHandle: true, blocked: [{ name: 'the assignment' }] });
        await group.until(() => consumer.assignment.length === 5 && consumer.health().blocked.length === 0);
      });
    },
  );

  test.each([0, 1])(
    'a dead member’s successor never takes itself for a spare, and its wait ends with the assignment (%i lost descriptions)',
    async (lost) => {
      const group = new SimulatedGroup(2);
      await group.play(async () => {
        const transport = group.cluster.transport();
        const options = { groupProtocol: 'consumer', handle: () => {} } as const;
        await group.consume({ ...options, transport, hooks: {}, logger: () => {} });
        await group.pause(6_000);
        await transport.close();
        if (lost > 0) group.cluster.faults.loseRequest({ api: 'consumerGroupDescribe', times: lost });
        const consumer = await group.consume(options);
        while (consumer.assignment.length === 0) {
          expect(consumer.health()).toMatchObject({ lag: null, standstill: { cause: 'joining' } });
          await group.pause(100);
        }
        await group.pause(200);
        expect(consumer.health().blocked).toEqual([]);
      });
    },
  );

  test('a spare member that may not describe its group, with the consumer protocol', async () => {
    const group = new SimulatedGroup(1);
    await group.play(async () => {
      const options = { groupProtocol: 'consumer', handle: () => {} } as const;
      await group.consume(options);
      await group.pause(6_000);
      const transport = group.cluster.transport();
      const groups = [{ errorCode: protocolErrorCodes.TOPIC_AUTHORIZATION_FAILED, members: [] }];
      const request = (brokerId: number, api: { key: number }, ...rest: unknown[]) =>
        api.key === consumerGroupDescribe.key
          ? Promise.resolve({ body: { groups } })
          : Reflect.apply(transport.request, transport, [brokerId, api, ...rest]);
      const changes = { request: request as ProtocolTransport['request'] };
      const spare = await group.consume({ ...options, transport: changedTransport(transport, changes) });
      await group.pause(60_000);
      expect(spare.health()).toMatchObject({ lag: 0, standstill: { cause: 'unassigned' }, blocked: [] });
      expect(group.warnings).toEqual([]);
    });
  });

  test('a dead member that was to give up all its partitions, with the consumer protocol', async () => {
    const group = new SimulatedGroup(1, { topics: { payments: {}, refunds: {} } });
    await group.play(async () => {
      const transport = group.cluster.transport();
      const request: ProtocolTransport['request'] = (brokerId, api, body, options) =>
        transport.request(
          brokerId,
          api,
          isUnsubscribing && api.key === consumerGroupHeartbeat.key ? { ...body, subscribedTopicNames: [] } : body,
          options,
        );
      let isUnsubscribing = false;
      const options = { groupProtocol: 'consumer', handle: () => {} } as const;
      const stuck = Promise.withResolvers<void>();
      await group.send(['stuck']);
      const dying = { hooks: {}, logger: () => {}, handle: () => stuck.promise };
      await group.consume({ ...options, ...dying, transport: changedTransport(transport, { request }) });
      await group.pause(5_000);
      isUnsubscribing = true;
      await group.pause(6_000);
      await transport.close();
      const consumer = await group.consume({ ...options, topics: ['payments', 'refunds'] });
      await group.pause(28_000);
      expect(consumer.assignment).toEqual([{ topic: 'refunds', partition: 0 }]);
      expect(consumer.health()).toMatchObject({ blocked: [{ name: 'the assignment' }] });
      stuck.resolve();
      await group.until(() => consumer.assignment.length === 2 && consumer.health().blocked.length === 0);
    });
  });

  test.each([
    ['commit', 'endTxn', 'to be committed or aborted'],
    ['send', 'produce', 'partition results-0'],
  ] as const)('a transaction whose %s gets no response, and the queue behind it', async (_, api, reason) => {
    const group = new SimulatedGroup(2, { topics: { payments: { partitions: 2 }, results: {} } });
    await group.play(async () => {
      const producer = await transactionalProducer(group);
      const consumer = await group.consume({
        transactions: producer,
        handle: async ({ value }, { tx }) => {
          if (String(value) === 'stuck') loss ??= group.cluster.faults.loseRequest({ api, times: always });
          await (tx as OffsetTransaction).send({ topic: 'results', key: null, value, headers: [] });
        },
      });
      let loss: { cancel(): void } | undefined;
      await group.pause(5_000);
      for (const partition of [0, 1]) await group.send(['first'], partition);
      await group.pause(5_000);
      consumer.pause();
      for (const partition of [0, 1]) await group.send(['stuck'], partition);
      consumer.resume();
      await group.pause(28_000);
      expect(causes(consumer).toSorted()).toEqual(['transaction', 'transaction-queue']);
      expect(consumer.health()).toMatchObject({
        standstill: { cause: 'transaction' },
        blocked: [{ reason: expect.stringContaining(reason) }],
      });
      loss!.cancel();
      await group.until(() => consumer.health().lag === 0 && consumer.health().blocked.length === 0);
      await producer.close();
    });
  });

  test.each([
    ['commit', 'start offset'],
    ['transaction', 'message'],
  ])('the %s of a %s from before the topic was recreated, and not a handler', async (cause, stuck) => {
    const group = new SimulatedGroup(1);
    await group.play(async () => {
      const producer = await transactionalProducer(group);
      const loseCommits = () => group.cluster.faults.loseRequest({ api: 'txnOffsetCommit', times: always });
      await group.send(['old']);
      if (stuck === 'start offset') loseCommits();
      const consumer = await group.consume({
        groupProtocol: 'classic',
        transactions: producer,
        handle: ({ value }) => void (String(value) === 'old' && loseCommits()),
      });
      await group.pause(5_000);
      group.cluster.deleteTopic('payments');
      group.cluster.createTopic('payments', {});
      await group.send(['new']);
      await group.pause(20_000);
      const found = causes(consumer);
      group.cluster.faults.clear();
      await group.until(() => group.committed() === 1 && consumer.health().lag === 0);
      await producer.close();
      expect(group.eventsOf('topic-recreated')).toHaveLength(1);
      expect(found).toEqual([cause]);
    });
  });

  test('a handler that does not return, while other partitions wait for its transactional producer', async () => {
    const group = new SimulatedGroup(2);
    await group.play(async () => {
      const producer = await transactionalProducer(group);
      const stuck = Promise.withResolvers<void>();
      const consumer = await group.consume({ transactions: producer, handle: () => stuck.promise });
      await group.pause(5_000);
      for (const partition of [0, 1]) await group.send(['stuck'], partition);
      await group.pause(80_000);
      expect(causes(consumer)).toEqual(['handler', 'transaction-queue']);
      expect(consumer.health()).toMatchObject({ canHandle: false, reason: expect.stringContaining('not returned') });
      stuck.resolve();
      await group.until(() => consumer.health().lag === 0);
      await producer.close();
    });
  });

  test('a resumed partition that waits for connections on which fetches get no response', async () => {
    const group = new SimulatedGroup(3, { brokers: 1, topics: { payments: { partitions: 3 } } });
    await group.play(async () => {
      const consumer = await group.consume({ requestTimeoutMs: 120_000, handle: () => {} });
      await group.pause(5_000);
      const [, ...others] = consumer.assignment;
      consumer.pause(others);
      await group.pause(2_000);
      group.cluster.faults.loseRequest({ api: 'fetch', times: always });
      await group.pause(2_000);
      for (const { partition } of others) await group.send(['waits'], partition);
      consumer.resume(others);
      await group.pause(30_000);
      expect(causes(consumer)).toEqual([null, 'no-response', 'no-response']);
    });
  });

  test('a resumed partition that waits for a poll with fetchMinBytes, which is no problem', async () => {
    const group = new SimulatedGroup(2, { brokers: 1, topics: { payments: { partitions: 2 } } });
    await group.play(async () => {
      const consumer = await group.consume({ fetchMinBytes: 100_000, fetchMaxWaitMs: 60_000, handle: () => {} });
      await group.pause(5_000);
      const paused = consumer.assignment.slice(1);
      consumer.pause(paused);
      await group.pause(60_000);
      await group.send(['small'], 1);
      await group.pause(60_000);
      consumer.resume(paused);
      await group.pause(125_000);
      expect(group.committed(1)).toBe(1);
      expect(group.warnings).toEqual([]);
    });
  });

  test('a retry that is not due, whose wait does not count against its handler', async () => {
    const delay = { topic: 'payments.retry', afterMs: 120_000 };
    const group = new SimulatedGroup(1, { topics: { payments: {}, [delay.topic]: {} } });
    await group.play(async () => {
      const consumer = await group.consume({
        handle: () => group.pause(20_000),
        onFailure: Object.assign(() => ({ outcome: 'retry' }) as const, { delays: [delay] }),
      });
      await group.send(['old'], 0, { topic: delay.topic, headers: { 'delayed-group': 'ledger' } });
      await group.pause(100_000);
      expect(consumer.health()).toMatchObject({ canHandle: true, standstill: { cause: 'retry-delay' } });
      await group.pause(60_000);
      expect(consumer.health()).toMatchObject({ lag: 0, standstill: null });
      expect(group.warnings).toEqual([]);
    });
  });

  test('a fetch that has neither a response nor, yet, a timeout', async () => {
    const group = new SimulatedGroup(1);
    await group.play(async () => {
      group.cluster.faults.loseRequest({ api: 'fetch' });
      await group.send(['waits']);
      const consumer = await group.consume({ requestTimeoutMs: 60_000, handle: () => {} });
      await group.pause(30_000);
      expect(consumer.health()).toMatchObject({ canHandle: false, lag: 1, standstill: { cause: 'no-response' } });
    });
  });

  test('a broker that waits for fetchMinBytes, which is no problem', async () => {
    const group = new SimulatedGroup(1);
    await group.play(async () => {
      const consumer = await group.consume({ fetchMinBytes: 100_000, fetchMaxWaitMs: 60_000, handle: () => {} });
      await group.pause(62_000);
      await group.send(['small']);
      await group.pause(50_000);
      expect(consumer.health()).toMatchObject({ canHandle: true, lag: 1, standstill: { cause: 'fetch-wait' } });
      await group.until(() => group.committed() === 1);
      expect(group.warnings).toEqual([]);
    });
  });

  test('a start offset that cannot be found, which fails readiness', async () => {
    const group = new SimulatedGroup(1);
    await group.play(async () => {
      group.cluster.faults.loseRequest({ api: 'offsetFetch', times: always });
      const consumer = await group.consume({ handle: () => {} });
      await group.pause(60_000);
      expect(consumer.health()).toMatchObject({ canHandle: false, lag: null, partitions: [{ state: 'blocked' }] });
    });
  });

  test('none that is known: fetches succeed and return nothing, although the log has grown', async () => {
    const group = new SimulatedGroup(1);
    const own = group.cluster.transport();
    let isWithholding = true;
    const request: ProtocolTransport['request'] = async (brokerId, api, body, options) => {
      const response = await own.request(brokerId, api, body, options);
      if (api.name !== 'Fetch' || !isWithholding) return response;
      await group.pause(500);
      return { ...response, body: { ...response.body, responses: [] } };
    };
    await group.play(async () => {
      const consumer = await group.consume({ transport: changedTransport(own, { request }), handle: () => {} });
      await consumer.ready();
      await group.send(numbers(7));
      await group.pause(45_000);
      expect(consumer.health()).toMatchObject({
        canHandle: false,
        reason: expect.stringContaining('7 offsets are available'),
        standstill: { cause: 'unknown' },
        blocked: [{ name: 'partition payments-0' }],
      });
      expect(errorCodes(group)).toEqual(['STANDSTILL']);
      isWithholding = false;
      await group.until(() => consumer.health().canHandle && group.committed() === 7);
    });
  });
});

test.each(['handle', 'handleBatch'] as const)(
  'H1: a deduplication store that does not respond is not taken for a stuck %s, nor the reverse',
  async (form) => {
    const group = new SimulatedGroup(3);
    const never = (): Promise<never> => new Promise(() => {});
    const hangsIn = (partition: number, { topic, partition: own }: ConsumerMessage) =>
      topic === 'payments' && own === partition ? never() : undefined;
    const run = async (message: ConsumerMessage, handler: () => unknown) => {
      await hangsIn(0, message);
      await handler();
      await hangsIn(1, message);
      return { status: 'processed' } as const;
    };
    const dedup: MessageDeduplicator<object, object> = {
      process: (message, handler) => run(message, () => handler(message, {})),
      processBatch: async (messages, handler) => [await run(messages[0]!, () => handler(messages, {}))],
    };
    const handle = (message: ConsumerMessage) => hangsIn(2, message);
    await group.play(async () => {
      for (const partition of [0, 1, 2]) await group.send(['x'], partition);
      const consumer = await group.consume({
        dedup,
        ...(form === 'handle' ? { handle } : { handleBatch: ([message]) => handle(message!) }),
      });
      await group.pause(80_000);
      expect(causes(consumer)).toEqual(['dedup-store', 'dedup-store', 'handler']);
      expect(consumer.health()).toMatchObject({ canHandle: false, reason: expect.stringContaining('store') });
    });
  },
);

test('an outage that ends during a pause is forgotten', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    const consumer = await group.consume({ handle() {} });
    await group.pause(10_000);
    for (const brokerId of [1, 2, 3]) group.cluster.broker(brokerId).pause();
    await group.until(() => consumer.health().blocked.some(({ name }) => name === 'fetching from payments-0'));
    consumer.pause();
    await group.pause(20_000);
    expect(consumer.health().canHandle).toBe(false);
    for (const brokerId of [1, 2, 3]) group.cluster.broker(brokerId).resume();
    await group.pause(20_000);
    expect(consumer.health()).toMatchObject({ canHandle: true, blocked: [], partitions: [{ state: 'paused' }] });
  });
});

test('H1: a lag becomes unknown 20 s after the fetch response that reported it, and not 20 s after the next sample', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    const consumer = await group.consume({
      handle: (_, { signal }) => new Promise((_, reject) => signal.addEventListener('abort', reject)),
    });
    // The consumer samples its progress every five seconds, so the messages arrive early between two samples.
    await group.pause(10_500);
    await group.send(numbers(3));
    await group.pause(100);
    for (const id of [1, 2, 3]) group.cluster.broker(id).kill();
    await group.pause(19_000);
    const before = consumer.health().partitions[0]!.lag;
    await group.pause(2_000);
    const after = consumer.health().partitions[0]!.lag;
    for (const id of [1, 2, 3]) group.cluster.broker(id).restart();
    expect([before, after]).toEqual([3, null]);
  });
});
