import {
  type PartitionResult,
  type ProduceRequest,
  platformRuntime,
  TransportError,
} from '@sendonce/producer-core/transport';
import { describe, expect, test } from 'vitest';
import { produceRequest } from '../protocol/produce.ts';
import {
  int8,
  int32,
  plainOpener,
  produceReply,
  type ScriptedBroker,
  startScriptedBroker,
} from '../testkit/scripted-broker.testkit.ts';
import { TextGuard } from '../text-guard.ts';
import { ApiCall } from './api-call.ts';
import { BrokerLink } from './broker-link.ts';

const longMs = 20_000;

function linkTo(
  broker: { host: string; port: number },
  { sessionLifetimeMs = 0, openTimeoutMs = 5_000 } = {},
): BrokerLink {
  return new BrokerLink({
    address: { host: broker.host, port: broker.port },
    opener: plainOpener({ sessionLifetimeMs }),
    runtime: platformRuntime,
    clientId: 'test',
    clock: platformRuntime,
    openTimeoutMs,
    handshakeTimeoutMs: openTimeoutMs,
    usesSasl: false,
    reauthenticationThresholdMs: 10_000,
  });
}

const context = { texts: new TextGuard(), onHints: () => {} };

function produce(
  link: BrokerLink,
  text: string,
  timeoutMs = longMs,
  acks: ProduceRequest['acks'] = 'all',
): Promise<PartitionResult[]> {
  const request: ProduceRequest = {
    acks,
    timeoutMs,
    partitions: [{ topic: 'payments', partition: 0, batch: Buffer.from(text) }],
  };
  return new Promise((resolve, reject) =>
    link.submit(new ApiCall(produceRequest(request, context), resolve, reject), timeoutMs),
  );
}

async function rejection(promise: Promise<unknown>): Promise<TransportError> {
  const error = await promise.then(
    () => undefined,
    (reason: unknown) => reason,
  );
  expect(error).toBeInstanceOf(TransportError);
  return error as TransportError;
}

const respondToAll = (broker: ScriptedBroker) => {
  let offset = 0n;
  broker.onRequest = ({ reply }) => reply(produceReply('payments', { baseOffset: offset++ }));
};

describe('BrokerLink, the connection to one broker', () => {
  test('T3: requests made before, while and after the connection opens arrive in the order of the calls', async () => {
    await using broker = await startScriptedBroker();
    respondToAll(broker);
    const link = linkTo(broker);
    const first = [0, 1, 2].map((n) => produce(link, `batch ${n}`));
    await link.connect();
    const rest = [3, 4, 5].map((n) => produce(link, `batch ${n}`));
    const results = (await Promise.all([...first, ...rest])).flat();
    expect(results.map(({ baseOffset }) => baseOffset)).toEqual([0n, 1n, 2n, 3n, 4n, 5n]);
    expect(broker.seen.map(({ body }) => /batch \d/.exec(body.toString('latin1'))?.[0])).toEqual(
      [0, 1, 2, 3, 4, 5].map((n) => `batch ${n}`),
    );
    link.close();
  });

  test("T4: one request’s timeout fails all requests in flight with sent: 'maybe', and the next request opens a new connection", async () => {
    await using broker = await startScriptedBroker();
    const link = linkTo(broker);
    const timedOut = rejection(produce(link, 'a', 100));
    const bystander = rejection(produce(link, 'b'));
    expect(await timedOut).toMatchObject({ code: 'REQUEST_TIMEOUT', sent: 'maybe' });
    expect(await bystander).toMatchObject({ code: 'REQUEST_TIMEOUT', sent: 'maybe' });
    const late = await broker.request(0);
    const next = produce(link, 'c');
    const third = await broker.request(2);
    expect(third.connection).not.toBe(late.connection);
    late.reply(produceReply('payments', { baseOffset: 13n }));
    third.reply(produceReply('payments', { baseOffset: 42n }));
    expect((await next)[0]?.baseOffset).toBe(42n);
    link.close();
  });

  test('T4: a response received while the event loop is blocked is read before its request times out', async () => {
    await using broker = await startScriptedBroker();
    const link = linkTo(broker);
    await link.connect();
    broker.onRequest = ({ reply }) => {
      reply(produceReply('payments', { baseOffset: 3n }));
      const blockedUntilMs = performance.now() + 1_100;
      while (performance.now() < blockedUntilMs);
    };
    expect((await produce(link, 'a', 1_000))[0]?.baseOffset).toBe(3n);
    expect(broker.connections).toBe(1);
    link.close();
  });

  test("T2: a request whose connection is refused fails with sent: 'no'", async () => {
    const broker = await startScriptedBroker();
    await broker[Symbol.asyncDispose]();
    const link = linkTo(broker);
    expect(await rejection(produce(link, 'a'))).toMatchObject({ sent: 'no' });
    link.close();
  });

  test.each([
    ['an HTTP response', Buffer.from('HTTP/1.1 400 Bad Request\r\n'), 'web server'],
    ['a negative frame length', int32(-5), 'frame declares -5 bytes'],
    [
      'a response with an unknown correlation ID',
      Buffer.concat([int32(8), int32(777), int32(0)]),
      'correlation ID 777',
    ],
    ['a truncated response', Buffer.concat([int32(6), int32(1), int8(0, 2)]), 'array declares'],
  ])(
    'when the broker sends %s, the request fails with MALFORMED_REPLY, and the next request opens a new connection',
    async (_, bytes, words) => {
      await using broker = await startScriptedBroker();
      const link = linkTo(broker);
      broker.onRequest = ({ socket }) => socket.write(bytes);
      const error = await rejection(produce(link, 'a'));
      expect(error).toMatchObject({ code: 'MALFORMED_REPLY', sent: 'maybe' });
      expect(error.message).toContain(words);
      respondToAll(broker);
      expect((await produce(link, 'b'))[0]?.errorCode).toBe(0);
      expect(broker.connections).toBe(2);
      link.close();
    },
  );

  test('when the broker accepts the connection but never responds, a request fails with CONNECTION_FAILED after the connection timeout', async () => {
    await using broker = await startScriptedBroker();
    const silent = { open: plainOpener().open };
    const link = new BrokerLink({
      address: broker,
      opener: { open: async (address, signal) => ({ ...(await silent.open(address, signal)), onData: () => {} }) },
      runtime: platformRuntime,
      clientId: 'test',
      clock: platformRuntime,
      openTimeoutMs: 100,
      handshakeTimeoutMs: 100,
      usesSasl: false,
      reauthenticationThresholdMs: 0,
    });
    const error = await rejection(produce(link, 'a'));
    expect(error).toMatchObject({ sent: 'no', code: 'CONNECTION_FAILED' });
    expect(error.message).toContain('timed out after 100 ms');
    link.close();
  });

  test('after a response with a throttle time, no request is sent until that time has passed', async () => {
    await using broker = await startScriptedBroker();
    const link = linkTo(broker);
    const first = produce(link, 'a');
    (await broker.request(0)).reply(produceReply('payments', { throttleTimeMs: 300 }));
    await first;
    const atMs = performance.now();
    const second = produce(link, 'b');
    (await broker.request(1)).reply(produceReply('payments'));
    await second;
    expect(performance.now() - atMs).toBeGreaterThan(250);
    link.close();
  });

  test("when the broker’s throttle time outlasts a request’s timeout, the request fails with sent: 'no', and the next request opens a new connection", async () => {
    await using broker = await startScriptedBroker();
    const link = linkTo(broker);
    const first = produce(link, 'a');
    (await broker.request(0)).reply(produceReply('payments', { throttleTimeMs: 2 ** 31 - 1 }));
    await first;
    expect(await rejection(produce(link, 'b', 50))).toMatchObject({ sent: 'no', code: 'REQUEST_TIMEOUT' });
    const third = produce(link, 'c');
    (await broker.request(1)).reply(produceReply('payments'));
    await third;
    expect(broker.connections).toBe(2);
    link.close();
  });

  test("a produce request with acks: 'none' resolves without a response, and the next request still gets the right response", async () => {
    await using broker = await startScriptedBroker();
    const link = linkTo(broker);
    const none = produce(link, 'no-response', longMs, 'none');
    const all = produce(link, 'acknowledged');
    expect((await none)[0]).toMatchObject({ errorCode: 0, baseOffset: -1n });
    (await broker.request(1)).reply(produceReply('payments', { baseOffset: 7n }));
    expect((await all)[0]?.baseOffset).toBe(7n);
    link.close();
  });

  test("when a broker responds to requests with acks: 'none', as Azure Event Hubs does, those responses are ignored", async () => {
    await using broker = await startScriptedBroker();
    respondToAll(broker);
    const link = linkTo(broker);
    await produce(link, 'alone', longMs, 'none');
    await broker.request(0);
    const mixed = (['none', 'all', 'none', 'none', 'all'] as const).map((acks) => produce(link, 'a', longMs, acks));
    expect((await Promise.all(mixed)).flat().map(({ baseOffset }) => baseOffset)).toEqual([-1n, 2n, -1n, -1n, 5n]);
    expect(broker.connections).toBe(1);
    link.close();
  });

  test.each([
    ["responds twice to an earlier request with acks: 'none'", [0, 0]],
    ["skips that request and responds to a later one with acks: 'none'", [2]],
  ])('a pending request fails with MALFORMED_REPLY when the broker %s', async (_, order) => {
    await using broker = await startScriptedBroker();
    const link = linkTo(broker);
    const [, all] = (['none', 'all', 'none'] as const).map((acks) => produce(link, 'a', longMs, acks));
    await broker.request(2);
    for (const index of order) broker.seen[index]!.reply(produceReply('payments'));
    expect(await rejection(all!)).toMatchObject({ code: 'MALFORMED_REPLY' });
    link.close();
  });

  test('T3: when a SASL session is renewed on a new connection, no request is sent there until all responses on the old connection have arrived', async () => {
    await using broker = await startScriptedBroker();
    const link = linkTo(broker, { sessionLifetimeMs: 250 });
    let offset = 0n;
    const outstanding = new Map<number, number>();
    broker.onRequest = ({ connection, reply }) => {
      outstanding.set(connection, (outstanding.get(connection) ?? 0) + 1);
      const others = [...outstanding].filter(([other, count]) => other !== connection && count > 0);
      expect(others).toEqual([]);
      const baseOffset = offset++;
      setTimeout(() => {
        outstanding.set(connection, outstanding.get(connection)! - 1);
        reply(produceReply('payments', { baseOffset }));
      }, 3);
    };
    let expected = 0n;
    while (broker.connections < 4) {
      const results = await Promise.all([produce(link, 'x'), produce(link, 'y'), produce(link, 'z')]);
      for (const [result] of results) expect(result?.baseOffset).toBe(expected++);
    }
    link.close();
  });

  test('an idle connection is closed at the end of its SASL session instead of being renewed', async () => {
    await using broker = await startScriptedBroker();
    const link = linkTo(broker, { sessionLifetimeMs: 100 });
    await link.connect();
    expect(link.isConnected).toBe(true);
    for (let tries = 0; link.isConnected && tries < 100; tries++)
      await new Promise((resolve) => setTimeout(resolve, 10));
    expect(link.isConnected).toBe(false);
    expect(broker.connections).toBe(1);
    link.close();
  });

  test("close() fails requests in flight with sent: 'maybe', and later requests with sent: 'no'", async () => {
    await using broker = await startScriptedBroker();
    const link = linkTo(broker);
    const under = rejection(produce(link, 'a'));
    await broker.request(0);
    link.close();
    expect(await under).toMatchObject({ sent: 'maybe', code: 'TRANSPORT_CLOSED' });
    expect(await rejection(produce(link, 'b'))).toMatchObject({ sent: 'no', code: 'TRANSPORT_CLOSED' });
    await expect(link.connect()).rejects.toMatchObject({ code: 'TRANSPORT_CLOSED' });
  });

  test("close() during connect() makes connect() reject, and fails the waiting requests with sent: 'no'", async () => {
    await using broker = await startScriptedBroker();
    const link = linkTo(broker);
    const waiting = rejection(produce(link, 'a'));
    const connecting = rejection(link.connect());
    link.close();
    expect(await waiting).toMatchObject({ sent: 'no' });
    expect(await connecting).toMatchObject({ sent: 'no' });
    expect(link.isConnected).toBe(false);
  });
});
