import { connect, type Socket } from 'node:net';
import { connect as connectTls, type TlsOptions } from 'node:tls';
import { type ProduceRequest, platformRuntime, type Runtime, TransportError } from '@sendonce/producer-core/transport';
import { startTcpProxy } from '@sendonce/test-services/tcp-proxy';
import type { KafkaConfig } from 'kafkajs';
import { describe, expect, test } from 'vitest';
import { dial, type SocketFactory } from '../dial.ts';
import { produceRequest } from '../protocol/produce.ts';
import { startScriptedBroker } from '../testkit/scripted-broker.testkit.ts';
import { TextGuard } from '../text-guard.ts';
import { ApiCall } from './api-call.ts';
import { BrokerLink } from './broker-link.ts';

// A stalled network path buffers what was written to it. When it recovers, no bytes of a dropped connection may reach the broker.

const speed = 20;
const startedMs = performance.now();
/** Time runs twenty times as fast. */
const fastRuntime: Runtime = {
  ...platformRuntime,
  monotonicMs: () => startedMs + (performance.now() - startedMs) * speed,
  schedule: (delayMs, callback) => platformRuntime.schedule(delayMs / speed, callback),
};

/** A batch is larger than the receiver's socket buffer, so part of it stays with the sender during a stall. */
const batchBytes = 1024 * 1024;

/** A key known to both sides: TLS without a certificate. */
const sharedKey = Buffer.alloc(16, 7);
const tlsServer: TlsOptions = { pskCallback: () => sharedKey, ciphers: 'PSK', maxVersion: 'TLSv1.2' };
const tlsClient: KafkaConfig['ssl'] = {
  pskCallback: () => ({ psk: sharedKey, identity: 'test' }),
  ciphers: 'PSK',
  checkServerIdentity: () => undefined,
};

interface Path extends AsyncDisposable {
  readonly port: number;
  /** The client's side of the first connection. */
  readonly first: Socket;
  /** Stops reading from the first connection. */
  stall(): void;
  /** Resumes reading from the first connection, until it closes. */
  heal(): Promise<void>;
}

/** Starts a TCP proxy to the broker, which passes plain text and TLS alike. */
async function startPath(to: { port: number }): Promise<Path> {
  const { port, links, close } = await startTcpProxy(to.port, {
    onLink(link) {
      // Only `stall` pauses the client, and the broker closes last, so that it has read all that left the client when `heal` resolves.
      link.onRequest = (chunk) => link.server.write(chunk);
      link.onClientClose = () => link.server.end();
      link.onServerClose = () => {};
    },
  });
  return {
    port,
    get first() {
      return links[0]!.client;
    },
    stall: () => void links[0]!.client.pause(),
    heal: () =>
      new Promise((resolve) => {
        const broker = links[0]!.server;
        if (broker.destroyed) resolve();
        else broker.once('close', () => resolve());
        links[0]!.client.resume();
      }),
    [Symbol.asyncDispose]: close,
  };
}

interface Fixture {
  readonly link: BrokerLink;
  readonly path: Path;
}

const waysToGiveUp: readonly [string, number, (fixture: Fixture) => void][] = [
  ['the request timed out', 2_000, () => {}],
  ['the broker responded only on another connection', 60_000, () => {}],
  ['close() was called', 60_000, ({ link }) => link.close()],
  ['the response was malformed', 60_000, ({ path }) => void path.first.write('HTTP/1.1 400 Bad Request\r\n\r\n')],
  ['the broker closed its side', 60_000, ({ path }) => void path.first.end()],
];

function linkTo(port: number, ssl: KafkaConfig['ssl'], socketFactory: SocketFactory | undefined): BrokerLink {
  return new BrokerLink({
    address: { host: '127.0.0.1', port },
    opener: {
      open: async (address, signal) => ({
        ...(await dial(address, { ssl, socketFactory, connectionTimeoutMs: 5_000, clock: platformRuntime }, signal)),
        sessionLifetimeMs: 0,
      }),
    },
    runtime: fastRuntime,
    clientId: 'test',
    clock: fastRuntime,
    openTimeoutMs: 5_000 * speed,
    handshakeTimeoutMs: 5_000 * speed,
    usesSasl: false,
    reauthenticationThresholdMs: 10_000,
  });
}

const context = { texts: new TextGuard(), onHints: () => {} };

function produce(link: BrokerLink, timeoutMs: number, acks: ProduceRequest['acks'] = 'all'): Promise<unknown> {
  const partitions = [{ topic: 'payments', partition: 0, batch: Buffer.alloc(batchBytes, 'x') }];
  const request: ProduceRequest = { acks, timeoutMs, partitions };
  return new Promise((resolve, reject) =>
    link.submit(new ApiCall(produceRequest(request, context), resolve, reject), timeoutMs),
  );
}

const directTls: SocketFactory = ({ host, port, ssl, onConnect }) => connectTls({ host, port, ...ssl }, onConnect);
const layeredTls: SocketFactory = ({ host, port, ssl, onConnect }) =>
  connectTls({ socket: connect(port, host), ...ssl }, onConnect);

describe.each<[string, TlsOptions | undefined, KafkaConfig['ssl'], SocketFactory | undefined]>([
  ['TCP', undefined, false, undefined],
  ['TLS', tlsServer, tlsClient, undefined],
  ['a socketFactory’s TLS socket', tlsServer, tlsClient, directTls],
  ['TLS that a socketFactory layers on its own TCP socket', tlsServer, tlsClient, layeredTls],
])('T4: a stalled connection over %s', (_, tls, ssl, socketFactory) => {
  test("a request with acks: 'none' that is stuck in the socket’s buffer still reaches the broker after close()", async () => {
    await using broker = await startScriptedBroker({ tls });
    await using path = await startPath(broker);
    const link = linkTo(path.port, ssl, socketFactory);
    await link.connect();
    path.stall();
    await produce(link, 60_000, 'none');
    link.close();
    await path.heal();
    expect(broker.seen).toHaveLength(1);
  });

  test.each(waysToGiveUp)(
    'after the transport drops the connection, a buffered request never reaches the broker (reason for dropping: %s)',
    async (_name, timeoutMs, giveUp) => {
      await using broker = await startScriptedBroker({ tls });
      await using path = await startPath(broker);
      const link = linkTo(path.port, ssl, socketFactory);
      await link.connect();
      path.stall();
      const outcome = produce(link, timeoutMs).catch((error: unknown) => error);
      await new Promise(setImmediate); // By now the kernel has buffered as much as it can.
      giveUp({ link, path });
      expect(await outcome).toBeInstanceOf(TransportError);
      expect(await outcome).toMatchObject({ sent: 'maybe' });
      await path.heal();
      expect(broker.seen).toHaveLength(0);
      link.close();
    },
  );
});
