import { createProducer, type Producer, type ProtocolTransport, type Transport } from '@sendonce/producer-core';
import type { ConnectionOpener } from '@sendonce/transport-kafka';
import { describe, expect, test, vi } from 'vitest';
import { payment, SharedBroker } from './testkit/shared-broker.testkit.ts';

const unreachable = (connecting: Promise<unknown>): Promise<void> =>
  expect(connecting).rejects.toMatchObject({ code: 'NO_BROKER_REACHABLE' });

describe('fifty producers that share a broker which needs 400 ms for each login', () => {
  const clients = 50;

  async function sendThree(producer: Producer): Promise<void> {
    for (let count = 0; count < 3; count++) await producer.send(payment);
  }

  test('recover from losing their connections with about one new connection each', async () => {
    const broker = new SharedBroker();
    const producers: Producer[] = [];
    while (producers.length < clients) producers.push(await broker.producer());
    broker.loginMs = 400;
    await broker.resetConnections();
    const seconds = await broker.secondsOf(Promise.allSettled(producers.map(sendThree)));
    expect(broker.accepted.length).toBeLessThanOrEqual(1.5 * clients);
    expect(seconds).toBeLessThanOrEqual(30);
    expect(broker.cluster.records('payments')).toHaveLength(4 * clients);
  });

  test.each([
    [{ maxBlockMs: 15_000 }, 1],
    [{ deliveryTimeoutMs: 31_000 }, 2],
  ])('recover as soon with %j, on at most %d new connections each', async (options, each) => {
    const broker = new SharedBroker();
    const producers: Producer[] = [];
    while (producers.length < clients) producers.push(await broker.producer(options));
    broker.loginMs = 400;
    await broker.resetConnections();
    expect(await broker.secondsOf(Promise.all(producers.map(sendThree)))).toBeLessThanOrEqual(30);
    expect(broker.accepted.length).toBeLessThanOrEqual(each * clients);
  });

  test('start together with their two connections and at most two probes each', async () => {
    const broker = new SharedBroker();
    broker.loginMs = 400;
    const start = () => createProducer({ transport: broker.transport(), runtime: broker.runtime, logger: () => {} });
    await broker.runtime.runUntilSettled(Promise.all(Array.from({ length: clients }, () => start().then(sendThree))));
    expect(broker.accepted.length).toBeLessThanOrEqual(4 * clients);
    expect(broker.cluster.records('payments')).toHaveLength(3 * clients);
  });
});

describe('a running producer', () => {
  test('reconnects within four seconds once an address stops dropping packets', async () => {
    const broker = new SharedBroker();
    const producer = await broker.producer();
    broker.acceptMs = Number.POSITIVE_INFINITY;
    await broker.resetConnections();
    broker.runtime.schedule(17_000, () => {
      broker.acceptMs = 0;
    });
    expect(await broker.secondsOf(producer.send(payment))).toBe(20);
  });

  test('logs in once, although several of its slow attempts would be accepted', async () => {
    const broker = new SharedBroker();
    const producer = await broker.producer();
    Object.assign(broker, { acceptMs: 9_000, loginMs: 10_000 });
    await broker.resetConnections();
    expect(await broker.secondsOf(producer.send(payment))).toBe(19);
    expect(broker.accepted).toHaveLength(1);
  });

  test('sends after the timeout of a setup whose response is lost', async () => {
    const broker = new SharedBroker();
    const producer = await broker.producer();
    await broker.resetConnections();
    broker.cluster.faults.loseReply({ api: 'apiVersions' });
    expect(await broker.secondsOf(producer.send(payment))).toBe(30);
  });

  test.each([{ deliveryTimeoutMs: 20_000, requestTimeoutMs: 10_000 }])(
    'with %j sends in time although a response of the setup is lost',
    async (options) => {
      const broker = new SharedBroker();
      const producer = await broker.producer(options);
      await broker.resetConnections();
      broker.cluster.faults.loseReply({ api: 'apiVersions' });
      expect(await broker.secondsOf(producer.send(payment))).toBe(10);
      expect(broker.accepted[0]!.destroyed).toBe(true);
    },
  );

  test('gets its metadata within maxBlockMs although a response of the setup is lost', async () => {
    const broker = new SharedBroker();
    const { runtime } = broker;
    const options = { transport: broker.transport(), maxBlockMs: 20_000, runtime, logger: () => {} };
    const producer = await runtime.runUntilSettled(createProducer(options));
    await broker.resetConnections();
    broker.cluster.faults.loseReply({ api: 'apiVersions' });
    expect(await broker.secondsOf(producer.send(payment))).toBe(10);
  });

  test('sends before its close times out although a response of the setup is lost', async () => {
    const broker = new SharedBroker();
    const producer = await broker.producer();
    await broker.resetConnections();
    broker.cluster.faults.loseReply({ api: 'apiVersions' });
    const sending = producer.send(payment);
    await broker.runtime.advance(15_000);
    expect(await broker.secondsOf(Promise.all([sending, producer.close({ timeoutMs: 10_000 })]))).toBe(1);
  });

  test('with a short timeout keeps a setup that was only slow', async () => {
    const broker = new SharedBroker();
    const producer = await broker.producer({ deliveryTimeoutMs: 20_000, requestTimeoutMs: 19_000 });
    await broker.resetConnections();
    broker.cluster.faults.delay({ api: 'apiVersions', times: 2 }, { replyMs: 15_000 });
    expect(await broker.secondsOf(producer.send(payment))).toBe(15);
    expect(broker.accepted.map(({ destroyed }) => destroyed)).toEqual([false, true]);
  });

  test('commits within a short transaction timeout although a response of the setup is lost', async () => {
    const broker = new SharedBroker();
    const { runtime } = broker;
    const options = { transactionalId: 'billing-1', transactionTimeoutMs: 20_000, runtime, logger: () => {} };
    const producer = await runtime.runUntilSettled(createProducer({ ...options, transport: broker.transport() }));
    broker.cluster.faults.loseReply({ api: 'apiVersions' });
    expect(await broker.secondsOf(producer.transaction((tx) => tx.send(payment)))).toBe(11);
  });

  test('keeps its connection to a broker that stalls for longer than connectionTimeoutMs', async () => {
    const broker = new SharedBroker();
    const transport = broker.transport({ connectionTimeoutMs: 1_000 });
    const producer = await broker.producer({ transport, idempotence: false });
    broker.cluster.faults.delay({ api: 'produce' }, { replyMs: 10_000 });
    broker.loginMs = 10_000;
    expect(await broker.secondsOf(producer.send(payment))).toBe(10);
    expect(broker.cluster.records('payments')).toHaveLength(2);
  });
});

describe('a wrapper that knows only the members of 0.4.0', () => {
  test('sends within a short delivery timeout although a response of the setup is lost', async () => {
    const broker = new SharedBroker();
    const inner = broker.transport();
    const transport: Transport = {
      connect: (signal) => inner.connect(signal),
      close: () => inner.close(),
      metadata: (topics) => inner.metadata(topics),
      initProducerId: () => inner.initProducerId(),
      produce: (brokerId, request) => inner.produce(brokerId, request),
    };
    const producer = await broker.producer({ transport, deliveryTimeoutMs: 20_000, requestTimeoutMs: 10_000 });
    await broker.resetConnections();
    broker.cluster.faults.loseReply({ api: 'apiVersions' });
    expect(await broker.secondsOf(producer.send(payment))).toBe(10);
  });

  test('may take each function that is called for an operation that returns a promise', async () => {
    const broker = new SharedBroker();
    const ended = new Set<string>();
    const transport = new Proxy(broker.transport(), {
      get(inner, name: keyof ProtocolTransport) {
        const member: unknown = inner[name];
        if (typeof member !== 'function') return member;
        return (...args: unknown[]) => member.apply(inner, args).finally(() => ended.add(name));
      },
    });
    const producer = await broker.producer({ transport });
    await broker.runtime.runUntilSettled(producer.close());
    expect([...ended].sort()).toEqual(['close', 'connect', 'initProducerId', 'metadata', 'produce']);
  });
});

describe('a start', () => {
  const sasl = { mechanism: 'scram-sha-256', username: 'billing', password: 'made-up' } as const;

  test.each([
    [{}, 5],
    [{ sasl }, 5],
    [{ connectionTimeoutMs: 20_000 }, 20],
    [{ connectionTimeout: 2_000 }, 2],
  ])('with %j fails after %d s where packets are dropped, and leaves nothing behind', async (options, seconds) => {
    const broker = new SharedBroker();
    broker.acceptMs = Number.POSITIVE_INFINITY;
    expect(await broker.secondsOf(unreachable(broker.transport(options).connect()))).toBe(seconds);
    await broker.runtime.advance(1);
    expect(broker.runtime.pendingTasks).toBe(0);
  });

  test.each([
    [{}, 60],
    [{ connectionTimeoutMs: 2_000 }, 4],
    [{ connectionTimeoutMs: 2_000, sasl }, 14],
  ])('with %j fails after %d s where the address accepts and stays silent', async (options, seconds) => {
    const broker = new SharedBroker();
    broker.loginMs = 600_000;
    expect(await broker.secondsOf(unreachable(broker.transport(options).connect()))).toBe(seconds);
  });

  test('reports no further progress once a silent address has accepted it', async () => {
    const broker = new SharedBroker();
    broker.loginMs = 600_000;
    const transport = broker.transport({ connectionTimeoutMs: 8_000 });
    const onProgress = vi.fn();
    transport.setups!.onConnectProgress(onProgress);
    const failing = unreachable(transport.connect());
    await broker.runtime.advance(100);
    expect(onProgress).toHaveBeenCalled();
    onProgress.mockClear();
    await broker.runtime.runUntilSettled(failing);
    expect(onProgress).not.toHaveBeenCalled();
  });

  test('with connectionTimeoutMs survives one lost response', async () => {
    const broker = new SharedBroker();
    broker.cluster.faults.loseReply({ api: 'apiVersions' });
    expect(await broker.secondsOf(broker.transport({ connectionTimeoutMs: 10_000 }).connect())).toBe(10);
  });

  test.each([
    [{}, 46],
    [{ connectionTimeoutMs: 10_000 }, 16],
  ])('with %j survives two lost responses', async (options, seconds) => {
    const broker = new SharedBroker();
    broker.cluster.faults.loseReply({ api: 'apiVersions', times: 2 });
    expect(await broker.secondsOf(broker.transport(options).connect())).toBe(seconds);
  });

  test.each([
    ['a DNS lookup', { lookupMs: 12_000 }, {}],
    ['a socket factory’s own handshake', { factoryMs: 12_000 }, {}],
    ['a broker, under KafkaJS’s connectionTimeout,', { loginMs: 12_000 }, { connectionTimeout: 1_000 }],
  ])('waits for %s that takes 12 s, on one connection', async (_, slowness, options) => {
    const broker = Object.assign(new SharedBroker(), slowness);
    expect(await broker.secondsOf(broker.transport(options).connect())).toBeOneOf([12, 13]);
    expect(broker.accepted).toHaveLength(1);
  });

  test.each([
    ['once if it reports progress', true, 1],
    ['three times if it reports nothing', false, 3],
  ])('calls a connectionOpener %s', async (_, reports, times) => {
    const broker = new SharedBroker();
    const open = vi.fn<ConnectionOpener['open']>((_address, _signal, onProgress) => {
      if (reports) onProgress?.();
      return new Promise(() => {});
    });
    void broker.transport({ socketFactory: undefined, connectionOpener: { open } }).connect();
    await broker.runtime.advance(29_000);
    expect(open).toHaveBeenCalledTimes(times);
  });

  test.each([1, 2, 3, 4])('and a transaction succeed if ApiVersions response %d is lost', async (nth) => {
    const broker = new SharedBroker();
    const fault = broker.cluster.faults.loseReply({ api: 'apiVersions', nth });
    const options = { transport: broker.transport(), runtime: broker.runtime, logger: () => {} };
    const producer = await broker.runtime.runUntilSettled(createProducer({ ...options, transactionalId: 'billing-1' }));
    await broker.runtime.runUntilSettled(producer.transaction((tx) => tx.send(payment)));
    expect(fault.timesTriggered).toBe(1);
  });
});
