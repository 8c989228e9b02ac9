import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, connect, type Socket } from 'node:net';
import { type ConnectionOptions, connect as connectTls, createServer, type TLSSocket } from 'node:tls';
import { platformRuntime } from '@sendonce/foundation';
import { createMemoryCluster, type ListenOptions } from '@sendonce/transport-memory';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import type { ConnectionOpener } from './connection/connection-opener.ts';
import { dial, type SocketFactory } from './dial.ts';
import { createKafkaTransport } from './kafka-transport.ts';
import type { KafkaTransportOptions } from './options.ts';

const request =
  'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout - -days 2 -subj /CN=localhost -addext subjectAltName=IP:127.0.0.1,DNS:*.kafka.test';
/** A private key and its self-signed certificate. */
const createPem = (): string => execFileSync('openssl', request.split(' '), { encoding: 'utf8', stdio: 'pipe' });
const pem = createPem();
const tls = { key: pem, cert: pem };
const users = { payments: 'secret' };
const sasl = { mechanism: 'scram-sha-256', username: 'payments', password: 'secret' } as const;

/** Connects, and returns the number of brokers in the cluster's metadata. */
async function countBrokers(listen: ListenOptions, options: Partial<KafkaTransportOptions>): Promise<number> {
  await using address = await createMemoryCluster().listen(listen);
  const transport = createKafkaTransport({ brokers: address.brokers, ...options });
  try {
    await transport.connect();
    return (await transport.metadata([])).brokers.length;
  } finally {
    await transport.close();
  }
}

function watchWarnings() {
  const warnings = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => warnings.mockRestore());
  return warnings;
}

describe('badly formatted or missing TLS and SASL settings', () => {
  test('the transport and the in-memory broker accept PEM text on one line, with its line breaks escaped', async () => {
    const oneLine = pem.replaceAll('\n', '\\n');
    const both = { ca: oneLine, key: oneLine, cert: oneLine };
    expect(await countBrokers({ tls: { ...both, requestCert: true } }, { ssl: both })).toBe(1);
  });

  test.each<[string, ListenOptions, Partial<KafkaTransportOptions>]>([
    ['set `ssl`', { tls }, {}],
    ['set `ssl`', { tls, users }, { sasl }],
    ['may require SASL', { users }, {}],
    ['`ssl.ca` is not PEM', { tls }, { ssl: { ca: 'certs/ca.pem' } }],
    ['`ssl.key` is not PEM', { tls }, { ssl: { ca: pem, cert: pem, key: 'certs/key.pem' } }],
    ['`sasl.password` begins or ends with white space', { users }, { sasl: { ...sasl, password: 'secret\r' } }],
  ])(
    'when a TLS or SASL setting is wrong or missing, connecting fails with an error that includes the hint "%s"',
    async (cause, listen, options) => {
      await expect(countBrokers(listen, options)).rejects.toThrow(cause);
    },
  );
});

describe('the ssl option as a function', () => {
  test('the next connection uses the rotated client certificate that the function returns', async () => {
    await using address = await createMemoryCluster().listen({ tls: { ...tls, ca: pem, requestCert: true } });
    let current = createPem();
    const ssl = async () => ({ ca: pem.replaceAll('\n', '\\n'), cert: current, key: current });
    const transport = createKafkaTransport({ brokers: address.brokers, ssl });
    onTestFinished(() => transport.close());
    await expect(transport.connect()).rejects.toMatchObject({ code: 'NO_BROKER_REACHABLE' });
    current = pem;
    expect((await transport.metadata([])).brokers).toHaveLength(1);
  });

  test('SASL PLAIN, which requires TLS, is allowed when `ssl` is a function', async () => {
    const options = { ssl: () => ({ ca: pem }), sasl: { ...sasl, mechanism: 'plain' } } as const;
    expect(await countBrokers({ tls, users }, options)).toBe(1);
  });

  test.each<[string, () => unknown]>([
    ['the `ssl` function failed: no such file', () => Promise.reject(new Error('no such file'))],
    ['the `ssl` function failed: it must return true', () => undefined],
    ['the `ssl` function failed: it must return true', () => false],
    ['timed out after 200 ms', () => new Promise(() => {})],
  ])(
    'when the function provides no TLS settings, connect() does not fall back to plain text, but fails with a retriable error that says "%s"',
    async (cause, ssl) => {
      const options = { ssl, connectionTimeoutMs: 200 } as Partial<KafkaTransportOptions>;
      await expect(countBrokers({}, options)).rejects.toMatchObject({
        retriable: true,
        message: expect.stringContaining(cause),
      });
    },
  );

  test('the transport emits a warning when the function returns rejectUnauthorized: false', async () => {
    const warnings = watchWarnings();
    await countBrokers({ tls }, { ssl: () => ({ rejectUnauthorized: false }) });
    expect(warnings.mock.calls).toEqual([
      [expect.stringContaining('not verified'), expect.objectContaining({ code: 'SENDONCE_WEAK_GUARANTEES' })],
    ]);
  });
});

describe('a socketFactory with TLS settings of its own', () => {
  const factoryWith =
    (own: ConnectionOptions): SocketFactory =>
    ({ host, port, ssl, onConnect }) =>
      ssl ? connectTls({ host, port, ...ssl, ...own }, onConnect) : connect({ host, port }, onConnect);
  const wrongPin = new Error('The pin does not match');

  test('can supply the trusted CA, without causing a warning', async () => {
    const warnings = watchWarnings();
    expect(await countBrokers({ tls }, { ssl: true, socketFactory: factoryWith({ ca: pem }) })).toBe(1);
    expect(warnings).not.toHaveBeenCalled();
  });

  test.each<[string, SocketFactory]>([
    ['checkServerIdentity', factoryWith({ checkServerIdentity: () => wrongPin })],
    [
      'a secureConnect listener',
      (target) => {
        const socket = factoryWith({})(target);
        return socket.on('secureConnect', () => socket.destroy(wrongPin));
      },
    ],
  ])(
    'when the factory rejects the broker’s certificate in %s, connecting fails with the factory’s error',
    async (_, socketFactory) => {
      await expect(countBrokers({ tls, users }, { ssl: () => ({ ca: pem }), sasl, socketFactory })).rejects.toThrow(
        wrongPin.message,
      );
    },
  );

  test.each<[string, ConnectionOptions, ConnectionOptions, string]>([
    ['the broker’s host by default', {}, {}, 'broker.kafka.test'],
    ['the factory’s own servername, if it sets one', { servername: 'factory.kafka.test' }, {}, 'factory.kafka.test'],
    ['`ssl.servername`, if that option is set', {}, { servername: 'ssl.kafka.test' }, 'ssl.kafka.test'],
  ])('when the factory connects through a tunnel, the TLS server name (SNI) is %s', async (_, own, given, expected) => {
    const server = createServer(tls).listen(0, '127.0.0.1');
    onTestFinished(() => void server.close());
    await once(server, 'listening');
    const socketFactory: SocketFactory = ({ port, ssl, onConnect }) =>
      connectTls({ socket: connect(port, '127.0.0.1'), ...own, ...ssl }, onConnect);
    const accepted = new Promise<TLSSocket>((resolve) => server.once('secureConnection', resolve));
    const address = { host: 'broker.kafka.test', port: (server.address() as AddressInfo).port };
    const options = { ssl: { ca: pem, ...given }, socketFactory, connectionTimeoutMs: 10_000, clock: platformRuntime };
    const { socket } = await dial(address, options, new AbortController().signal);
    onTestFinished(() => void socket.destroy());
    expect((await accepted).on('error', () => {}).servername).toBe(expected);
  });

  test('causes a warning if it accepts an unverified certificate', async () => {
    const warnings = watchWarnings();
    await countBrokers({ tls }, { ssl: true, socketFactory: factoryWith({ rejectUnauthorized: false }) });
    expect(warnings.mock.calls).toEqual([
      [expect.stringContaining('socketFactory'), expect.objectContaining({ code: 'SENDONCE_WEAK_GUARANTEES' })],
    ]);
  });

  test('when the transport has `ssl: true`, the factory receives an `ssl` object that it can modify', async () => {
    const socketFactory: SocketFactory = ({ host, port, ssl, onConnect }) => {
      ssl.ca = pem;
      return connectTls({ host, port, ...ssl }, onConnect);
    };
    expect(await countBrokers({ tls }, { ssl: true, socketFactory })).toBe(1);
  });
});

describe('a custom connectionOpener that returns a socket without the underlying `tcpSocket`', () => {
  const openerOf = (open: (port: number, host: string) => Socket): ConnectionOpener => ({
    open: async ({ host, port }) => {
      const socket = open(port, host);
      await once(socket, 'connect');
      return { socket, onData: (listener) => socket.on('data', listener), sessionLifetimeMs: 0 };
    },
  });

  test('if the socket is plain TCP, the transport connects without a warning', async () => {
    const warnings = watchWarnings();
    expect(await countBrokers({}, { connectionOpener: openerOf(connect) })).toBe(1);
    expect(warnings).not.toHaveBeenCalled();
  });

  test('if the socket uses TLS, the transport connects and emits one SENDONCE_TLS_SOCKET warning', async () => {
    const warnings = watchWarnings();
    const connectionOpener = openerOf((port, host) => connectTls({ port, host, ca: pem }));
    expect(await countBrokers({ tls }, { connectionOpener })).toBe(1);
    expect(warnings.mock.calls).toEqual([
      [expect.any(String), expect.objectContaining({ code: 'SENDONCE_TLS_SOCKET' })],
    ]);
  });
});

test('when write() throws on a socket from socketFactory, the transport fails the request instead of crashing the process', async () => {
  const socketFactory: SocketFactory = ({ host, port, onConnect }) =>
    Object.assign(connect({ host, port }, onConnect), {
      write: (): never => {
        throw new Error('the tunnel is closed');
      },
    });
  await expect(countBrokers({}, { socketFactory })).rejects.toThrow('the tunnel is closed');
});
