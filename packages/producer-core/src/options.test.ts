import { ConfigError } from '@sendonce/foundation';
import type { Transport } from '@sendonce/kafka-protocol/transport';
import { describe, expect, test } from 'vitest';
import { type ProducerOptions, resolveOptions } from './options.ts';
import { guaranteesOf, startupReport } from './status/guarantees.ts';
import { bench } from './testkit/producer.testkit.ts';

const transport: Transport = {
  connect: async () => {},
  close: async () => {},
  metadata: async () => ({ brokers: [], topics: [] }),
  initProducerId: async () => ({ producerId: 1n, epoch: 0 }),
  produce: async () => [],
};

function refusal(options: object): ConfigError {
  try {
    resolveOptions({ transport, ...options } as ProducerOptions);
  } catch (error) {
    if (error instanceof ConfigError) return error;
    throw error;
  }
  throw new Error('the options were taken');
}

describe('producer options', () => {
  test.each([{ requestTimeoutMs: 30_000 }, { idempotence: false }])(
    'T4: with the options %o, the producer tells the transport to wait the full request timeout for a produce response (mayBeThrottled: true)',
    async (options) => {
      const { producer, runtime, transport: scripted } = await bench(options);
      producer.enqueue({ topic: 'payments', value: 'a' }, () => {});
      await runtime.settle();
      expect(scripted.only().request.mayBeThrottled).toBe(true);
    },
  );

  test('when only a transport is given, every other option has its documented default', () => {
    const { transport: _transport, runtime: _runtime, ...defaults } = resolveOptions({ transport });
    expect(defaults).toEqual({
      clientId: 'sendonce',
      idempotence: true,
      mayBeThrottled: false,
      acks: 'all',
      maxInFlight: 5,
      lingerMs: 5,
      batchSize: 262_144,
      maxRequestSize: 1_048_576,
      bufferMemory: 33_554_432,
      maxBlockMs: 60_000,
      minAttempts: 0,
      waitForBrokersMs: 0,
      requestTimeoutMs: 30_000,
      deliveryTimeoutMs: 120_000,
      retryBackoffMs: 100,
      retryBackoffMaxMs: 1_000,
      metadataMaxAgeMs: 300_000,
      producerIdExpirationMs: 86_400_000,
      compression: 'none',
      partitioner: undefined,
      idempotencyKey: undefined,
      hooks: {},
      logger: undefined,
      transactionalId: undefined,
      transactionTimeoutMs: 60_000,
      extendsTransactionTimeout: true,
    });
  });

  test.each<[object, object]>([
    [{ acks: -1 }, { acks: 'all' }],
    [{ acks: '-1' }, { acks: 'all' }],
    [
      { acks: '1', idempotence: 'false' },
      { acks: 'leader', idempotence: false },
    ],
    [{ acks: 0, idempotence: false }, { acks: 'none' }],
    [{ compression: 'GZIP' }, { compression: 'gzip' }],
    [
      { batchSize: '16384', lingerMs: '20' },
      { batchSize: 16_384, lingerMs: 20 },
    ],
    [{ producerIdExpirationMs: Number.POSITIVE_INFINITY }, { producerIdExpirationMs: Number.POSITIVE_INFINITY }],
  ])('when given the options %o, the producer normalises them to %o', (given, expected) => {
    expect(resolveOptions({ transport, ...given })).toMatchObject(expected);
  });

  test.each([
    ['maxInFlight', 0],
    ['maxInFlight', 2.5],
    ['maxInFlight', 'five'],
    ['lingerMs', -1],
    ['lingerMs', Number.NaN],
    ['requestTimeoutMs', Number.POSITIVE_INFINITY],
    ['requestTimeoutMs', 0],
    ['deliveryTimeoutMs', null],
    ['retryBackoffMs', '100ms'],
    ['batchSize', -5],
    ['bufferMemory', 1.5],
    ['maxBlockMs', {}],
    ['acks', 'most'],
    ['acks', 2],
    ['idempotence', 'yes'],
    ['clientId', ''],
    ['compression', 'brotli'],
    ['compression', { name: 'mine' }],
    ['partitioner', 'random'],
    ['idempotencyKey', 'payment-id'],
    ['idempotencyKey', null],
    ['logger', { info() {} }],
    ['runtime', {}],
    ['transport', {}],
    ['transport', null],
  ])("when the option '%s' is set to %j, validation throws a ConfigError that names the option", (name, value) => {
    const error = refusal({ [name]: value });
    expect(error.fields).toEqual([name]);
    expect(error.message).toContain(name);
    expect(error.message).not.toContain('[object Object]');
  });

  test.each([
    ['no id', { name: 'mine' }, 'compression.id', 'undefined'],
    ['an unknown id', { name: 'mine', id: 9 }, 'compression.id', '9'],
    ['the id 0 (no compression)', { name: 'mine', id: 0 }, 'compression.id', '0'],
    ['a string as its id', { name: 'mine', id: 'gzip' }, 'compression.id', '"gzip"'],
    ['no name', { id: 1 }, 'compression.name', 'undefined'],
  ])(
    'a custom compression codec with %s is rejected with a ConfigError that names the field',
    (_what, codec, field, shown) => {
      const bytes = (given: Uint8Array) => given;
      const error = refusal({ compression: { ...codec, compress: bytes, decompress: bytes } });
      expect(error.fields).toEqual([field]);
      expect(error.message).toContain(`not ${shown}.`);
    },
  );

  test('an unknown option is refused, and the error names the option that replaces it', () => {
    const error = refusal({ retries: 5 });
    expect(error.message).toContain('no option "retries"');
    expect(error.message).toContain('deliveryTimeoutMs');
  });

  test('validation throws a ConfigError for an unknown hook name, and for a hook that is not a function', () => {
    expect(refusal({ hooks: { onSent() {} } }).message).toContain('no option "onSent"');
    expect(refusal({ hooks: { onEvent: 1 } }).fields).toEqual(['hooks.onEvent']);
  });

  test('a missing options object or a missing transport is a ConfigError', () => {
    expect(() => resolveOptions(undefined as unknown as ProducerOptions)).toThrow(ConfigError);
    expect(() => resolveOptions({} as ProducerOptions)).toThrow('transport is missing');
  });

  test.each([
    [{ acks: 'leader' }, 'acks', 'idempotence'],
    [{ acks: 'none' }, 'acks', 'idempotence'],
    [{ maxInFlight: 6 }, 'maxInFlight', 'idempotence'],
    [{ deliveryTimeoutMs: 1_000, requestTimeoutMs: 2_000 }, 'deliveryTimeoutMs', 'requestTimeoutMs'],
    [{ retryBackoffMs: 500, retryBackoffMaxMs: 100 }, 'retryBackoffMaxMs', 'retryBackoffMs'],
    [{ batchSize: 2_000, maxRequestSize: 1_000 }, 'batchSize', 'maxRequestSize'],
    [{ bufferMemory: 8_192, maxRequestSize: 16_384 }, 'bufferMemory', 'maxRequestSize'],
  ])(
    'C5, C15: when given the conflicting options %j, validation throws an error that names both options and suggests a fix',
    (options, first, second) => {
      const error = refusal(options);
      expect(error.fields).toEqual([first, second]);
      expect(error.message).toContain(first);
      expect(error.message).toContain(second);
      expect(error.message).toMatch(/Write|Raise|Lower/);
    },
  );

  test('C15: idempotence is disabled only by an explicit idempotence: false', () => {
    expect(resolveOptions({ transport, idempotence: false, acks: 'leader', maxInFlight: 20 }).idempotence).toBe(false);
    expect(resolveOptions({ transport, ...({ idempotence: undefined } as object) }).idempotence).toBe(true);
  });
});

describe('the guarantees that a producer reports', () => {
  test('with the default options, the producer promises exactly-once delivery within its own lifetime (exactlyOncePerSession), and lists the limits of that promise', () => {
    const guarantees = guaranteesOf(resolveOptions({ transport }));
    expect(guarantees).toMatchObject({ exactlyOncePerSession: true, ordered: true, acks: 'all', maxInFlight: 5 });
    expect(guarantees.limits.join(' ')).toContain('new session');
    expect(guarantees.limits.join(' ')).toContain('producerIdExpirationMs');
    expect(guarantees.limits.join(' ')).toMatch(/min\.insync\.replicas=1.*lost/);
    expect(startupReport(resolveOptions({ transport, clientId: 'payments' }))).toBe(
      'sendonce producer payments: idempotence on, acks all, maxInFlight 5.',
    );
    const open = Object.assign(Object.create(transport), { limits: ['Anybody can read this.'] });
    expect(startupReport(resolveOptions({ transport: open }))).toContain('Anybody can read this.');
  });

  test('C19: the producer does not promise exactly-once delivery if producerIdExpirationMs is not above deliveryTimeoutMs', () => {
    const reported = (producerIdExpirationMs: number) =>
      guaranteesOf(resolveOptions({ transport, producerIdExpirationMs, deliveryTimeoutMs: 60_000 }));
    expect(reported(60_001).exactlyOncePerSession).toBe(true);
    const weak = reported(60_000);
    expect(weak.exactlyOncePerSession).toBe(false);
    expect(weak.promises.join(' ')).not.toMatch(/exactly once|at most once/);
    expect(weak.limits[0]).toMatch(/producerIdExpirationMs.*deliveryTimeoutMs.*twice.*Raise/);
  });

  test('with idempotence: false, the producer warns of duplicated, reordered and lost records', () => {
    const guarantees = guaranteesOf(resolveOptions({ transport, idempotence: false, acks: 'none', maxInFlight: 5 }));
    expect(guarantees).toMatchObject({ exactlyOncePerSession: false, ordered: false });
    expect(guarantees.limits.join(' ')).toMatch(/twice.*order.*lost/);
    expect(startupReport(resolveOptions({ transport, idempotence: false, acks: 'leader' }))).toMatch(
      /idempotence OFF.*twice.*order.*lost/,
    );
  });
});
