import { inspect } from 'node:util';
import { createProducer, type ProducerHooks } from '@sendonce/producer-core';
import { type KafkaCluster, startFaultProxy, startKafka } from '@sendonce/test-services';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { tlsOpener } from '../examples/tls-opener.ts';
import { createKafkaTransport, type KafkaTransportOptions } from '../src/index.ts';
import { readKafkaSettings } from '../src/settings/index.ts';

const password = 'correct-horse-battery';
const wrongPassword = 'wrong-horse-battery';
const maxReauthMs = 3_000;
let kafka: KafkaCluster;

beforeAll(async () => {
  kafka = await startKafka({ secured: { users: { alice: password, bob: password }, maxReauthMs } });
  await kafka.createTopic({ topic: 'payments' });
  const producer = await createProducer({
    transport: createKafkaTransport({ brokers: kafka.bootstrap, clientId: 'warm-up' }),
  });
  await producer.close();
});
afterAll(() => kafka?.stop());

type Access = Omit<KafkaTransportOptions, 'brokers'>;
type Listener = 'plain' | 'tls' | 'sasl' | 'saslTls';

const bootstrapOf = (listener: Listener) => (listener === 'plain' ? kafka.bootstrap : kafka.secured![listener]);
const trusted = () => ({ ssl: { ca: [kafka.secured!.ca] } });
type SaslMechanism = 'plain' | 'scram-sha-256' | 'scram-sha-512';

const user = (mechanism: SaslMechanism, secret = password, username = 'alice') => ({
  sasl: { mechanism, username, password: secret },
});

/** A token as Kafka's own unsecured validator takes it: for tests only. */
function unsecuredToken(): string {
  const part = (value: object) => Buffer.from(JSON.stringify(value)).toString('base64url');
  const nowSeconds = Math.floor(Date.now() / 1000);
  return `${part({ alg: 'none' })}.${part({ sub: 'alice', iat: nowSeconds, exp: nowSeconds + 3600 })}.`;
}

/** PLAIN, as a kafkajs mechanism that brings its own messages. */
function plugIn(username: string, secret: string): NonNullable<KafkaTransportOptions['sasl']> {
  const text = Buffer.from(`\0${username}\0${secret}`);
  const message = Buffer.alloc(4 + text.length);
  message.writeInt32BE(text.length);
  text.copy(message, 4);
  return {
    mechanism: 'PLAIN',
    authenticationProvider: ({ saslAuthenticate }) => ({
      authenticate: async () => {
        await saslAuthenticate({ request: { encode: () => message } });
      },
    }),
  };
}

function transportTo(listener: Listener, access: Access) {
  const unencrypted = access.sasl && !access.ssl ? { unencryptedCredentialsTo: ['127.0.0.1'] } : {};
  return createKafkaTransport({ brokers: bootstrapOf(listener), clientId: 'secured', ...unencrypted, ...access });
}

async function sendOne(listener: Listener, access: Access): Promise<bigint> {
  const producer = await createProducer({ transport: transportTo(listener, access) });
  try {
    return (await producer.send({ topic: 'payments', value: 'v' })).offset;
  } finally {
    await producer.close();
  }
}

async function refusal(listener: Listener, access: Access): Promise<Error & { code: string; retriable: boolean }> {
  const transport = transportTo(listener, access);
  try {
    await transport.connect();
  } catch (error) {
    return error as Error & { code: string; retriable: boolean };
  } finally {
    await transport.close();
  }
  throw new Error('was let in');
}

function everythingIn(error: unknown): string {
  const seen = new Set<unknown>();
  const texts: string[] = [];
  const visit = (value: unknown): void => {
    if (typeof value === 'string') texts.push(value);
    if (typeof value !== 'object' || value === null || seen.has(value)) return;
    seen.add(value);
    for (const name of Reflect.ownKeys(value)) visit((value as Record<PropertyKey, unknown>)[name]);
  };
  visit(error);
  return texts.join('\n');
}

describe('TLS and SASL on a real broker', () => {
  test.each<[string, Listener, () => Access]>([
    ['TLS', 'tls', trusted],
    ['TLS from a custom connectionOpener', 'tls', () => ({ connectionOpener: tlsOpener(trusted().ssl) })],
    ['SASL PLAIN', 'sasl', () => user('plain')],
    ['SCRAM-SHA-256', 'sasl', () => user('scram-sha-256')],
    ['SCRAM-SHA-512 over TLS', 'saslTls', () => ({ ...user('scram-sha-512'), ...trusted() })],
    [
      'OAUTHBEARER',
      'sasl',
      () => ({ sasl: { mechanism: 'oauthbearer', oauthBearerProvider: async () => ({ value: unsecuredToken() }) } }),
    ],
    ['a custom SASL mechanism, as AWS IAM plug-ins provide', 'sasl', () => ({ sasl: plugIn('bob', password) })],
  ])('a producer can send records with %s', async (_, listener, access) => {
    expect(await sendOne(listener, access())).toBeGreaterThanOrEqual(0n);
  });

  test.each(['plain', 'scram-sha-256', 'scram-sha-512'] as const)(
    "with mechanism: '%s', a wrong password causes a non-retriable AUTHENTICATION_FAILED error that does not contain the password",
    async (mechanism) => {
      const error = await refusal('sasl', user(mechanism, wrongPassword));
      expect(error).toMatchObject({ name: 'TransportError', code: 'AUTHENTICATION_FAILED', retriable: false });
      expect(everythingIn(error)).not.toContain(wrongPassword);
      expect(everythingIn(error)).not.toContain(Buffer.from(wrongPassword).toString('base64'));
    },
  );

  test('when the broker wants a login that the variables hold for other brokers, the error says why it got none', async () => {
    const env = {
      KAFKA_BROKERS: 'main.invalid',
      KAFKA_SSL_CA: String(kafka.secured!.ca),
      KAFKA_SASL_MECHANISM: 'plain',
      KAFKA_SASL_USERNAME: 'alice',
      KAFKA_SASL_PASSWORD: password,
    };
    const error = await refusal('saslTls', readKafkaSettings({ env, overrides: { brokers: bootstrapOf('saslTls') } }));
    expect(error.message).toContain('The login of the KAFKA_* variables is not used, since KAFKA_BROKERS names other');
  });

  test('when the broker rejects the login of a custom SASL mechanism, the transport fails with a non-retriable AUTHENTICATION_FAILED error', async () => {
    const error = await refusal('sasl', { sasl: plugIn('bob', wrongPassword) });
    expect(error).toMatchObject({ name: 'TransportError', code: 'AUTHENTICATION_FAILED', retriable: false });
  });

  test('createProducer with a wrong password rejects at once instead of trying again and again', async () => {
    await expect(sendOne('sasl', user('plain', wrongPassword))).rejects.toMatchObject({
      code: 'AUTHENTICATION_FAILED',
    });
  });

  test('connecting without SASL to a SASL listener fails with a hint that SASL may be required', async () => {
    expect((await refusal('sasl', {})).message).toContain('may require SASL');
  });

  test('connecting in plain text to a TLS port fails with a hint to set `ssl`', async () => {
    expect((await refusal('tls', {})).message).toContain('set `ssl`');
  });

  test('connecting with TLS to a plaintext port fails with a hint that the port does not use TLS', async () => {
    expect((await refusal('plain', { ssl: true })).message).toContain('does not use TLS');
  });

  test('an untrusted CA and a host name mismatch each fail the connection with a hint at the cause', async () => {
    expect((await refusal('tls', { ssl: true })).message).toContain('`ssl.ca`');
    const otherName = { ssl: { ...trusted().ssl, servername: 'kafka.example.net' } };
    expect((await refusal('tls', otherName)).message).toContain('certificate does not match the host name');
  });

  test('KIP-368: a producer renews its SASL session while it keeps sending, without errors, retries or reordering', async () => {
    const topic = 'renewed';
    await kafka.createTopic({ topic });
    const producer = await createProducer({ transport: transportTo('sasl', user('scram-sha-256')) });
    const endMs = performance.now() + 2.2 * maxReauthMs;
    const offsets: bigint[] = [];
    while (performance.now() < endMs) {
      const sent = await Promise.all([1, 2, 3].map((n) => producer.send({ topic, value: `${n}` })));
      offsets.push(...sent.map(({ offset }) => offset));
    }
    const { retries, attemptsLost } = producer.stats();
    await producer.close();
    expect(offsets).toEqual(offsets.map((_, i) => BigInt(i)));
    expect({ retries, attemptsLost }).toEqual({ retries: 0, attemptsLost: 0 });
  });

  test('createProducer tries wrong credentials only once, however many bootstrap brokers there are', async () => {
    await using proxy = await startFaultProxy({ brokers: 2 });
    const port = Number(kafka.secured!.sasl[0]!.split(':')[1]);
    proxy.leadTo([port, port]);
    const transport = createKafkaTransport({ brokers: proxy.bootstrap, ...user('scram-sha-256', wrongPassword) });
    await expect(createProducer({ transport })).rejects.toMatchObject({ code: 'AUTHENTICATION_FAILED' });
    expect(proxy.connectionsOpened).toBe(1);
  });

  test('after a producer’s credentials are revoked, sends fail with DELIVERY_TIMEOUT until the credentials are restored, and no error or log reveals the password', async () => {
    const topic = 'payments';
    const alterCredentials = (...change: string[]) =>
      kafka.runTool('org.apache.kafka.tools.ConfigCommand', [
        ...['--bootstrap-server', kafka.bootstrap[0]!, '--alter', '--entity-type', 'users', '--entity-name', 'bob'],
        ...change,
      ]);
    const reported: unknown[] = [];
    const report = (...what: unknown[]) => {
      reported.push(...what);
      return undefined;
    };
    let isInAttempt = false;
    let hasSettledInAttempt = false;
    const hooks: Required<ProducerHooks> = {
      onProducerStarted: report,
      onProducerClosed: report,
      onProducerIdRequested: report,
      onProducerIdAnswered: report,
      onRecord: report,
      onRecordRefused: report,
      onPoolRefused: report,
      onBatchDrained: report,
      onBatchSplit: report,
      onAttemptStarted(...what) {
        isInAttempt = true;
        return report(...what);
      },
      onAttemptEnded(...what) {
        isInAttempt = false;
        report(...what);
      },
      onBatchSettled(...what) {
        hasSettledInAttempt = isInAttempt;
        report(...what);
      },
      onTransactionStarted: report,
      onTransactionEnded: report,
      onEvent: report,
    };
    const transport = transportTo('sasl', user('scram-sha-256', password, 'bob'));
    const producer = await createProducer({
      transport,
      hooks,
      logger: { info: report, warn: report },
      requestTimeoutMs: 8_000,
      deliveryTimeoutMs: 10_000,
    });
    await producer.send({ topic, value: 'before' });
    await alterCredentials('--delete-config', 'SCRAM-SHA-256');
    const failures: unknown[] = [];
    let sends = 0;
    // A record can expire while its attempt waits for a login. The producer cannot know then that the request was never sent.
    while (failures.length < 2 || hasSettledInAttempt) {
      sends++;
      await producer.send({ topic, value: 'meanwhile' }).catch((error) => failures.push(error));
    }
    for (const failure of failures)
      expect(failure).toMatchObject({ code: 'DELIVERY_TIMEOUT', cause: { code: 'AUTHENTICATION_FAILED' } });
    // The first failed record may have been in flight when its session ended. The last was never sent.
    expect(failures.at(-1)).toMatchObject({ deliveryStatus: 'not-stored' });
    for (const failure of failures.slice(1, -1)) expect(failure).toMatchObject({ deliveryStatus: 'unknown' });
    await alterCredentials('--add-config', `SCRAM-SHA-256=[password=${password}]`);
    expect((await producer.send({ topic, value: 'after' })).topic).toBe(topic);
    expect(producer.stats().attempts).toBeLessThan(sends + 20 * failures.length);
    await producer.close();
    for (const secret of [password, Buffer.from(password).toString('base64')]) {
      const everything = inspect([reported, failures, producer.stats(), producer, transport], {
        depth: Number.POSITIVE_INFINITY,
        maxArrayLength: null,
        showHidden: true,
      });
      expect(everything).not.toContain(secret);
    }
  });
});
