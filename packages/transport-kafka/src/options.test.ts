import { ConfigError } from '@sendonce/producer-core/transport';
import type { KafkaConfig } from 'kafkajs';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { createKafkaTransport } from './kafka-transport.ts';
import { type KafkaTransportOptions, resolveOptions } from './options.ts';

const brokers = ['127.0.0.1:9092'];

function refusal(options: unknown): ConfigError {
  try {
    createKafkaTransport(options as KafkaTransportOptions);
  } catch (error) {
    expect(error).toBeInstanceOf(ConfigError);
    return error as ConfigError;
  }
  throw new Error('was accepted');
}

describe('transport options', () => {
  test.each<[string, unknown, string[]]>([
    ['no options', undefined, ['options']],
    ['an unknown option', { brokers, conectionTimeout: 1 }, ['conectionTimeout']],
    ['no brokers', {}, ['brokers']],
    ['an empty brokers list', { brokers: [] }, ['brokers']],
    ['an address with credentials', { brokers: ['a:1', 'kafka://user:hunter2@host:9092'] }, ['brokers[1]']],
    ['a port out of range', { brokers: ['host:70000'] }, ['brokers[0]']],
    ['an empty client id', { brokers, clientId: '' }, ['clientId']],
    ['a negative timeout', { brokers, connectionTimeoutMs: -1 }, ['connectionTimeoutMs']],
    ['a timeout of NaN', { brokers, requestTimeoutMs: Number.NaN }, ['requestTimeoutMs']],
    ['a timeout with a unit suffix', { brokers, connectionTimeout: '1s' }, ['connectionTimeout']],
    [
      'both requestTimeoutMs and requestTimeout',
      { brokers, requestTimeoutMs: 1, requestTimeout: 1 },
      ['requestTimeoutMs', 'requestTimeout'],
    ],
    ['enforceRequestTimeout: false', { brokers, enforceRequestTimeout: false }, ['enforceRequestTimeout']],
    ['an `ssl` option of the wrong type', { brokers, ssl: 'yes' }, ['ssl']],
    ['a promise as the `ssl` option', { brokers, ssl: Promise.resolve({}) }, ['ssl']],
    [
      'credentials with a blank mechanism',
      { brokers, sasl: { mechanism: ' ', password: 'hunter2' } },
      ['sasl.mechanism'],
    ],
    [
      "ssl: '' with SASL PLAIN",
      { brokers, ssl: '', sasl: { mechanism: 'plain', username: 'a', password: 'hunter2' } },
      ['sasl.mechanism', 'ssl'],
    ],
    ['sasl without a mechanism', { brokers, sasl: { username: 'a', password: 'hunter2' } }, ['sasl.mechanism']],
    ['an unknown mechanism', { brokers, sasl: { mechanism: 'gssapi', password: 'hunter2' } }, ['sasl.mechanism']],
    ['a missing user name', { brokers, sasl: { mechanism: 'plain', password: 'hunter2' } }, ['sasl.username']],
    [
      'a host with a port in unencryptedCredentialsTo',
      { brokers, unencryptedCredentialsTo: ['kafka:9092'] },
      ['unencryptedCredentialsTo'],
    ],
    ['unencryptedCredentialsTo: true', { brokers, unencryptedCredentialsTo: true }, ['unencryptedCredentialsTo']],
    [
      'connectionOpener together with sasl',
      {
        brokers,
        connectionOpener: { open: () => {} },
        sasl: { mechanism: 'plain', username: 'a', password: 'hunter2' },
      },
      ['connectionOpener', 'sasl'],
    ],
  ])(
    'given %s, createKafkaTransport throws a ConfigError that names the option and reveals no secret',
    (_, options, fields) => {
      const error = refusal(options);
      expect(error.fields).toEqual(fields);
      expect(error.message).not.toContain('hunter2');
    },
  );

  test.each([
    { mechanism: 'plain', username: 'a', password: 'hunter2' },
    { mechanism: 'PLAIN', username: 'a', password: 'hunter2' },
    { mechanism: 'oauthbearer', oauthBearerProvider: async () => ({ value: 'hunter2' }) },
    { mechanism: 'aws', authorizationIdentity: 'a', accessKeyId: 'b', secretAccessKey: 'hunter2' },
    { mechanism: 'AWS_MSK_IAM', authenticationProvider: () => ({ authenticate: async () => {} }) },
  ])(
    'when the SASL mechanism is $mechanism and TLS is off, createKafkaTransport throws, unless unencryptedCredentialsTo lists the hosts',
    (sasl) => {
      for (const ssl of [undefined, false]) {
        const error = refusal({ brokers, sasl, ssl });
        expect(error.fields).toEqual(['sasl.mechanism', 'ssl']);
        expect(error.message).toMatch(/ssl: true.*SCRAM.*unencryptedCredentialsTo/);
      }
      createKafkaTransport({ brokers, sasl, ssl: true } as KafkaTransportOptions);
      createKafkaTransport({ brokers, sasl, unencryptedCredentialsTo: ['127.0.0.1'] } as KafkaTransportOptions);
    },
  );

  test.each<[object, string]>([
    [{ 'bootstrap.servers': 'hunter2' }, '"bootstrap.servers": use `brokers`'],
    [{ KAFKA_BOOTSTRAP_SERVERS: 'hunter2' }, 'use `brokers`'],
    [
      { brokers, securityProtocol: 'hunter2', 'sasl.jaas.config': 'hunter2' },
      'SASL_PLAINTEXT. "sasl.jaas.config": use `sasl: {',
    ],
    [{ brokers, 'sasl.password=hunter2': '' }, '"sasl.password": use `sasl: {'],
    [{ brokers, 'ssl.ca.location': 'hunter2' }, 'use `ssl: { ca: PEM }`'],
    [{ brokers, 'group.id': 'hunter2' }, '`groupId` of createConsumer'],
    [{ brokers, 'client.dns.lookup': 'hunter2' }, 'remove it'],
    [{ brokers, sasl: { mechanism: 'AWS_MSK_IAM', password: 'hunter2' } }, 'use oauthbearer'],
  ])(
    'given the unsupported options %j, createKafkaTransport throws an error that says what to use instead, without quoting their values',
    (options, advice) => {
      const { message } = refusal(options);
      expect(message).toContain(advice);
      expect(message).not.toContain('hunter2');
    },
  );

  test('an optional SASL field may be undefined, as an unset environment variable is', () => {
    const sessionToken = process.env.NO_SUCH_VARIABLE;
    createKafkaTransport({
      brokers,
      ssl: true,
      sasl: { mechanism: 'aws', authorizationIdentity: 'a', accessKeyId: 'b', secretAccessKey: 'c', sessionToken },
    });
  });

  test('when its options allow unencrypted credentials or weaken certificate verification, the transport lists a warning in its `limits` property', () => {
    const sasl = { mechanism: 'plain', username: 'a', password: 'hunter2' } as const;
    const limits = (options: Partial<KafkaTransportOptions>) => createKafkaTransport({ brokers, ...options }).limits;
    expect(limits({ sasl, unencryptedCredentialsTo: ['kafka-1', '.internal'] })).toEqual([
      expect.stringContaining('unencrypted to kafka-1, .internal'),
    ]);
    expect(limits({ sasl, ssl: { rejectUnauthorized: false } })).toEqual([
      expect.stringContaining('can impersonate the cluster'),
    ]);
    expect(limits({ sasl, ssl: { checkServerIdentity: () => undefined } })).toEqual([
      expect.stringContaining('checkServerIdentity replaces hostname verification'),
    ]);
    expect(limits({ sasl, ssl: true })).toEqual([]);
    expect(limits({ sasl: { ...sasl, mechanism: 'scram-sha-512' } })).toEqual([]);
  });

  test('with NODE_TLS_REJECT_UNAUTHORIZED=0, the transport lists a warning in its `limits` property, unless TLS is off or `ssl` has rejectUnauthorized: true', () => {
    vi.stubEnv('NODE_TLS_REJECT_UNAUTHORIZED', '0');
    onTestFinished(() => void vi.unstubAllEnvs());
    const limits = (ssl: KafkaTransportOptions['ssl']) => createKafkaTransport({ brokers, ssl }).limits;
    for (const ssl of [true, { ca: 'ours' }])
      expect(limits(ssl)).toEqual([expect.stringContaining('NODE_TLS_REJECT_UNAUTHORIZED is 0')]);
    expect(limits({ rejectUnauthorized: true })).toEqual([]);
    expect(limits(false)).toEqual([]);
  });

  test('a KafkaJS client configuration is accepted unchanged, including its timeouts', () => {
    const config: KafkaConfig = {
      clientId: 'payments',
      brokers: ['[::1]:9092', 'host:9093'],
      ssl: true,
      sasl: { mechanism: 'scram-sha-256', username: 'a', password: 'b' },
      connectionTimeout: 1_000,
      authenticationTimeout: 2_000,
      reauthenticationThreshold: 3_000,
      requestTimeout: 4_000,
      enforceRequestTimeout: true,
      retry: { retries: 5 },
      logLevel: 4,
    };
    const options = resolveOptions(config);
    expect(options).toMatchObject({
      connectionTimeoutMs: 1_000,
      authenticationTimeoutMs: 2_000,
      reauthenticationThresholdMs: 3_000,
      requestTimeoutMs: 4_000,
    });
  });

  test('the `brokers` option may be a function that returns addresses, with IPv6 addresses in brackets', async () => {
    const { bootstrap } = resolveOptions({ brokers: async () => ['[::1]:9092', 'host:9093'] });
    expect(await bootstrap()).toEqual([
      { host: '::1', port: 9092 },
      { host: 'host', port: 9093 },
    ]);
  });
});

describe('parsing of option values', () => {
  const sasl = { mechanism: 'scram-sha-512', username: 'a', password: 'hunter2' } as const;
  const resolve = (options: object) => resolveOptions(options as KafkaTransportOptions);

  test.each<KafkaTransportOptions['brokers']>([
    'a:9092,b:9093',
    ' a , b:9093,\r',
    '"a:9092 b:9093"',
    '["a:9092", "b:9093"]',
    'PLAINTEXT://a:9092, plaintext://b:9093/',
    'kafka://a,INTERNAL://b:9093',
    () => 'a, b:9093',
  ])('the transport reads two addresses from the `brokers` option (value: %o)', async (brokers) => {
    const expected = [
      { host: 'a', port: 9092 },
      { host: 'b', port: 9093 },
    ];
    expect(await resolveOptions({ brokers }).bootstrap()).toEqual(expected);
    if (typeof brokers === 'string') expect(await resolveOptions({ brokers: [brokers] }).bootstrap()).toEqual(expected);
  });

  test('the transport ignores empty entries and surrounding spaces in the `brokers` array', async () => {
    expect(await resolveOptions({ brokers: '[::1], b:1,'.split(',') }).bootstrap()).toEqual([
      { host: '::1', port: 9092 },
      { host: 'b', port: 1 },
    ]);
  });

  test('a broker address with a TLS scheme such as SASL_SSL:// enables TLS, and keeps any given ssl options', () => {
    expect(resolve({ brokers: 'SASL_SSL://a:9093', sasl: { ...sasl, mechanism: 'plain' } }).ssl).toBe(true);
    const ssl = { servername: 'b' };
    expect(resolve({ brokers: 'kafka+ssl://a:9096', ssl }).ssl).toBe(ssl);
  });

  test.each<[object, string]>([
    [{ brokers: ' ' }, 'at least one'],
    [{ brokers: 'a:9092;b:9092' }, 'semicolon'],
    [{ brokers: 'a:9092,9093' }, 'a port without a host'],
    [{ brokers: 'a:9092 # production' }, 'comment'],
    [{ brokers: '::1:9092' }, 'ambiguous without brackets'],
    [{ brokers: 'https://a' }, 'HTTP URL'],
    [{ brokers: 'a:' }, 'another form'],
    [{ brokers: 'SSL://a', ssl: 'false' }, 'SSL://, which uses TLS, but `ssl` is not enabled'],
    [{ brokers: 'SASL_SSL://a' }, 'SASL_SSL://, which uses SASL, but `sasl` is not enabled'],
    [{ brokers: 'PLAINTEXT://a', ssl: true }, 'PLAINTEXT://, which does not use TLS'],
    [{ brokers: 'PLAINTEXT://a', sasl }, 'PLAINTEXT://, which does not use SASL'],
    [{ brokers: 'SSL://a,PLAINTEXT://b' }, 'brokers[1] has the scheme PLAINTEXT://'],
  ])('given the options %j, createKafkaTransport throws an error that explains the mistake', (options, cause) => {
    expect(refusal(options).message).toContain(cause);
  });

  test('when the `brokers` function returns an SSL:// address while `ssl` is off, the transport fails instead of connecting in plain text', async () => {
    await expect(resolveOptions({ brokers: () => 'SSL://a' }).bootstrap()).rejects.toThrow('`ssl` is not enabled');
  });

  test('numbers, booleans, lists and the SASL mechanism may be given as strings, even with stray white space', () => {
    const options = resolve({
      brokers,
      ssl: 'false',
      sasl: { ...sasl, mechanism: 'PLAIN\r' },
      unencryptedCredentialsTo: 'a, .internal',
      requestTimeout: '4000\r',
      allowAutoTopicCreation: 'FALSE',
    });
    expect(options).toMatchObject({
      ssl: false,
      sasl: { mechanism: 'PLAIN' },
      unencryptedCredentialsTo: ['a', '.internal'],
      requestTimeoutMs: 4_000,
      allowAutoTopicCreation: false,
    });
  });

  test.each([undefined, '', ' \r', '""'])(
    'ssl and sasl count as unset when their environment variables are %j',
    (blank) => {
      const blankSasl = { mechanism: blank, username: blank, password: blank };
      for (const sasl of [blank, blankSasl]) expect(resolve({ brokers, sasl }).sasl).toBeUndefined();
      expect(resolveOptions({ brokers, ssl: blank }).ssl).toBe(false);
      expect(resolveOptions({ brokers: 'SSL://a', ssl: blank }).ssl).toBe(true);
      expect(refusal({ brokers: 'SASL_SSL://a', sasl: blankSasl }).message).toContain('`sasl` is not enabled');
    },
  );

  test('an option that is null takes its default', () => {
    const nulls = { clientId: null, requestTimeout: null, connectionTimeoutMs: null, enforceRequestTimeout: null };
    expect(resolve({ brokers, ...nulls, ssl: null, sasl: null })).toMatchObject({
      clientId: 'sendonce',
      requestTimeoutMs: 30_000,
      connectionTimeoutMs: undefined,
      ssl: false,
    });
  });
});
