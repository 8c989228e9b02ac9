import {
  type PartitionResult,
  type ProduceRequest,
  platformRuntime,
  type Runtime,
  TransportError,
} from '@sendonce/producer-core/transport';
import { expect, test } from 'vitest';
import { produceRequest } from '../protocol/produce.ts';
import { plainOpener, produceReply, startScriptedBroker } from '../testkit/scripted-broker.testkit.ts';
import { TextGuard } from '../text-guard.ts';
import { ApiCall } from './api-call.ts';
import { BrokerLink } from './broker-link.ts';
import type { ConnectionOpener } from './connection-opener.ts';

const speed = 30;
const startedMs = performance.now();

/** Returns a runtime whose clock runs `times` times as fast as real time. */
const runtimeAt = (times: number): Runtime => ({
  ...platformRuntime,
  monotonicMs: () => startedMs + (performance.now() - startedMs) * times,
  schedule: (delayMs, callback) => platformRuntime.schedule(delayMs / times, callback),
});
const fastRuntime = runtimeAt(speed);
const requestTimeoutMs = 30_000;
const context = { texts: new TextGuard(), onHints: () => {} };

function linkTo(broker: { host: string; port: number }, opener: ConnectionOpener, runtime = fastRuntime): BrokerLink {
  return new BrokerLink({
    address: broker,
    opener,
    runtime,
    clientId: 'test',
    clock: runtime,
    openTimeoutMs: 5_000,
    handshakeTimeoutMs: 5_000,
    usesSasl: false,
    reauthenticationThresholdMs: 10_000,
  });
}

function produce(link: BrokerLink, text: string, mayBeThrottled = false): Promise<PartitionResult[]> {
  const partitions = [{ topic: 'payments', partition: 0, batch: Buffer.from(text) }];
  const request: ProduceRequest = { acks: 'all', timeoutMs: requestTimeoutMs, partitions, mayBeThrottled };
  return new Promise((resolve, reject) =>
    link.submit(new ApiCall(produceRequest(request, context), resolve, reject), requestTimeoutMs),
  );
}

const outcome = (promise: Promise<unknown>): Promise<unknown> => promise.catch((error: unknown) => error);

/** Opens the first connection normally, and all later ones with `later`. */
function openerWith(later: ConnectionOpener['open']): ConnectionOpener & { readonly opened: number } {
  const { open } = plainOpener();
  let opened = 0;
  return {
    open: (address, signal) => (opened++ === 0 ? open(address, signal) : later(address, signal)),
    get opened() {
      return opened;
    },
  };
}

test('T4: the transport drops an unresponsive connection long before the request timeout if the broker responds on a second connection', async () => {
  await using broker = await startScriptedBroker();
  const link = linkTo(broker, plainOpener());
  const lost = await outcome(produce(link, 'a'));
  expect(lost).toBeInstanceOf(TransportError);
  expect(lost).toMatchObject({ code: 'REQUEST_TIMEOUT', sent: 'maybe' });
  expect((lost as Error).message).toContain('but responded on another connection');
  broker.onRequest = ({ reply }) => reply(produceReply('payments', { baseOffset: 5n }));
  expect((await produce(link, 'b'))[0]?.baseOffset).toBe(5n);
  expect(broker.seen.at(-1)?.connection).toBe(1);
  expect(broker.connections).toBe(2);
  link.close();
});

test('when a quota may be delaying a reachable broker’s response, the transport waits for the whole request timeout', async () => {
  await using broker = await startScriptedBroker();
  const link = linkTo(broker, plainOpener(), runtimeAt(10));
  expect(await outcome(produce(link, 'a', true))).toMatchObject({ code: 'REQUEST_TIMEOUT', sent: 'maybe' });
  expect(broker.connections).toBeGreaterThan(1);
  expect(broker.connections).toBeLessThan(6);
  link.close();
});

test('T4: a request that a quota may be delaying gets its whole timeout, even if an earlier request on the connection is unanswered too', async () => {
  await using broker = await startScriptedBroker();
  const link = linkTo(broker, plainOpener(), runtimeAt(10));
  const [, later] = await Promise.all([produce(link, 'a'), produce(link, 'b', true)].map(outcome));
  expect(later).toMatchObject({ code: 'REQUEST_TIMEOUT', message: expect.stringContaining('timed out') });
  link.close();
});

test('when a blocked event loop delays reading a response, the transport opens no second connection to check whether the broker is alive', async () => {
  await using broker = await startScriptedBroker();
  const opener = openerWith(plainOpener().open);
  // The clock runs slowly here, so that a busy machine does not make the broker seem silent.
  const slowSpeed = 4;
  const link = linkTo(broker, opener, runtimeAt(slowSpeed));
  await link.connect();
  broker.onRequest = ({ reply }) => {
    reply(produceReply('payments', { baseOffset: 3n }));
    const blockedUntilMs = performance.now() + 4_000 / slowSpeed;
    while (performance.now() < blockedUntilMs);
  };
  expect((await produce(link, 'a'))[0]?.baseOffset).toBe(3n);
  expect(opener.opened).toBe(1);
  link.close();
});

test('the transport keeps a connection whose overdue response arrives while a second connection is checking whether the broker is alive', async () => {
  await using broker = await startScriptedBroker();
  const opener = openerWith(async (address, signal) => {
    (await broker.request(0)).reply(produceReply('payments', { baseOffset: 3n }));
    await first;
    return plainOpener().open(address, signal);
  });
  const link = linkTo(broker, opener);
  const first = produce(link, 'a');
  expect((await first)[0]?.baseOffset).toBe(3n);
  broker.onRequest = ({ reply }) => reply(produceReply('payments', { baseOffset: 4n }));
  expect((await produce(link, 'b'))[0]?.baseOffset).toBe(4n);
  expect(opener.opened).toBe(2);
  expect(broker.seen.map(({ connection }) => connection)).toEqual([0, 0]);
  link.close();
});

test.each([false, true])(
  'when a response is overdue and a second connection to the broker fails too, the request fails with CONNECTION_LOST (mayBeThrottled: %s)',
  async (mayBeThrottled) => {
    await using broker = await startScriptedBroker();
    const never: ConnectionOpener['open'] = (_, signal) =>
      new Promise((_resolve, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
    const link = linkTo(broker, openerWith(never));
    const lost = await outcome(produce(link, 'a', mayBeThrottled));
    expect(lost).toMatchObject({ code: 'CONNECTION_LOST', sent: 'maybe' });
    expect((lost as Error).message).toContain('a new connection failed too');
    expect(link.isConnected).toBe(false);
    link.close();
  },
);

test('the transport keeps waiting for an overdue response when a second connection, opened to check whether the broker is alive, fails to authenticate', async () => {
  await using broker = await startScriptedBroker();
  const refused = new TransportError('refused', { sent: 'no', code: 'AUTHENTICATION_FAILED', retriable: false });
  const opener = openerWith(() => Promise.reject(refused));
  const link = linkTo(broker, opener);
  const first = produce(link, 'a');
  while (opener.opened < 2) await new Promise((resolve) => setTimeout(resolve, 5));
  (await broker.request(0)).reply(produceReply('payments', { baseOffset: 9n }));
  expect((await first)[0]?.baseOffset).toBe(9n);
  expect(link.isConnected).toBe(true);
  link.close();
});

test('during a throttle time that the broker announced, the transport opens no second connection to check whether the broker is alive', async () => {
  await using broker = await startScriptedBroker();
  const opener = openerWith(plainOpener().open);
  const link = linkTo(broker, opener);
  const [first, second] = [produce(link, 'a'), produce(link, 'b')];
  (await broker.request(0)).reply(produceReply('payments', { throttleTimeMs: 9_000 }));
  await first;
  await new Promise((resolve) => setTimeout(resolve, 8_000 / speed));
  (await broker.request(1)).reply(produceReply('payments', { baseOffset: 1n }));
  expect((await second)[0]?.baseOffset).toBe(1n);
  expect(opener.opened).toBe(1);
  link.close();
});

test('an internal error in a connection’s timer fails the pending requests with CONNECTION_LOST, and the next request reconnects', async () => {
  await using broker = await startScriptedBroker();
  const cause = new Error('a bug');
  let isBroken = false;
  const monotonicMs = (): number => {
    if (!isBroken) return fastRuntime.monotonicMs();
    isBroken = false;
    throw cause;
  };
  const link = linkTo(broker, plainOpener(), { ...fastRuntime, monotonicMs });
  broker.onRequest = () => {
    isBroken = true;
  };
  expect(await outcome(produce(link, 'a'))).toMatchObject({ code: 'CONNECTION_LOST', sent: 'maybe', cause });
  broker.onRequest = ({ reply }) => reply(produceReply('payments', { baseOffset: 5n }));
  expect(await produce(link, 'b')).toMatchObject([{ baseOffset: 5n }]);
  link.close();
});
