import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { createMemoryCluster, type ListenOptions } from '@sendonce/transport-memory';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import type { ConnectionOpener } from './connection/connection-opener.ts';
import { createKafkaTransport } from './kafka-transport.ts';
import type { KafkaTransportOptions } from './options.ts';

const request =
  'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout - -days 2 -subj /CN=localhost -addext subjectAltName=IP:127.0.0.1';
/** A private key and its self-signed certificate. */
const pem = execFileSync('openssl', request.split(' '), { encoding: 'utf8', stdio: 'pipe' });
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

describe('TLS and SASL settings from environment files', () => {
  test('client and broker accept PEM on one line', async () => {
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
  ])('the error says: %s', async (cause, listen, options) => {
    await expect(countBrokers(listen, options)).rejects.toThrow(cause);
  });
});

describe('a connectionOpener without tcpSocket', () => {
  const openerOf = (open: (port: number, host: string) => Socket): ConnectionOpener => ({
    open: async ({ host, port }) => {
      const socket = open(port, host);
      await once(socket, 'connect');
      return { socket, onData: (listener) => socket.on('data', listener), sessionLifetimeMs: 0 };
    },
  });

  function watchWarnings() {
    const warnings = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    onTestFinished(() => warnings.mockRestore());
    return warnings;
  }

  test('works over TCP', async () => {
    const warnings = watchWarnings();
    expect(await countBrokers({}, { connectionOpener: openerOf(connect) })).toBe(1);
    expect(warnings).not.toHaveBeenCalled();
  });

  test('works over TLS, with one warning', async () => {
    const warnings = watchWarnings();
    const connectionOpener = openerOf((port, host) => connectTls({ port, host, ca: pem }));
    expect(await countBrokers({ tls }, { connectionOpener })).toBe(1);
    expect(warnings.mock.calls).toEqual([
      [expect.any(String), expect.objectContaining({ code: 'SENDONCE_TLS_SOCKET' })],
    ]);
  });
});
