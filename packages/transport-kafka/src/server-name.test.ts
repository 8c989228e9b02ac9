import { once } from 'node:events';
import { type AddressInfo, connect, createServer as createTcpServer } from 'node:net';
import { type ConnectionOptions, connect as connectTls, createServer } from 'node:tls';
import { platformRuntime } from '@sendonce/foundation';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { SocketFactory } from './dial.ts';
import { legalServerName } from './server-name.ts';
import { socketOpener } from './socket-opener.ts';
import { createIdentity } from './testkit/certificates.testkit.ts';
import { TextGuard } from './text-guard.ts';

test.for<[string, string]>([
  ['kafka', 'kafka'],
  ['Kafka-1.Example.NET', 'Kafka-1.Example.NET'],
  ['0.kafka.test.', '0.kafka.test'],
  ['xn--bcher-kva.test', 'xn--bcher-kva.test'],
  ['kafka_1', ''],
  ['-kafka.test', ''],
  ['kafka-.test', ''],
  ['kafka..test', ''],
  [`${'k'.repeat(64)}.test`, ''],
  ['127.0.0.1', ''],
  ['127.0.0.1.', ''],
  ['::1', ''],
  ['fe80::1%eth0', ''],
])(
  'given the host "%s", legalServerName returns "%s" as the TLS server name (empty if the host is not valid for SNI)',
  ([host, expected]) => {
    expect(legalServerName(host)).toBe(expected);
  },
);

const identity = createIdentity(
  'broker',
  'DNS:kafka.test,DNS:kafka_1,DNS:kafka-.test,DNS:localhost,IP:::1,IP:127.0.0.1',
);
const illegalParameterAlert = Buffer.from('1503030002022f', 'hex');

/** How a server reacts to an invalid name: Java sends an alert, some servers close the connection, and a proxy may accept it. */
type Reaction = 'alert' | 'close' | 'accept';

const factories = {
  'a TCP socket':
    (port) =>
    ({ onConnect }) =>
      connect(port, '127.0.0.1', onConnect),
  'a TLS socket':
    (port) =>
    ({ host, ssl, onConnect }) =>
      connectTls({ socket: connect(port, '127.0.0.1'), host, ...ssl }, onConnect),
  'a TLS socket with the host as its server name':
    (port) =>
    ({ host, ssl, onConnect }) =>
      connectTls({ socket: connect(port, '127.0.0.1'), host, servername: host, ...ssl }, onConnect),
  'a TLS socket to a tunnel':
    (port) =>
    ({ ssl, onConnect }) =>
      connectTls({ host: '127.0.0.1', port, ...ssl }, onConnect),
} satisfies Record<string, (port: number) => SocketFactory>;

async function start(reaction: Reaction, factory: (port: number) => SocketFactory, own: ConnectionOptions = {}) {
  const server = { reaction, names: [] as string[] };
  const secured = createServer(identity, (socket) => socket.on('error', () => {}));
  const front = createTcpServer((socket) => {
    socket.on('error', () => {});
    socket.once('data', (hello: Buffer) => {
      const name = /(kafka|other)(_1|-?\.test)\.?/i.exec(hello.toString('latin1'))?.[0] ?? '';
      server.names.push(name);
      if (server.reaction === 'accept' || !/_|-\.|\.$/.test(name)) {
        socket.pause().unshift(hello);
        secured.emit('connection', socket);
      } else if (server.reaction === 'alert') socket.end(illegalParameterAlert);
      else socket.destroy();
    });
  });
  await once(front.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void front.close());
  const { port } = front.address() as AddressInfo;
  const options = { clientId: 'test', sasl: undefined, unencryptedCredentialsTo: [], connectionTimeoutMs: undefined };
  const opener = socketOpener(
    { ...options, ssl: { ca: identity.cert, ...own }, socketFactory: factory(port), clock: platformRuntime },
    new TextGuard(),
  );
  const open = async (host: string): Promise<void> => {
    (await opener.open({ host, port }, new AbortController().signal)).socket.destroy();
  };
  return { server, open };
}

const mismatch = 'The certificate does not match the host name';

describe.for(Object.entries(factories))('TLS when socketFactory returns %s', ([kind, factory]) => {
  test('the transport connects to a host name with a trailing dot by leaving the dot out of the server name (SNI)', async () => {
    const { server, open } = await start('alert', factory);
    await open('kafka.test.');
    expect(server.names).toEqual(kind.includes('server name') ? ['kafka.test.', 'kafka.test'] : ['kafka.test']);
    await expect(open('other.test.')).rejects.toThrow(mismatch);
  });

  test.for(['kafka_1', 'KAFKA_1', 'kafka-.test'])(
    'once the broker has rejected the server name (SNI) "%s" with a TLS alert, the transport connects without a server name',
    async (host) => {
      const { server, open } = await start('alert', factory);
      await open(host);
      await open(host);
      expect(server.names).toEqual([host, '', '']);
    },
  );

  test('when the transport omits an invalid server name (SNI), the certificate must still match the host', async () => {
    const { open } = await start('alert', factory);
    await expect(open('other_1')).rejects.toThrow(mismatch);
    await expect(open('other_1')).rejects.toThrow(mismatch);
  });

  test('when the broker rejects a server name (SNI) without a TLS alert, the transport omits the name for that one retry only', async () => {
    const { server, open } = await start('close', factory);
    await open('kafka_1');
    await open('kafka_1');
    expect(server.names).toEqual(['kafka_1', '', 'kafka_1', '']);
  });

  test('once a proxy has accepted a server name (SNI) with an underscore, the transport keeps sending that name, even when a later connection fails', async () => {
    const { server, open } = await start('accept', factory);
    await open('kafka_1');
    server.reaction = 'close';
    await expect(open('kafka_1')).rejects.toMatchObject({ code: 'CONNECTION_FAILED' });
    expect(server.names).toEqual(['kafka_1', 'kafka_1']);
  });

  test('the certificate must match `ssl.servername`, even when the transport stops sending that name because the broker rejected it', async () => {
    const wrong = await start('alert', factory, { servername: 'other_1' });
    await expect(wrong.open('kafka.test')).rejects.toThrow(mismatch);
    const right = await start('alert', factory, { servername: 'kafka_1' });
    await right.open('kafka.test');
    expect(right.server.names).toEqual(['kafka_1', '']);
  });

  test('`checkServerIdentity` and `rejectUnauthorized` still apply when the transport omits an invalid server name (SNI)', async () => {
    await (await start('alert', factory, { checkServerIdentity: () => undefined })).open('other_1');
    const pinned = await start('alert', factory, { checkServerIdentity: () => new Error('The pin does not match') });
    await expect(pinned.open('kafka_1')).rejects.toThrow('The pin does not match');
    await (await start('alert', factory, { rejectUnauthorized: false })).open('other_1');
  });
});

test('a broker’s IP address is checked against its certificate, and is not sent as the TLS server name', async () => {
  const { server, open } = await start('alert', factories['a TCP socket']);
  await open('127.0.0.1');
  await open('::1');
  await expect(open('127.0.0.9')).rejects.toThrow(mismatch);
  await expect(open('::2')).rejects.toThrow(mismatch);
  expect(server.names).toEqual(['', '', '', '']);
});
