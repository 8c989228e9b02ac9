import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { platformRuntime } from '@sendonce/foundation';
import { createProducer } from '@sendonce/producer-core';
import { type KafkaCluster, startKafka } from '@sendonce/test-services';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { tlsOpener } from '../examples/tls-opener.ts';
import { dial } from '../src/dial.ts';
import { createKafkaTransport, type KafkaTransportOptions, type SocketFactory } from '../src/index.ts';
import { readKafkaSettings } from '../src/settings/index.ts';
import { createIdentity } from '../src/testkit/certificates.testkit.ts';

const topic = 'payments';
const folder = mkdtempSync(join(tmpdir(), 'rotation-'));
const [first, second] = [createIdentity('payments'), createIdentity('payments-renewed')];
const lasting = createIdentity('lasting');
const broker = createIdentity('broker', 'IP:127.0.0.1,DNS:localhost,DNS:kafka.test,DNS:kafka_1,DNS:kafka-.test');
let kafka: KafkaCluster;

function save(name: string, content: string): string {
  writeFileSync(join(folder, name), content);
  return join(folder, name);
}

beforeAll(async () => {
  kafka = await startKafka({
    secured: { users: { alice: 'first-password' }, maxReauthMs: 3_000 },
    config: {
      'listener.name.tls.ssl.client.auth': 'required',
      'listener.name.tls.ssl.keystore.location': save('broker.pem', broker.key + broker.cert),
      'listener.name.tls.ssl.truststore.type': 'PEM',
      'listener.name.tls.ssl.truststore.location': save('trusted.pem', first.cert + lasting.cert),
    },
  });
  await kafka.createTopic({ topic });
});
afterAll(async () => {
  await kafka?.stop();
  rmSync(folder, { recursive: true });
});

async function connectWith(options: KafkaTransportOptions): Promise<void> {
  const transport = createKafkaTransport(options);
  await transport.connect().finally(() => transport.close());
}

describe('the TLS handshake with a real Kafka broker', () => {
  const ssl = { ca: broker.cert, ...lasting };
  const port = (): number => Number(kafka.secured!.tls[0]!.split(':')[1]);
  const socketFactory: SocketFactory = ({ onConnect }) => connect(port(), '127.0.0.1', onConnect);

  test.for(['kafka.test.', 'KAFKA.TEST', 'kafka_1', 'kafka-.test'])(
    'succeeds for the unusual host name "%s"',
    async (host) => {
      await connectWith({ brokers: `${host}:9093`, ssl, socketFactory });
    },
  );

  test('fails with the alert "illegal parameter" when an invalid server name is sent', async () => {
    const options = { ssl, socketFactory, connectionTimeoutMs: undefined, clock: platformRuntime };
    await expect(dial({ host: 'kafka_1', port: 9093 }, options, new AbortController().signal)).rejects.toThrow(
      'alert illegal parameter',
    );
  });

  test('fails if the certificate does not match the host name, even when the client does not send that name as SNI', async () => {
    await expect(connectWith({ brokers: 'other_1:9093', ssl, socketFactory })).rejects.toThrow('does not match');
  });

  test('fails without the client certificate of other brokers’ variables, and says why', async () => {
    const env = { KAFKA_SSL_CA: broker.cert, KAFKA_SSL_CERT: lasting.cert, KAFKA_SSL_KEY: lasting.key };
    const overrides = { brokers: kafka.secured!.tls };
    await connectWith(readKafkaSettings({ env, overrides }));
    await expect(
      connectWith(readKafkaSettings({ env: { ...env, KAFKA_BROKERS: 'main.invalid' }, overrides })),
    ).rejects.toThrow('The login of the KAFKA_* variables is not used');
  });

  test('succeeds when a custom connectionOpener opens the TLS socket', async () => {
    await connectWith({ brokers: `localhost:${port()}`, connectionOpener: tlsOpener(ssl) });
  });
});

test('when the broker stops trusting a producer’s old certificate, the producer reconnects with the renewed certificate files', async () => {
  const brokers = kafka.secured!.tls;
  const env = {
    KAFKA_SSL_CA: save('ca.pem', broker.cert),
    KAFKA_SSL_CERT: save('tls.crt', first.cert),
    KAFKA_SSL_KEY: save('tls.key', first.key),
  };
  const transport = createKafkaTransport(readKafkaSettings({ env, overrides: { brokers } }));
  const producer = await createProducer({ transport });
  onTestFinished(() => producer.close().then(() => {}));
  const before = await producer.send({ topic, value: 'before' });

  save('tls.crt', second.cert);
  save('tls.key', second.key);
  save('trusted.pem', second.cert + lasting.cert);
  await kafka.kill(1);
  await kafka.restart(1);

  expect((await producer.send({ topic, value: 'after' })).offset).toBe(before.offset + 1n);
  await expect(connectWith({ brokers, ssl: { ca: broker.cert, ...first } })).rejects.toMatchObject({
    code: 'NO_BROKER_REACHABLE',
  });
});

test('after its password is rotated, a producer renews its SASL sessions with the new password and keeps sending', async () => {
  const brokers = kafka.secured!.sasl;
  const user = { mechanism: 'scram-sha-256', username: 'alice' } as const;
  let current = 'first-password';
  let logins = 0;
  const password = async (): Promise<string> => {
    logins++;
    return current;
  };
  const producer = await createProducer({ transport: createKafkaTransport({ brokers, sasl: { ...user, password } }) });
  onTestFinished(() => producer.close().then(() => {}));
  const offsets = [(await producer.send({ topic, value: 'before' })).offset];

  await kafka.runTool('org.apache.kafka.tools.ConfigCommand', [
    ...['--bootstrap-server', kafka.bootstrap[0]!, '--alter', '--entity-type', 'users', '--entity-name', 'alice'],
    ...['--add-config', 'SCRAM-SHA-256=[password=second-password]'],
  ]);
  current = 'second-password';
  const withOldPassword = () => connectWith({ brokers, sasl: { ...user, password: 'first-password' } });
  await expect.poll(() => withOldPassword().catch(({ code }) => code)).toBe('AUTHENTICATION_FAILED');

  // The producer has two connections, so the one for records has logged in again by the end.
  for (const enough = logins + 3; logins < enough;)
    offsets.push((await producer.send({ topic, value: 'after' })).offset);
  expect(offsets).toEqual(offsets.map((_, index) => offsets[0]! + BigInt(index)));
});
