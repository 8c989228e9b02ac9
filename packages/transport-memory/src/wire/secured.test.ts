import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { metadata, produce, saslAuthenticate, saslHandshake } from '@sendonce/kafka-protocol';
import { Kafka, type SASLOptions } from 'kafkajs';
import { afterAll, describe, expect, it } from 'vitest';
import { createMemoryCluster } from '../index.ts';
import { RawClient } from './raw-client.testkit.ts';

const folder = mkdtempSync(join(tmpdir(), 'sendonce-tls-'));
afterAll(() => rmSync(folder, { recursive: true }));
const made =
  'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=localhost -addext subjectAltName=DNS:localhost';
execFileSync('openssl', [...made.split(' '), '-keyout', join(folder, 'key.pem'), '-out', join(folder, 'cert.pem')], {
  stdio: 'ignore',
});
const [key, cert] = ['key.pem', 'cert.pem'].map((name) => readFileSync(join(folder, name))) as [Buffer, Buffer];

const users = { payments: 's=e,cret' };
const topics = { payments: {} };

const send = async (brokers: readonly string[], options: { ssl?: { ca: Buffer[] }; sasl?: SASLOptions }) => {
  const producer = new Kafka({ brokers: [...brokers], logLevel: 0, retry: { retries: 0 }, ...options }).producer();
  try {
    await producer.connect();
    await producer.send({ topic: 'payments', messages: [{ value: '12.50' }] });
  } finally {
    await producer.disconnect();
  }
};

describe('kafkajs logs in', () => {
  it.each(['plain', 'scram-sha-256', 'scram-sha-512'] as const)(
    'by %s, with the right password only',
    async (mechanism) => {
      const cluster = createMemoryCluster({ topics });
      await using address = await cluster.listen({ users });
      const sasl = (password: string, username = 'payments') => ({ mechanism, username, password }) as SASLOptions;
      await send(address.brokers, { sasl: sasl(users.payments) });
      await expect(send(address.brokers, { sasl: sasl('wrong') })).rejects.toThrow('invalid username or password');
      await expect(send(address.brokers, { sasl: sasl(users.payments, 'nobody') })).rejects.toThrow(
        'invalid username or password',
      );
      await expect(send(address.brokers, {})).rejects.toThrow();
      expect(cluster.dump('payments', 0)).toHaveLength(1);
    },
  );
});

it('TLS: kafkajs sends by it, a client without TLS is rejected, and a killed broker ends its connections', async () => {
  const cluster = createMemoryCluster({ topics });
  await using address = await cluster.listen({ tls: { key, cert }, users, advertisedHost: 'localhost' });
  const sasl = { mechanism: 'plain', username: 'payments', password: users.payments } as const;
  await send(address.brokers, { ssl: { ca: [cert] }, sasl });
  await expect(send(address.brokers, { sasl })).rejects.toThrow();
  expect(cluster.events.at(-1)).toMatchObject({
    type: 'connection-refused',
    reason: expect.stringContaining('TLS handshake failed'),
  });
  const producer = new Kafka({ brokers: [...address.brokers], ssl: { ca: [cert] }, sasl, logLevel: 0 }).producer();
  await producer.connect();
  const disconnected = new Promise((resolve) => producer.on('producer.disconnect', resolve));
  cluster.broker(1).kill();
  await producer.disconnect();
  await disconnected;
});

it('a connection that stays silent before the TLS handshake does not delay close', async () => {
  const address = await createMemoryCluster().listen({ tls: { key, cert } });
  const silent = connect(Number(address.brokers[0]!.split(':')[1]), '127.0.0.1').on('error', () => {});
  await once(silent, 'connect');
  await address.close();
});

it('an invalid certificate is reported before any port is opened', async () => {
  await expect(createMemoryCluster().listen({ tls: { key, cert: 'none' } })).rejects.toThrow(/^tls: /);
});

describe('a client that has not authenticated', () => {
  it('gets no response to other requests, and the connection closes', async () => {
    const cluster = createMemoryCluster({ topics });
    await using address = await cluster.listen({ users });
    using client = new RawClient(address.brokers[0]!);
    client.send(metadata, 1, 1, { topics: null });
    await once(client.socket, 'close');
    expect(cluster.events.at(-1)).toMatchObject({ reason: expect.stringContaining('before authentication') });
  });

  it('cannot authenticate out of order, twice, or with an unsupported mechanism', async () => {
    const cluster = createMemoryCluster({ topics });
    await using address = await cluster.listen({ users });
    using client = new RawClient(address.brokers[0]!);
    const choose = async (mechanism: string) => (await client.request(saslHandshake, 1, { mechanism })).errorCode;
    const say = async (text: string) =>
      (await client.request(saslAuthenticate, 1, { authBytes: Buffer.from(text) })).errorCode;
    expect([await say('\0payments\0s=e,cret'), await choose('GSSAPI'), await choose('PLAIN')]).toEqual([34, 33, 0]);
    expect([await choose('PLAIN'), await say('nonsense'), await say('\0payments\0s=e,cret')]).toEqual([34, 58, 34]);
  });

  it('need not authenticate where there are no users', async () => {
    await using address = await createMemoryCluster().listen();
    using client = new RawClient(address.brokers[0]!);
    expect(await client.request(saslHandshake, 1, { mechanism: 'PLAIN' })).toEqual({ errorCode: 34, mechanisms: [] });
    expect(await client.request(produce, 3, { acks: 1 })).toMatchObject({ responses: [] });
  });
});

it('a password is in no error', async () => {
  const cluster = createMemoryCluster();
  const wrong = cluster.listen({ users: { payments: 12345 } as unknown as Record<string, string> });
  await expect(wrong).rejects.toThrow('users.payments must be a password, not "number"');
});
