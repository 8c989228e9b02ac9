import { type AddressInfo, connect } from 'node:net';
import { connect as connectTls, createServer } from 'node:tls';
import { platformRuntime } from '@sendonce/foundation';
import type { ISocketFactory } from 'kafkajs';
import { expect, test } from 'vitest';
import { dial } from './dial.ts';

const sharedKey = Buffer.alloc(16, 7);
const ssl = {
  pskCallback: () => ({ psk: sharedKey, identity: 'test' }),
  ciphers: 'PSK',
  checkServerIdentity: () => undefined,
};

async function responseVia(socketFactory: ISocketFactory): Promise<string> {
  const server = createServer({ pskCallback: () => sharedKey, ciphers: 'PSK', maxVersion: 'TLSv1.2' }, (socket) => {
    socket.on('error', () => {});
    socket.write('hello');
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const address = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
  try {
    const options = { ssl, socketFactory, connectionTimeoutMs: 5_000, clock: platformRuntime };
    const { socket, onData } = await dial(address, options, new AbortController().signal);
    const response = await new Promise<string>((resolve) => onData((chunk) => resolve(chunk.toString())));
    socket.destroy();
    return response;
  } finally {
    server.close();
  }
}

test('when socketFactory ignores the `ssl` option and returns a plain TCP socket, the transport adds TLS itself', async () => {
  expect(await responseVia(({ host, port, onConnect }) => connect({ host, port }, onConnect))).toBe('hello');
});

test('when socketFactory returns nothing, connecting fails with an error that says the factory must return a socket', async () => {
  await expect(responseVia((() => {}) as unknown as ISocketFactory)).rejects.toThrow('must return a socket');
});

test.each<[string, ISocketFactory]>([
  ['its own TLS options', ({ host, port, onConnect }) => connectTls({ host, port, ...ssl }, onConnect)],
  ['the transport’s `ssl` options', ({ host, port, ssl, onConnect }) => connectTls({ host, port, ...ssl }, onConnect)],
  [
    'only some of the transport’s `ssl` options',
    ({ host, port, ssl: { ciphers }, onConnect }) => connectTls({ host, port, ...ssl, ciphers }, onConnect),
  ],
])(
  'when socketFactory returns a TLS socket, the transport adds no second TLS layer (the factory uses %s)',
  async (_, factory) => {
    expect(await responseVia(factory)).toBe('hello');
  },
);
