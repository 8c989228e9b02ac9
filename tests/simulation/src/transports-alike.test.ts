import { isDeepStrictEqual } from 'node:util';
import { createProducer, type ProducerOptions } from '@sendonce/producer-core';
import { createSimulatedRuntime, type SimulatedRuntime } from '@sendonce/producer-core/testing';
import type { Transport } from '@sendonce/producer-core/transport';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import { createMemoryCluster, type MemoryCluster } from '@sendonce/transport-memory';
import { describe, expect, test } from 'vitest';
import { SimulatedSocket } from './wire/simulated-socket.ts';

function kafkaTransport(cluster: MemoryCluster, runtime: SimulatedRuntime, sessionLifetimeMs = 0): Transport {
  const { host, port } = cluster.addressOf(1);
  const open = async (address: { readonly host: string; readonly port: number }) => {
    const brokerId = [1, 2, 3].find((id) => isDeepStrictEqual(cluster.addressOf(id), address))!;
    const path = { runtime, delayMs: () => 0, cut: (bytes: number) => bytes };
    const [socket, atBroker] = SimulatedSocket.pair(path, (deliver) => deliver());
    cluster.serve(brokerId, atBroker);
    const onData = (listener: (chunk: Buffer) => void) => socket.on('data', listener);
    return { socket: socket.asSocket, tcpSocket: socket.asSocket, onData, sessionLifetimeMs };
  };
  return createKafkaTransport({
    brokers: [`${host}:${port}`],
    connectionOpener: { open },
    runtime,
  });
}

test('T4: the Kafka transport tries a second connection when a response of the first one’s setup is lost', async () => {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const cluster = createMemoryCluster({ runtime });
  const transport = kafkaTransport(cluster, runtime);
  cluster.faults.loseReply({ api: 'apiVersions' });
  await runtime.runUntilSettled(transport.connect());
  expect(runtime.monotonicMs()).toBe(4_000);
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
  const transport = kafkaTransport(cluster, runtime, 10_000);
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
    return { runtime, cluster, transport, produce, producer, wholeSecondsOf, secondsToSend };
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
    { times: 2, totals: isKafka ? [18, 19] : [9, 10] },
    { times: 3, totals: isKafka ? [48, 49, 50] : [21, 22] },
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

  // Each row has as many losses as release 8577f06d survived with that timeout.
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
      const { runtime, cluster, wholeSecondsOf } = await start();
      const options = { transactionalId: 'payer', transactionTimeoutMs: 1_000 * seconds, runtime, logger: () => {} };
      const payer = await runtime.runUntilSettled(
        createProducer({ transport: transportTo(cluster, runtime), ...options }),
      );
      cluster.faults.loseReply({ api: 'produce', times });
      const paid = payer.transaction(async (transaction) => {
        await new Promise<void>((resolve) => runtime.schedule(1_000 * workSeconds, resolve));
        await transaction.send({ topic: 'payments', value: '5.00 EUR' });
      });
      expect(await wholeSecondsOf(paid)).toBeLessThan(seconds);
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
    { seconds: 5, retries: 1, totals: [8] },
    { seconds: 13, retries: 1, totals: [16] },
    { seconds: 25, retries: 2, totals: [43, 44] },
    { seconds: 29, retries: 2, totals: [47, 48] },
  ])(
    'retries an acknowledgement of $seconds s $retries times, as a timeout, and then waits for it',
    async ({ seconds, retries, totals }) => {
      const errors: unknown[] = [];
      const { cluster, secondsToSend } = await start({
        hooks: { onAttemptEnded: (_, { errorName }) => void errors.push(errorName) },
      });
      cluster.faults.delay({ topic: 'payments', times: 4 }, { replyMs: 1_000 * seconds });
      expect(await secondsToSend()).toBeOneOf(totals);
      expect(await secondsToSend()).toBe(seconds);
      expect(errors.filter(Boolean)).toEqual(Array(retries).fill('REQUEST_TIMEOUT'));
    },
  );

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
    cluster.broker(1).pause();
    runtime.schedule(25_000, () => cluster.broker(1).resume());
    expect(await wholeSecondsOf(produce())).toBe(25);
  });
});
