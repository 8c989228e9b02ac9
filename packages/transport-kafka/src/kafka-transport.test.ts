import { type AddressInfo, connect, createServer, type LookupFunction } from 'node:net';
import { produce } from '@sendonce/kafka-protocol';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { type ProduceRequest, platformRuntime, TransportError } from '@sendonce/producer-core/transport';
import { describe, expect, onTestFinished, test } from 'vitest';
import { createKafkaTransport } from './kafka-transport.ts';
import {
  int8,
  int16,
  int32,
  int64,
  metadataReply,
  plainOpener,
  produceReply,
  type ScriptedBroker,
  startScriptedBroker,
} from './testkit/scripted-broker.testkit.ts';

const request: ProduceRequest = {
  acks: 'all',
  timeoutMs: 5_000,
  partitions: [{ topic: 'payments', partition: 0, batch: Buffer.from('x') }],
};

function transportTo(brokers: string[], requestTimeoutMs = 5_000) {
  return createKafkaTransport({
    brokers,
    clientId: 'test',
    connectionOpener: plainOpener(),
    connectionTimeoutMs: 300,
    requestTimeoutMs,
  });
}

const addressOf = ({ host, port }: ScriptedBroker) => `${host}:${port}`;

/** Two distinct addresses that refuse connections: this test listened on them and then closed them. */
async function deadAddresses(): Promise<[string, string]> {
  await using first = await startScriptedBroker();
  await using second = await startScriptedBroker();
  return [addressOf(first), addressOf(second)];
}

describe('createKafkaTransport', () => {
  test('a connected transport can fetch metadata even after the function given as `brokers` starts to reject', async () => {
    await using broker = await startScriptedBroker();
    broker.onRequest = ({ reply }) => reply(metadataReply(broker));
    let discover = async () => [addressOf(broker)];
    const transport = createKafkaTransport({ brokers: () => discover() });
    onTestFinished(() => transport.close());
    await transport.connect();
    discover = () => Promise.reject(new Error('discovery is down'));
    expect((await transport.metadata([])).brokers).toHaveLength(1);
  });

  test.each([
    ['returns no address', async () => [], 'returned no address'],
    ['fails', () => Promise.reject(new Error('discovery is down')), 'failed'],
  ])(
    'when the function given as `brokers` %s, connect() fails with a retriable error, and the next connect() calls the function again',
    async (_, atFirst, why) => {
      await using broker = await startScriptedBroker();
      broker.onRequest = ({ reply }) => reply(metadataReply(broker));
      let discover: () => Promise<string[]> = atFirst;
      const transport = createKafkaTransport({ brokers: () => discover() });
      onTestFinished(() => transport.close());
      await expect(transport.connect()).rejects.toMatchObject({
        code: 'NO_BROKER_REACHABLE',
        retriable: true,
        message: expect.stringContaining(why),
      });
      discover = async () => [addressOf(broker)];
      await transport.connect();
    },
  );

  test('connect succeeds when only the last bootstrap broker is reachable', async () => {
    await using broker = await startScriptedBroker();
    broker.onRequest = ({ reply }) => reply(metadataReply(broker));
    const transport = transportTo([...(await deadAddresses()), addressOf(broker)]);
    await transport.connect();
    await transport.close();
  });

  test('connect() skips a broker that disconnects after ApiVersions, and if there is no other broker, the error says that SASL may be required', async () => {
    await using closing = await startScriptedBroker();
    await using serving = await startScriptedBroker();
    closing.onRequest = ({ socket }) => socket.destroy();
    serving.onRequest = ({ reply }) => reply(metadataReply(serving));
    const both = transportTo([addressOf(closing), addressOf(serving)]);
    await both.connect();
    await both.close();
    const one = createKafkaTransport({ brokers: [addressOf(closing)] });
    await expect(one.connect()).rejects.toThrow('may require SASL');
    await one.close();
  });

  test('when no broker is reachable, the error lists each address and its failure', async () => {
    const [first, second] = await deadAddresses();
    const transport = transportTo([first, second]);
    const error: Error = await transport.connect().then(
      () => expect.unreachable(),
      (reason) => reason,
    );
    expect(error).toMatchObject({ code: 'NO_BROKER_REACHABLE', sent: 'no' });
    expect(error.message).toMatch(new RegExp(`${first} .*ECONNREFUSED.*${second} .*ECONNREFUSED`, 's'));
    await transport.close();
  });

  test('T3: produce requests have a connection of their own, which a slow metadata reply does not hold up', async () => {
    await using broker = await startScriptedBroker();
    const transport = transportTo([addressOf(broker)]);
    broker.onRequest = ({ apiKey, reply }) => {
      if (apiKey === produce.key) reply(produceReply('payments'));
      else if (broker.seen.length === 1) reply(metadataReply(broker));
    };
    await transport.metadata([]);
    const slow = transport.metadata([]).then(
      () => 'responded',
      () => 'failed',
    );
    expect((await transport.produce(1, request))[0]?.errorCode).toBe(0);
    expect(new Set(broker.seen.map(({ connection }) => connection)).size).toBe(2);
    await transport.close();
    expect(await slow).toBe('failed');
  });

  test('when metadata gives a broker a new address, the transport sends the next produce request there', async () => {
    await using before = await startScriptedBroker();
    await using after = await startScriptedBroker();
    const transport = transportTo([addressOf(before)]);
    let home: ScriptedBroker = before;
    for (const broker of [before, after]) {
      broker.onRequest = ({ apiKey, reply }) =>
        reply(apiKey === produce.key ? produceReply('payments') : metadataReply(home));
    }
    await transport.metadata([]);
    await transport.produce(1, request);
    home = after;
    await transport.metadata([]);
    await transport.produce(1, request);
    expect(after.seen.filter(({ apiKey }) => apiKey === produce.key)).toHaveLength(1);
    await transport.close();
  });

  test('after a Metadata request times out, the next one goes to another address', async () => {
    await using silent = await startScriptedBroker();
    await using responding = await startScriptedBroker();
    responding.onRequest = ({ reply }) => reply(metadataReply(responding));
    const transport = transportTo([addressOf(silent), addressOf(responding)], 100);
    await expect(transport.metadata([])).rejects.toMatchObject({ code: 'REQUEST_TIMEOUT', sent: 'maybe' });
    expect((await transport.metadata([])).brokers).toEqual([
      { brokerId: 1, host: responding.host, port: responding.port },
    ]);
    await transport.close();
  });

  test('when a bootstrap broker rejects the credentials, the transport fails the request at once, and tries another broker first for the next request', async () => {
    await using honest = await startScriptedBroker();
    honest.onRequest = ({ reply }) => reply(metadataReply(honest));
    const refused = new TransportError('No.', { sent: 'no', code: 'AUTHENTICATION_FAILED', retriable: false });
    const opener = plainOpener();
    const [rejecting] = await deadAddresses();
    const transport = createKafkaTransport({
      brokers: [rejecting, addressOf(honest)],
      connectionOpener: {
        open: (address, signal) =>
          address.port === honest.port ? opener.open(address, signal) : Promise.reject(refused),
      },
    });
    await expect(transport.metadata([])).rejects.toMatchObject({ code: 'AUTHENTICATION_FAILED' });
    expect((await transport.metadata([])).brokers).toHaveLength(1);
    await transport.close();
  });

  test('close() makes a pending connect() reject at once with TRANSPORT_CLOSED, and the transport tries no further bootstrap brokers', async () => {
    let tried = 0;
    const runtime = createSimulatedRuntime({ seed: 1 });
    const transport = createKafkaTransport({
      brokers: ['a.invalid', 'b.invalid', 'c.invalid'],
      connectionOpener: {
        open: () => {
          tried++;
          return new Promise<never>(() => {});
        },
      },
      runtime,
    });
    const refused = expect(transport.connect()).rejects.toMatchObject({ code: 'TRANSPORT_CLOSED' });
    await runtime.advance(300);
    expect(tried).toBe(2);
    await transport.close();
    await refused;
    await runtime.advance(60_000);
    expect(tried).toBe(2);
  });

  test('a request that is waiting for a connection fails with UNKNOWN_BROKER as soon as metadata no longer lists its broker', async () => {
    await using broker = await startScriptedBroker();
    const opener = plainOpener();
    const transport = createKafkaTransport({
      brokers: [addressOf(broker)],
      connectionOpener: {
        open: (address, signal) => (address.port === 1 ? new Promise(() => {}) : opener.open(address, signal)),
      },
    });
    const second = { host: '127.0.0.1', port: 1 };
    broker.onRequest = ({ reply }) => reply(metadataReply(broker, second));
    await transport.metadata([]);
    const lost = expect(transport.produce(2, request)).rejects.toMatchObject({ sent: 'no', code: 'UNKNOWN_BROKER' });
    broker.onRequest = ({ reply }) => reply(metadataReply(broker));
    await transport.metadata([]);
    await lost;
    await transport.close();
  });

  test('when metadata lists many unreachable brokers, the transport tries only one of them before it falls back to the bootstrap list', async () => {
    await using silent = await startScriptedBroker();
    await using rogue = await startScriptedBroker();
    await using honest = await startScriptedBroker();
    const invented = Array.from({ length: 40 }, (_, i) => ({ host: `127.0.1.${i + 1}`, port: silent.port }));
    rogue.onRequest = ({ reply }) => reply(metadataReply(...invented));
    honest.onRequest = ({ reply }) => reply(metadataReply(honest));
    const tried: string[] = [];
    const opener = plainOpener();
    const transport = createKafkaTransport({
      brokers: [addressOf(rogue), addressOf(honest)],
      connectionOpener: {
        open: (address, signal) => {
          tried.push(`${address.host}:${address.port}`);
          if (address.host === honest.host) return opener.open(address, signal);
          return Promise.reject(new TransportError('Connection refused.', { sent: 'no' }));
        },
      },
    });
    expect((await transport.metadata([])).brokers).toHaveLength(40);
    rogue.onRequest = ({ socket }) => socket.destroy();
    await expect(transport.metadata([])).rejects.toThrow();
    tried.length = 0;
    expect((await transport.metadata([])).brokers).toHaveLength(1);
    expect(tried).toEqual(['127.0.1.1', addressOf(honest)].map((text) => expect.stringContaining(text)));
    await transport.close();
  });

  test('when all 120 brokers of a cluster are unreachable, the transport gives up after trying fewer than 50, with a short NO_BROKER_REACHABLE error', async () => {
    await using rogue = await startScriptedBroker();
    const invented = Array.from({ length: 120 }, (_, i) => ({ host: '127.0.0.1', port: i + 1 }));
    rogue.onRequest = ({ reply }) => reply(metadataReply(...invented));
    const tried = new Set<number>();
    const opener = plainOpener();
    const transport = createKafkaTransport({
      brokers: [addressOf(rogue)],
      connectionOpener: {
        open: (address, signal) => {
          if (address.port === rogue.port) return opener.open(address, signal);
          tried.add(address.port);
          return Promise.reject(new TransportError('Nobody there.', { sent: 'no' }));
        },
      },
    });
    await transport.metadata([]);
    await rogue[Symbol.asyncDispose]();
    await expect(transport.metadata([])).rejects.toThrow();
    const error: Error = await transport.metadata([]).catch((reason) => reason);
    expect(error).toMatchObject({ code: 'NO_BROKER_REACHABLE' });
    expect(error.message.length).toBeLessThan(2_000);
    expect(tried.size).toBeLessThan(50);
    await transport.close();
  });

  test("requests to a broker whose host name does not resolve fail with sent: 'no', while other brokers keep working", async () => {
    await using broker = await startScriptedBroker();
    const lookup: LookupFunction = (host, _, done) =>
      process.nextTick(done, Object.assign(new Error(`getaddrinfo ENOTFOUND ${host}`), { code: 'ENOTFOUND' }));
    const transport = createKafkaTransport({
      brokers: [addressOf(broker)],
      socketFactory: ({ host, port, onConnect }) => connect({ host, port, lookup }, onConnect),
    });
    const nowhere = { host: 'no-such-broker.invalid', port: 9092 };
    broker.onRequest = ({ apiKey, reply }) =>
      reply(apiKey === produce.key ? produceReply('payments') : metadataReply(broker, nowhere));
    await transport.metadata([]);
    // The handler is attached at once, because this request may reject while the next one is still in flight.
    const notSent = expect(transport.produce(2, request)).rejects.toMatchObject({ sent: 'no' });
    expect((await transport.produce(1, request))[0]?.errorCode).toBe(0);
    await notSent;
    expect((await transport.metadata([])).brokers).toHaveLength(2);
    await transport.close();
  });

  test("a request to a broker ID whose address the transport does not know fails with UNKNOWN_BROKER and sent: 'no'", async () => {
    const transport = transportTo(await deadAddresses());
    await expect(transport.produce(7, request)).rejects.toMatchObject({ code: 'UNKNOWN_BROKER', sent: 'no' });
    await transport.close();
  });
});

describe('bootstrap brokers that accept connections but never respond', () => {
  const headStartMs = 250;
  const speed = 20;

  /** Bootstraps from `silent` unresponsive addresses and then the broker, on a fast clock. `seen.headStarts` counts the connection attempts. */
  async function transportPast(silent: number, broker: ScriptedBroker) {
    const servers = Array.from({ length: silent }, () =>
      createServer((socket) => socket.on('error', () => {}).resume()),
    );
    for (const each of servers) await new Promise<void>((resolve) => each.listen(0, '127.0.0.1', resolve));
    const addresses = servers.map((each) => `127.0.0.1:${(each.address() as AddressInfo).port}`);
    const seen = { headStarts: 0 };
    const transport = createKafkaTransport({
      brokers: [...addresses, addressOf(broker)],
      connectionOpener: plainOpener(),
      connectionTimeoutMs: 10 * 60_000,
      requestTimeoutMs: 10 * 60_000,
      runtime: {
        ...platformRuntime,
        schedule: (delayMs, callback) => {
          if (delayMs === headStartMs) seen.headStarts++;
          return platformRuntime.schedule(delayMs / speed, callback);
        },
      },
    });
    onTestFinished(async () => {
      await transport.close();
      for (const each of servers) each.close();
    });
    return { transport, seen };
  }

  test('connect() tries the next bootstrap broker in parallel instead of waiting for the connection timeout', async () => {
    await using broker = await startScriptedBroker();
    broker.onRequest = ({ reply }) => reply(metadataReply(broker));
    const { transport, seen } = await transportPast(8, broker);
    await transport.connect();
    expect(seen.headStarts).toBe(9);
  });

  test('after a retriable error from the only working broker, the transport tries just one unresponsive broker before returning to the working one', async () => {
    await using broker = await startScriptedBroker();
    const { transport, seen } = await transportPast(8, broker);
    const coordinatorLoadInProgress = 14;
    const identity = (errorCode: number) =>
      Buffer.concat([int8(0), int32(0), int16(errorCode), int64(errorCode === 0 ? 7n : -1n), int16(0), int8(0)]);
    for (let requested = 0; requested < 4; requested++) {
      const response = transport.initProducerId().catch((error: unknown) => error);
      (await broker.request(requested)).reply(identity(requested < 3 ? coordinatorLoadInProgress : 0));
      expect(await response).toMatchObject(
        requested < 3 ? { errorCode: coordinatorLoadInProgress } : { producerId: 7n },
      );
    }
    // The first request tries all nine addresses. Each retry tries one silent address and then the broker.
    expect(seen.headStarts).toBe(9 + 3 * 2);
  });
});
