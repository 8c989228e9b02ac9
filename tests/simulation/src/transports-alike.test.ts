import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { createProducer, type ProducerOptions } from '@sendonce/producer-core';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import type { Transport } from '@sendonce/producer-core/transport';
import { createMemoryCluster, type MemoryCluster } from '@sendonce/transport-memory';
import { describe, expect, test, vi } from 'vitest';
import { kafkaTransport } from './testkit/kafka-transport.testkit.ts';

test('T4: the Kafka transport connects after the timeout of a setup whose response is lost', async () => {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const cluster = createMemoryCluster({ runtime });
  const transport = kafkaTransport(cluster, runtime);
  cluster.faults.loseReply({ api: 'apiVersions' });
  await runtime.runUntilSettled(transport.connect());
  expect(Math.floor(runtime.monotonicMs() / 1_000)).toBe(30);
  await transport.close();
  await runtime.advance(1_000);
  expect(runtime.pendingTasks).toBe(0);
});

test.each([
  { what: 'one lost response', lost: 1, replyMs: 0, seconds: 3 },
  { what: 'three lost responses', lost: 3, replyMs: 0, seconds: 9 },
  { what: 'a response time of 29 s', lost: 0, replyMs: 29_000, seconds: 32 },
])('T4: the Kafka transport connects despite $what for Metadata', async ({ lost, replyMs, seconds }) => {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const cluster = createMemoryCluster({ runtime });
  const transport = kafkaTransport(cluster, runtime);
  if (lost > 0) cluster.faults.loseReply({ api: 'metadata', times: lost });
  else cluster.faults.delay({ api: 'metadata', times: 100 }, { replyMs });
  await runtime.runUntilSettled(transport.connect());
  expect(Math.floor(runtime.monotonicMs() / 1_000)).toBe(seconds);
  await transport.close();
});

test('T4: the Kafka transport notices a lost response while it replaces a connection whose SASL session ends', async () => {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const cluster = createMemoryCluster({ runtime });
  const transport = kafkaTransport(cluster, runtime, { sessionLifetimeMs: 10_000 });
  await runtime.runUntilSettled(transport.connect());
  // The renewal of a session of 10 s begins after 7 to 8 s.
  await runtime.advance(6_500);
  cluster.faults.loseReply({ api: 'metadata' });
  await runtime.runUntilSettled(expect(transport.metadata([])).rejects.toMatchObject({ code: 'REQUEST_TIMEOUT' }));
  await runtime.runUntilSettled(transport.metadata([]));
  expect(runtime.monotonicMs()).toBe(10_000);
  await transport.close();
});

test('T4: the Kafka transport outlasts ten lost Metadata responses, and leaves nothing behind when it is closed meanwhile', async () => {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const cluster = createMemoryCluster({ brokers: 1, runtime });
  const transport = kafkaTransport(cluster, runtime);
  const untilResponse = (): Promise<unknown> =>
    transport.metadata([]).catch((error) => (error.code === 'REQUEST_TIMEOUT' ? untilResponse() : error.code));
  cluster.faults.loseReply({ api: 'metadata', times: 10 });
  expect(await runtime.runUntilSettled(untilResponse())).toMatchObject({ topics: [] });
  expect(runtime.monotonicMs()).toBeLessThan(32_000);
  cluster.faults.loseReply({ api: 'metadata', times: 10 });
  const closed = untilResponse();
  await runtime.advance(10_000);
  await transport.close();
  expect(await closed).toBe('TRANSPORT_CLOSED');
  await runtime.advance(1_000);
  expect(runtime.pendingTasks).toBe(0);
});

test('T4: a lost response is noticed after 3 s although timers run a little early, as they do in Node', async () => {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const schedule = runtime.schedule.bind(runtime);
  vi.spyOn(runtime, 'schedule').mockImplementation((ms, callback) => schedule(ms === 500 ? 499.5 : ms, callback));
  const cluster = createMemoryCluster({ runtime });
  cluster.faults.loseReply({ api: 'metadata' });
  await runtime.runUntilSettled(expect(cluster.transport().metadata([])).rejects.toThrow('no response'));
  expect(runtime.monotonicMs()).toBeCloseTo(3_000, -1);
});

test.each([
  { api: 'produce', maxConnections: 2, times: 1, seconds: 8 },
  { api: 'produce', maxConnections: 2, times: 2, seconds: 19 },
  { api: 'produce', maxConnections: 2, times: 4, seconds: 67 },
  { api: 'produce', maxConnections: 3, times: 3, seconds: 27 },
  { api: 'metadata', maxConnections: 2, times: 1, seconds: 8 },
] as const)(
  'T4: behind a queue for more than $maxConnections connections, $times lost $api responses cost at most $seconds s',
  async ({ api, maxConnections, times, seconds }) => {
    const runtime = createSimulatedRuntime({ seed: 1 });
    const cluster = createMemoryCluster({ brokers: 1, topics: { payments: {}, refunds: {} }, runtime });
    const transport = kafkaTransport(cluster, runtime, { maxConnections });
    const producer = await runtime.runUntilSettled(createProducer({ transport, runtime, logger: () => {} }));
    await runtime.runUntilSettled(producer.send({ topic: 'payments', value: '20.00 EUR' }));
    await runtime.advance(1_000);
    const startedMs = runtime.monotonicMs();
    cluster.faults.loseReply({ api, times });
    await runtime.runUntilSettled(producer.send({ topic: 'refunds', value: '5.00 EUR' }));
    expect(Math.floor((runtime.monotonicMs() - startedMs) / 1_000)).toBeLessThanOrEqual(seconds);
    expect(cluster.records('refunds')).toHaveLength(1);
  },
);

describe.each([
  ['Kafka', kafkaTransport],
  ['in-memory', (cluster: MemoryCluster): Transport => cluster.transport()],
])('T4: the %s transport', (name, transportTo) => {
  const isKafka = name === 'Kafka';

  async function start(options: Partial<ProducerOptions> = {}, brokers = 1) {
    const runtime = createSimulatedRuntime({ seed: 1 });
    const cluster = createMemoryCluster({
      brokers,
      topics: { payments: { replicationFactor: brokers }, refunds: {} },
      runtime,
    });
    const transport = transportTo(cluster, runtime);
    const producer = await runtime.runUntilSettled(
      createProducer({ transport, runtime, logger: () => {}, ...options }),
    );
    const wholeSecondsOf = async (work: Promise<unknown>): Promise<number> => {
      const startedMs = runtime.monotonicMs();
      await runtime.runUntilSettled(work);
      return Math.floor((runtime.monotonicMs() - startedMs) / 1_000);
    };
    const secondsToSend = (topic = 'payments') => wholeSecondsOf(producer.send({ topic, value: '20.00 EUR' }));
    await secondsToSend();
    await runtime.advance(1_000);
    const partitions = [{ topic: 'payments', partition: 0, batch: cluster.partition('payments', 0).batches()[0]! }];
    const produce = () => transport.produce(1, { acks: 'all', timeoutMs: 30_000, partitions });
    const startPayer = (own: { transactionTimeoutMs?: number } = {}) => {
      const common = { transport: transportTo(cluster, runtime), runtime, logger: () => {} };
      return runtime.runUntilSettled(createProducer({ ...common, transactionalId: 'payer', ...own }));
    };
    return { runtime, cluster, transport, produce, producer, startPayer, wholeSecondsOf, secondsToSend };
  }

  test.each(['loseReply', 'loseRequest', 'holdReplies'] as const)(
    "retries within a test's 5 s after %s, each time",
    async (fault) => {
      const { cluster, secondsToSend } = await start();
      for (let sent = 2; sent < 5; sent++) {
        cluster.faults[fault]({ topic: 'payments', times: 1 });
        // The watch polls twice a second.
        expect(await secondsToSend()).toBeOneOf([3, 4]);
        expect(cluster.records('payments')).toHaveLength(sent);
      }
    },
  );

  test('gives up 3 s after a lost Metadata response', async () => {
    const { cluster, secondsToSend } = await start();
    cluster.faults.loseReply({ api: 'metadata' });
    expect(await secondsToSend('refunds')).toBe(3);
  });

  test.each([
    { brokers: 1, first: 32, later: 29 },
    { brokers: 3, first: isKafka ? 32 : 38, later: 29 },
  ])('gets Metadata responses of 29 s from $brokers brokers, and learns to wait', async ({ brokers, first, later }) => {
    const { cluster, transport, wholeSecondsOf } = await start({}, brokers);
    const untilResponse = (): Promise<unknown> => transport.metadata([]).catch(untilResponse);
    cluster.faults.delay({ api: 'metadata', times: 100 }, { replyMs: 29_000 });
    const seconds = [];
    for (let refresh = 0; refresh < 5; refresh++) seconds.push(await wholeSecondsOf(untilResponse()));
    expect([seconds[0], seconds[4], Math.max(...seconds)]).toEqual([first, later, first]);
  });

  test.each([
    { brokers: 1, times: 2, seconds: isKafka ? 6 : 9 },
    { brokers: 1, times: 3, seconds: isKafka ? 9 : 22 },
    { brokers: 1, times: 4, seconds: isKafka ? 12 : 46 },
    { brokers: 3, times: 3, seconds: 9 },
    { brokers: 3, times: 6, seconds: isKafka ? 18 : 29 },
  ])('recovers from $times lost Metadata responses of $brokers brokers', async ({ brokers, times, seconds }) => {
    const { cluster, transport, secondsToSend, wholeSecondsOf } = await start({}, brokers);
    cluster.faults.loseReply({ api: 'metadata', times });
    expect(await secondsToSend('refunds')).toBeLessThanOrEqual(seconds + 1);
    expect(await wholeSecondsOf(transport.metadata([])), 'the next request does not wait behind a lost one').toBe(0);
  });

  test('notices a lost response although other requests get theirs', async () => {
    const { runtime, cluster, producer, secondsToSend } = await start();
    await secondsToSend('refunds');
    cluster.faults.loseReply({ topic: 'payments' });
    for (let atMs = 200; atMs < 10_000; atMs += 200)
      runtime.schedule(atMs, () => void producer.send({ topic: 'refunds', value: '5.00 EUR' }));
    expect(await secondsToSend()).toBeLessThanOrEqual(3);
    expect(cluster.records('payments')).toHaveLength(2);
  });

  test.each([
    { times: 2, totals: [9, 10] },
    { times: 3, totals: [21, 22] },
    { times: 4, totals: isKafka ? [33, 34] : [45, 46] },
  ])('recovers from $times lost responses in a row within $totals s', async ({ times, totals }) => {
    const { cluster, secondsToSend } = await start();
    cluster.faults.loseReply({ topic: 'payments', times });
    expect(await secondsToSend()).toBeOneOf(totals);
    expect(cluster.records('payments')).toHaveLength(2);
  });

  test('recovers from three lost responses within a delivery timeout of 31 s', async () => {
    const { cluster, secondsToSend } = await start({ deliveryTimeoutMs: 31_000 });
    cluster.faults.loseReply({ topic: 'payments', times: 3 });
    expect(await secondsToSend()).toBeOneOf([21, 22]);
  });

  // The limits are those that release 8577f06d met, apart from the jitter of its backoffs.
  describe('like earlier releases, survives', () => {
    test.each([
      [4, 49],
      [4, 56],
      [5, 85],
      [6, 120],
      [7, 147],
    ])('%d lost acknowledgements within a delivery timeout of %d s', async (times, seconds) => {
      const { cluster, secondsToSend } = await start({ deliveryTimeoutMs: 1_000 * seconds });
      cluster.faults.loseReply({ topic: 'payments', times });
      await secondsToSend();
      expect(cluster.records('payments')).toHaveLength(2);
    });

    test.each([
      [2, 12, 0],
      [4, 50, 0],
      [4, 60, 0],
      [4, 60, 4],
      [4, 60, 10],
      [3, 60, 35],
      [2, 60, 48],
    ])('%d lost acknowledgements in a transaction of %d s, after %d s of work', async (times, seconds, workSeconds) => {
      const { runtime, cluster, startPayer, wholeSecondsOf } = await start();
      const payer = await startPayer({ transactionTimeoutMs: 1_000 * seconds });
      cluster.faults.loseReply({ api: 'produce', times });
      const paid = payer.transaction(async (transaction) => {
        await new Promise<void>((resolve) => runtime.schedule(1_000 * workSeconds, resolve));
        await transaction.send({ topic: 'payments', value: '5.00 EUR' });
      });
      expect(await wholeSecondsOf(paid)).toBeLessThan(seconds);
      expect(cluster.records('payments')).toHaveLength(2);
    });

    test.each([
      [2, 48],
      [3, 35],
      [4, 10],
    ])('%d lost acknowledgements in a transaction that then works for %d s', async (times, workSeconds) => {
      const { runtime, cluster, startPayer } = await start();
      const payer = await startPayer();
      cluster.faults.loseReply({ api: 'produce', times });
      await runtime.runUntilSettled(
        payer.transaction(async (transaction) => {
          await transaction.send({ topic: 'payments', value: '5.00 EUR' });
          await new Promise<void>((resolve) => runtime.schedule(1_000 * workSeconds, resolve));
        }),
      );
      expect(cluster.records('payments')).toHaveLength(2);
    });

    test.each([
      [2, 11],
      [3, 25],
    ])('%d lost acknowledgements while the producer has %d s to close', async (times, seconds) => {
      const { runtime, cluster, producer } = await start();
      cluster.faults.loseReply({ topic: 'payments', times });
      const sent = producer.send({ topic: 'payments', value: '5.00 EUR' });
      await runtime.runUntilSettled(Promise.all([sent, producer.close({ timeoutMs: 1_000 * seconds })]));
      expect(cluster.records('payments')).toHaveLength(2);
    });

    test.each([
      ['produce', 'payments'],
      ['metadata', 'refunds'],
    ] as const)('two very slow %s responses within 10 s, if the third is quick', async (api, topic) => {
      const { cluster, secondsToSend } = await start();
      cluster.faults.delay({ api, times: 2 }, { replyMs: 25_000 });
      expect(await secondsToSend(topic)).toBeLessThanOrEqual(10);
      expect(await secondsToSend(topic), 'the next request does not wait behind a slow one').toBe(0);
    });

    test.each([
      [1, 3],
      [2, 9],
      [3, 21],
    ])('%d lost acknowledgements of a large batch in about %d s', async (times, seconds) => {
      const { cluster, producer, wholeSecondsOf } = await start();
      cluster.faults.loseReply({ topic: 'payments', times });
      const sent = producer.send({ topic: 'payments', value: 'x'.repeat(900_000) });
      expect(await wholeSecondsOf(sent)).toBeLessThanOrEqual(seconds + 2);
      expect(cluster.records('payments')).toHaveLength(2);
    });

    describe.each(['lost', 'very slow'])('%s acknowledgements', (how) => {
      test.each([
        [8, 9],
        [20, 21],
        [40, 45],
        [70, 75],
        [100, 105],
      ])('for %d s, and recovers after about %d s', async (faultSeconds, seconds) => {
        const { runtime, cluster, secondsToSend } = await start();
        const match = { topic: 'payments', times: 100 };
        const fault =
          how === 'lost' ? cluster.faults.loseReply(match) : cluster.faults.delay(match, { replyMs: 200_000 });
        runtime.schedule(1_000 * faultSeconds, () => fault.cancel());
        expect(await secondsToSend()).toBeLessThanOrEqual(1.1 * seconds + 1);
        expect(cluster.records('payments')).toHaveLength(2);
      });
    });

    test('a leader that has stopped acknowledging and is replaced, within 10 s', async () => {
      const { runtime, cluster, secondsToSend } = await start({}, 3);
      const payments = cluster.partition('payments', 0);
      cluster.faults.delay({ api: 'produce', broker: payments.leader, times: 100 }, { replyMs: 100_000 });
      runtime.schedule(5_000, () => payments.moveLeader());
      expect(await secondsToSend()).toBeOneOf([9, 10]);
      expect(cluster.records('payments')).toHaveLength(2);
    });

    test.each([
      [3, 1, 25],
      [4, 1, 49],
      [4, 3, 20],
      [3, 3, 12],
      [8, 3, 60],
    ])('%d lost Metadata responses of %d brokers within a maxBlockMs of %d s', async (times, brokers, seconds) => {
      const { cluster, secondsToSend } = await start({ maxBlockMs: 1_000 * seconds }, brokers);
      cluster.faults.loseReply({ api: 'metadata', times });
      await secondsToSend('refunds');
      expect(cluster.records('refunds')).toHaveLength(1);
    });
  });

  test.each([
    { seconds: 5, requests: 2 },
    { seconds: 13, requests: 3 },
    { seconds: 29, requests: 4 },
  ])(
    'retries an acknowledgement of $seconds s once, as a timeout, and then waits for it',
    async ({ seconds, requests }) => {
      const errors: unknown[] = [];
      const { cluster, secondsToSend } = await start({
        hooks: { onAttemptEnded: (_, { errorName }) => void errors.push(errorName) },
      });
      const delay = cluster.faults.delay({ topic: 'payments', times: 100 }, { replyMs: 1_000 * seconds });
      expect(await secondsToSend()).toBe(3 + seconds);
      expect(delay.timesTriggered).toBe(requests);
      expect(await secondsToSend()).toBe(seconds);
      expect(delay.timesTriggered).toBe(requests + 1);
      expect(errors.filter(Boolean)).toEqual(['REQUEST_TIMEOUT']);
      expect(cluster.records('payments')).toHaveLength(3);
    },
  );

  test('commits a transaction whose two acknowledgements take 25 s each', async () => {
    const { runtime, cluster, startPayer } = await start();
    const payer = await startPayer();
    cluster.faults.delay({ api: 'produce', times: 100 }, { replyMs: 25_000 });
    await runtime.runUntilSettled(
      payer.transaction(async (transaction) => {
        await transaction.send({ topic: 'payments', value: '5.00 EUR' });
        await transaction.send({ topic: 'payments', value: '6.00 EUR' });
      }),
    );
    expect(cluster.records('payments')).toHaveLength(3);
  });

  describe('after a silent request', () => {
    /** Sends a new batch as the request that follows a dropped connection. The batch is stored at most once. */
    async function startRetry(mayBeCopied = true) {
      const { runtime, cluster, transport, produce } = await start();
      cluster.faults.loseRequest({ api: 'produce' });
      await runtime.runUntilSettled(expect(produce()).rejects.toMatchObject({ code: 'REQUEST_TIMEOUT' }));
      const partitions = [{ topic: 'refunds', partition: 0, batch: cluster.partition('payments', 0).batches()[0]! }];
      const retry = () => transport.produce(1, { acks: 'all', timeoutMs: 30_000, mayBeCopied, partitions });
      return { runtime, cluster, transport, retry };
    }

    test.each([
      ['the request', 1],
      ['its copy', 2],
    ])('does not report a batch as refused when only %s was', async (_, nth) => {
      const { runtime, cluster, retry } = await startRetry();
      cluster.faults.injectError(protocolErrorCodes.NOT_ENOUGH_REPLICAS, { api: 'produce', nth });
      cluster.faults.delay({ api: 'produce', times: nth === 1 ? 2 : 1 }, { replyMs: 13_000 });
      const [result] = await runtime.runUntilSettled(retry());
      expect(cluster.records('refunds')).toHaveLength(1);
      expect(result).toMatchObject({
        errorCode: protocolErrorCodes.REQUEST_TIMED_OUT,
        errorMessage: expect.stringContaining('NOT_ENOUGH_REPLICAS'),
      });
    });

    test.each([
      ['its response has arrived', 25_000],
      ['the transport is closed', 20_000],
    ])('waits for no copy of a request once %s', async (_, closedAtMs) => {
      const { runtime, cluster, transport, retry } = await startRetry();
      cluster.faults.delay({ api: 'produce' }, { replyMs: 25_000 });
      const copies = cluster.faults.loseReply({ api: 'produce', nth: 2, times: 100 });
      const settled = retry().catch(() => {});
      await runtime.advance(closedAtMs);
      await transport.close();
      await runtime.runUntilSettled(settled);
      await runtime.advance(25_000 - closedAtMs + 1_000);
      expect(copies.timesTriggered).toBe(2);
      expect(runtime.pendingTasks).toBe(0);
    });

    test('sends no copy of a request that does not allow it', async () => {
      const { runtime, cluster, retry } = await startRetry(false);
      const delay = cluster.faults.delay({ api: 'produce', times: 100 }, { replyMs: 13_000 });
      await runtime.runUntilSettled(expect(retry()).rejects.toMatchObject({ code: 'REQUEST_TIMEOUT', sent: 'maybe' }));
      expect(delay.timesTriggered).toBe(1);
    });
  });

  test('reports a slow refusal as the broker’s error', async () => {
    const { cluster, secondsToSend } = await start();
    cluster.faults.delay({ api: 'produce', times: 100 }, { replyMs: 13_000 });
    cluster.faults.injectError(protocolErrorCodes.TOPIC_AUTHORIZATION_FAILED, { api: 'produce', times: 100 });
    await expect(secondsToSend()).rejects.toThrow('TOPIC_AUTHORIZATION_FAILED');
  });

  test.each([
    [{ requestTimeoutMs: 20_000 }, 20],
    [{ idempotence: false }, 30],
  ])('waits for the whole request timeout with %o', async (options, seconds) => {
    const { cluster, secondsToSend } = await start(options);
    cluster.faults.loseRequest({ topic: 'payments' });
    expect(await secondsToSend()).toBe(seconds);
  });

  test('gives up on a frozen broker once the cluster no longer lists it', async () => {
    const { runtime, cluster, produce } = await start({}, 3);
    let fencedAtMs = Number.NaN;
    cluster.onEvent(({ type }) => {
      if (type === 'broker-fenced') fencedAtMs = runtime.monotonicMs();
    });
    const pausedAtMs = runtime.monotonicMs();
    cluster.broker(1).pause();
    await runtime.runUntilSettled(expect(produce()).rejects.toMatchObject({ code: 'CONNECTION_LOST', sent: 'maybe' }));
    expect(runtime.monotonicMs()).toBeGreaterThanOrEqual(fencedAtMs);
    expect(runtime.monotonicMs() - pausedAtMs).toBeLessThan(13_000);
  });

  test('gets metadata from another broker soon after its own has frozen', async () => {
    const { cluster, transport, wholeSecondsOf } = await start({}, 3);
    cluster.broker(1).pause();
    expect(await wholeSecondsOf(transport.metadata([]).catch(() => transport.metadata([])))).toBe(5);
  });

  test('keeps the connection to a listed broker that stalls for most of the request timeout', async () => {
    const { runtime, cluster, produce, wholeSecondsOf } = await start();
    // The latency, and a moment between two checks, keep a check from tying with the waiting response.
    cluster.faults.delay({ api: 'apiVersions', times: 100 }, { replyMs: 10 });
    cluster.broker(1).pause();
    runtime.schedule(25_250, () => cluster.broker(1).resume());
    expect(await wholeSecondsOf(produce())).toBe(25);
  });
});
