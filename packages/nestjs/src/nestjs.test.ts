import { setImmediate } from 'node:timers/promises';
import { inspect } from 'node:util';
import { PGlite } from '@electric-sql/pglite';
import {
  BadRequestException,
  type CallHandler,
  ConsoleLogger,
  type DynamicModule,
  Inject,
  Logger,
  Scope,
  UnprocessableEntityException,
  UseFilters,
  UseGuards,
  UseInterceptors,
} from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import {
  type AsyncMicroserviceOptions,
  BaseRpcExceptionFilter,
  CONTEXT,
  KafkaParser,
  MessagePattern,
  NestMicroservice,
  RpcException,
  ServerKafka,
  ServerTCP,
  Transport,
} from '@nestjs/microservices';
import { retryThenDeadLetter, retryTopicsThenDeadLetter, UnprocessableError } from '@sendonce/consumer';
import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { pgliteStore } from '@sendonce/consumer-dedup/postgres';
import { createProducer, Producer } from '@sendonce/producer-core';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { concat, EMPTY, lastValueFrom, of, Subject, throwError } from 'rxjs';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { SENDONCE_CLIENT, SendonceModule, SendonceStrategy, type SendonceStrategyOptions } from './index.ts';
import { controller, fail, type Handler, moduleOf, onEvent, serve } from './nest.testkit.ts';

// test/versions.long.test.ts runs this file with Nest 10 and 11 too.

async function start(
  controllers: ReturnType<typeof controller>[],
  optionsOf: (producer: Producer) => Partial<SendonceStrategyOptions> = () => ({}),
) {
  const cluster = createMemoryCluster({
    topics: { orders: {}, refunds: { partitions: 2 }, 'shop.retry': {}, 'shop.dlq': {} },
  });
  const imports = [SendonceModule.forRoot({ transport: () => cluster.transport() })];
  const producer = await createProducer({ transport: cluster.transport() });
  onTestFinished(() => producer.close());
  const strategy = new SendonceStrategy({
    transport: cluster.transport(),
    groupId: 'shop',
    commitIntervalMs: 1,
    onFailure: retryThenDeadLetter({ producer, topic: 'shop.dlq', attempts: 3, retryBackoffMs: 1 }),
    ...optionsOf(producer),
  });
  const app = await serve({ imports, controllers }, strategy);
  await app.listen();
  async function deliver(...records: Partial<Parameters<Producer['send']>[0]>[]) {
    await producer.sendBatch(records.map((record) => ({ topic: 'orders', value: '{"id":1}', ...record })));
    await cluster.untilConsumed('shop', { timeoutMs: 20_000 });
    return cluster.records('shop.dlq').map(({ headers }) => headers['parked-error']);
  }
  return { app, strategy, cluster, deliver };
}

const filtered = (result: () => unknown) => [onEvent('orders'), UseFilters({ catch: result })];
/** Any interceptor turns the handler's exception into a failed Observable, which Nest filters by other code. */
const intercepted = UseInterceptors({ intercept: (_: unknown, next: CallHandler) => next.handle() });

describe('SendonceStrategy', () => {
  test('gives handlers the payload and context that Nest’s Kafka transport does', async () => {
    const handle = vi.fn<Handler>();
    const other = vi.fn<Handler>();
    const { strategy, deliver } = await start([
      controller(handle, [onEvent('orders', Transport.KAFKA)]),
      controller(other, [MessagePattern('orders', Transport.TCP)]),
    ]);
    const headers = [
      ['a', '{"b":1}'],
      ['hop', 'x'],
      ['hop', 'y'],
    ] as const;
    await deliver({ key: 'k', headers, timestamp: 7 }, { value: 'text' });
    expect(handle.mock.calls.map(([payload]) => payload)).toEqual([{ id: 1 }, 'text']);
    const context = handle.mock.calls[0]![1];
    expect(context.getMessage()).toMatchObject({
      key: 'k',
      offset: '0',
      timestamp: '7',
      headers: { a: { b: 1 } },
    });
    expect(String(context.getMessage().headers!.hop)).toBe('x,y');
    expect([context.getTopic(), context.getPartition(), context.getArgByIndex(6)]).toEqual([
      'orders',
      0,
      { a: '{"b":1}' },
    ]);
    expect(context.getMessageContext().attempt).toBe(1);
    await context.getHeartbeat()();
    expect(() => context.getConsumer().pause([])).toThrow('getConsumer().pause() is not supported');
    expect(() => context.getProducer()).toThrow('Inject Producer');
    expect(other).not.toHaveBeenCalled();
    expect(strategy.unwrap().health().canHandle).toBe(true);
  });

  test('gives a tombstone the payload that this version of Nest does, or else the decoded one', async () => {
    const handle = vi.fn<Handler>();
    const nest = new ServerKafka({});
    await (await serve({ controllers: [controller(handle)] }, nest)).init();
    const message = { key: null, value: null, offset: '0', headers: {} };
    await nest.handleMessage({ topic: 'orders', partition: 0, message } as never);
    await (await start([controller(handle)])).deliver({ value: null });
    await (await start([controller(handle)], () => ({ decode: (bytes) => bytes }))).deliver({ value: null });
    const [nests, ours, decoded] = handle.mock.calls.map(([payload]) => ({ payload }));
    expect(ours).toMatchObject(nests!);
    expect(decoded).toEqual({ payload: null });
  });

  test('leaves the exceptions of other transports as they are', async () => {
    await (await start([controller(fail(new Error('ours')))])).deliver({});
    const tcp = new ServerTCP({});
    const filter = vi.fn(() => of('recovered'));
    const controllers = [
      controller(fail(new Error('secret')), [MessagePattern('plain')]),
      controller(fail(new Error('secret')), [MessagePattern('filtered'), UseFilters({ catch: filter })]),
    ];
    await (await serve({ controllers }, tcp)).init();
    const reply = async (pattern: string) => lastValueFrom(await tcp.getHandlerByPattern(pattern)!(null, 'context'));
    await expect(reply('plain')).rejects.toEqual({ status: 'error', message: 'Internal server error' });
    expect(await reply('filtered')).toBe('recovered');
  });

  test.each([
    ['a driver’s error', (error: Error) => error],
    ['an RpcException around it', (error: Error) => new RpcException(error)],
  ])('keeps the values of %s out of Nest’s own log', async (_, wrap) => {
    const refused = Object.assign(new Error('invalid input syntax for type uuid: "DE89"'), { parameters: ['DE89'] });
    const logger = { log: vi.fn(), warn: vi.fn(), error: vi.fn() };
    onTestFinished(() => Logger.overrideLogger(false));
    const { deliver } = await start([controller(fail(wrap(refused)))]);
    Logger.overrideLogger(logger);
    // Nest 10 logs no `RpcException`.
    new BaseRpcExceptionFilter().catch(wrap(refused), {} as never);
    const isLoggedByNest = inspect(logger.error.mock.calls).includes('DE89');
    logger.error.mockClear();
    await deliver({});
    expect(inspect(logger.error.mock.calls).includes('invalid input syntax for type uuid: "***"')).toBe(isLoggedByNest);
    expect(inspect([logger.error.mock.calls, logger.warn.mock.calls], { depth: 9 })).not.toContain('DE89');
  });

  test('leaves it to Nest to log every failed attempt, and warns of the first and of the dead letter', async () => {
    const logger = { log: vi.fn(), warn: vi.fn(), error: vi.fn() };
    onTestFinished(() => Logger.overrideLogger(false));
    const { deliver } = await start([controller(fail(new Error('db down')))]);
    Logger.overrideLogger(logger);
    await deliver({});
    expect(logger.error.mock.calls.map((call) => call.at(-1))).toEqual(Array(3).fill('RpcExceptionsHandler'));
    expect(logger.warn.mock.calls).toEqual([
      [expect.stringContaining('failed: db down'), 'SendonceConsumer'],
      [expect.stringContaining('dead-letter'), 'SendonceConsumer'],
    ]);
  });

  test('logs a failure as one entry', async () => {
    class Lines extends ConsoleLogger {
      readonly lines: unknown[][] = [];
      protected override printMessages(messages: unknown[]): void {
        this.lines.push(messages);
      }
    }
    const [builtIn, custom] = [new Lines(), { log: vi.fn(), warn: vi.fn(), error: vi.fn() }];
    onTestFinished(() => Logger.overrideLogger(false));
    for (const logger of [builtIn, custom]) {
      const { deliver } = await start([controller(fail(new RpcException('no')))]);
      Logger.overrideLogger(logger);
      await deliver({});
    }
    expect(builtIn.lines).toContainEqual([expect.stringContaining('failed: no')]);
    // Such as nest-winston, whose second parameter is the context.
    expect(custom.warn).toHaveBeenCalledWith(expect.stringContaining('failed: no'), 'SendonceConsumer');
  });

  test.each<[string, Handler, MethodDecorator[]?]>([
    [
      'what an async filter passes on',
      fail(new Error('db down')),
      [intercepted, ...filtered(async () => throwError(() => 'hidden'))],
    ],
    ['a throw', fail(new Error('db down'))],
    [
      'a failed Observable',
      () =>
        concat(
          of(1),
          throwError(() => new Error('db down')),
        ),
    ],
    ['a promise of a failed Observable', async () => throwError(() => new Error('db down'))],
    ['an RpcException', fail(new RpcException(new Error('db down')))],
  ])('retries %s, then dead-letters it with its own reason', async (_, handler, decorators) => {
    const handle = vi.fn(handler);
    const { deliver } = await start([controller(handle, decorators)]);
    expect(await deliver({})).toEqual([expect.stringContaining('db down')]);
    expect(handle).toHaveBeenCalledTimes(3);
  });

  const poison = new UnprocessableError('no amount');
  test.each<[string, Handler, MethodDecorator[]?, Scope?]>([
    ['the default filter', fail(poison)],
    ['an Observable', () => throwError(() => poison)],
    ['an RpcException', fail(new RpcException(poison))],
    ['a request-scoped controller', fail(poison), [onEvent('orders')], Scope.REQUEST],
    ['a filter that replaces it', fail(poison), filtered(() => throwError(() => 'hidden'))],
    ['a filter that swallows it', fail(poison), filtered(() => EMPTY)],
    ['a filter that makes it', fail(new Error('other')), filtered(() => throwError(() => poison))],
    ['a filter that throws it', fail(new Error('other')), [intercepted, ...filtered(fail(poison))]],
    ['a pipe’s status 422', fail(new UnprocessableEntityException(['no amount']))],
    ['a pipe’s BadRequestException', fail(new BadRequestException(['no id', 'no amount']))],
    ['a guard', () => {}, [onEvent('orders'), UseGuards({ canActivate: fail(poison) })]],
  ])('dead-letters an UnprocessableError at once, through %s', async (_, handler, decorators, scope) => {
    const { cluster, deliver } = await start([controller(handler, decorators, scope)]);
    expect(await deliver({})).toEqual([expect.stringContaining('no amount')]);
    expect(cluster.records('shop.dlq')[0]!.headers['parked-attempts']).toBe('1');
  });

  test('lets a filter recover, except with dedup', async () => {
    const controllers = () => [
      controller(
        fail(new Error('half done')),
        filtered(() => EMPTY),
      ),
    ];
    const record = { headers: { 'idempotency-key': 'o-1' } };
    expect(await (await start(controllers())).deliver(record)).toEqual([]);
    const dedup = createDeduplicator({ store: memoryStore(), namespace: 'shop' });
    expect(await (await start(controllers(), () => ({ dedup }))).deliver(record)).toEqual([
      expect.stringContaining('half done'),
    ]);
  });

  // PGlite compiles Postgres first, which takes long on a busy machine.
  test('applies an effect once, in the deduplicator’s transaction', { timeout: 180_000 }, async () => {
    const db = new PGlite();
    onTestFinished(() => db.close());
    await db.exec('create table booked (attempt int)');
    const store = pgliteStore({ db });
    await store.ensureSchema();
    const dedup = createDeduplicator({ store, namespace: 'shop' });
    const handle: Handler = async (_, context) => {
      const { client, attempt } = context.getMessageContext();
      await client.query('insert into booked values ($1)', [attempt]);
      return attempt === 1 ? throwError(() => new Error('later step failed')) : EMPTY;
    };
    const { deliver } = await start([controller(handle)], () => ({ dedup }));
    const record = { headers: { 'idempotency-key': 'o-1' } };
    expect(await deliver(record, record)).toEqual([]);
    expect((await db.query('select * from booked')).rows).toEqual([{ attempt: 2 }]);
  });

  test('routes a message from a retry topic to its own handler with its original position, also by a regular expression', async () => {
    const seen: string[] = [];
    const handler =
      (name: string): Handler =>
      (_, context) => {
        if (context.getMessageContext().attempt === 1) throw new Error('not yet');
        const { offset, timestamp } = context.getMessage();
        seen.push(`${name} ${context.getTopic()} ${context.getPartition()} ${offset} ${timestamp}`);
      };
    const { deliver } = await start(
      [controller(handler('one')), controller(handler('two'), [onEvent(/^ref/g)])],
      (producer) => ({
        onFailure: retryTopicsThenDeadLetter({
          producer,
          topic: 'shop.dlq',
          delays: [{ topic: 'shop.retry', afterMs: 1 }],
        }),
      }),
    );
    expect(await deliver({ timestamp: 7 }, { topic: 'refunds', partition: 1, timestamp: 8 })).toEqual([]);
    expect(seen.toSorted()).toEqual(['one orders 0 0 7', 'two refunds 1 0 8']);
  });

  test('a handler that commits by hand has its effect once, and its offset is committed only if it succeeds', async () => {
    const committed: unknown[] = [];
    const handle: Handler = async (_, context) => {
      const offset = String(Number(context.getMessage().offset) + 1);
      await context.getConsumer().commitOffsets([{ topic: 'orders', partition: 0, offset }]);
      committed.push(cluster.committedOffset('shop', 'orders', 0) === 1);
    };
    const { cluster, deliver } = await start([controller(handle)]);
    expect(await deliver({})).toEqual([]);
    expect(committed).toEqual([false]);
    expect(cluster.committedOffset('shop', 'orders', 0)).toBe(1);
  });

  test('fails if one of several handlers of a topic does', async () => {
    const failLater = () => setImmediate().then(fail(poison));
    const { deliver } = await start([controller(() => EMPTY), controller(failLater)]);
    expect(await deliver({})).toEqual([expect.stringContaining('no amount')]);
  });

  test('gives the handlers of one message one request scope', async () => {
    const seen: unknown[] = [];
    const scoped = () => {
      const Orders = controller(() => {}, undefined, Scope.REQUEST);
      class Scoped extends Orders {
        constructor(request: unknown) {
          super();
          seen.push(request);
        }
      }
      Inject(CONTEXT)(Scoped, undefined, 0);
      return Scoped as typeof Orders;
    };
    await (await start([scoped(), scoped()])).deliver({});
    expect(seen).toHaveLength(2);
    expect(seen[0]).toBe(seen[1]);
    expect(seen[0]).toMatchObject({ pattern: 'orders', data: { id: 1 } });
  });

  test.each<[string, Partial<SendonceStrategyOptions>, unknown]>([
    ['decode', { decode: (bytes) => `{"length":${bytes!.length}}` }, '{"length":8}'],
    ['parser', { parser: { keepBinary: true } }, Buffer.from('{"id":1}')],
    [
      'deserializer',
      { deserializer: { deserialize: async ({ value }) => ({ pattern: 'orders', data: value.id }) } },
      1,
    ],
  ])('the payload follows the option %s', async (_, options, payload) => {
    const handle = vi.fn<Handler>();
    await (await start([controller(handle)], () => options)).deliver({});
    expect(handle.mock.calls[0]![0]).toEqual(payload);
  });

  test.each<[string, Partial<SendonceStrategyOptions>]>([
    [
      'No @EventPattern handler matches "gone"',
      { deserializer: { deserialize: () => ({ pattern: 'gone', data: 1 }) } },
    ],
    ['maxMessageSize', { parser: { maxMessageSize: 1 } }],
  ])('dead-letters what Nest would drop, or refuses an option that it lacks: %s', async (reason, options) => {
    const delivered = start([controller(() => {})], () => options).then(({ deliver }) => deliver({}));
    if (options.parser && !('maxMessageSize' in new KafkaParser())) await expect(delivered).rejects.toThrow(reason);
    else expect(await delivered).toEqual([expect.stringContaining(reason)]);
  });

  test.each<[string, MethodDecorator[], object]>([
    ['@MessagePattern (orders)', [MessagePattern('orders')], {}],
    ['@MessagePattern ({"cmd":"sum"})', [MessagePattern({ cmd: 'sum' })], {}],
    ['No controller has an @EventPattern', [], {}],
    ['"subscribe"', [onEvent('orders')], { subscribe: { fromBeginning: true } }],
  ])('refuses to listen, naming %s', async (message, decorators, options) => {
    await expect(start([controller(() => {}, decorators)], () => options)).rejects.toThrow(message);
  });

  test('close() ends the wait for brokers', async () => {
    const cluster = createMemoryCluster({ brokers: 1 });
    cluster.broker(1).kill();
    const strategy = new SendonceStrategy({
      transport: cluster.transport(),
      groupId: 'shop',
      waitForBrokersMs: 600_000,
    });
    await (await serve({ controllers: [controller(() => {})] }, strategy)).init();
    const onListening = vi.fn();
    await Promise.all([strategy.listen(onListening), strategy.close()]);
    expect(onListening).toHaveBeenCalledWith(expect.objectContaining({ kind: 'closed' }));
  });

  test('refuses to listen after close()', async () => {
    const { app, strategy } = await start([controller(() => {})]);
    await strategy.close();
    await expect(app.listen()).rejects.toThrow('closed');
  });

  test('refuses the options that controllers replace', () => {
    const options = { transport: createMemoryCluster().transport(), groupId: 'shop', topics: ['orders'] };
    expect(() => new SendonceStrategy(options)).toThrow('no option "topics"');
  });
});

describe('SendonceModule', () => {
  describe('whose client a test overrides', () => {
    const fakeClient = () => ({ producer: {} as Producer, consume: vi.fn(), close: vi.fn(async () => {}) });
    /** Replaces the provider, as `overrideProvider(SENDONCE_CLIENT).useValue(client)` of `@nestjs/testing` does. */
    function startWith(module: DynamicModule, useValue: object) {
      const providers = module.providers!.map((each) =>
        Reflect.get(each, 'provide') === SENDONCE_CLIENT ? { provide: SENDONCE_CLIENT, useValue } : each,
      );
      const options = { logger: false, abortOnError: false } as const;
      return NestFactory.createApplicationContext(moduleOf({ imports: [{ ...module, providers }] }), options);
    }

    test.each([fakeClient(), { close: vi.fn() }])('runs no factory, and leaves that client open', async (fake) => {
      const useFactory = vi.fn(() => ({ client: fakeClient() }));
      const app = await startWith(SendonceModule.forRootAsync({ useFactory }), fake);
      expect(app.get(Producer)).toBe(Reflect.get(fake, 'producer') ?? null);
      await app.close();
      expect([useFactory.mock.calls, fake.close.mock.calls]).toEqual([[], []]);
    });

    test('still closes the client that forRoot was given', async () => {
      const client = fakeClient();
      await (await startWith(SendonceModule.forRoot({ client, closeTimeoutMs: 5 }), fakeClient())).close();
      expect(client.close.mock.calls).toEqual([[{ timeoutMs: 5 }]]);
    });
  });

  test('at shutdown, a running handler finishes and can still send; then the producer closes', async () => {
    const [started, finish] = [Promise.withResolvers<AbortSignal>(), new Subject<void>()];
    const { app, cluster } = await start([
      controller((_, context) => {
        started.resolve(context.getMessageContext().signal);
        return finish;
      }),
    ]);
    const producer = app.get(Producer);
    await producer.send({ topic: 'orders', value: 'o-1' });
    const signal = await started.promise;
    const aborted = new Promise((resolve) => signal.addEventListener('abort', resolve));
    const closed = app.close();
    await aborted;
    await producer.send({ topic: 'refunds', value: 'r-1' });
    producer.enqueue({ topic: 'refunds', value: 'r-2' });
    finish.complete();
    await closed;
    expect(cluster.committedOffset('shop', 'orders', 0)).toBe(1);
    expect(cluster.records('refunds')).toHaveLength(2);
    expect(producer.state).toBe('closed');
  });

  test('a handler can await app.close(), and its message is committed', async () => {
    const { app, cluster } = await start([controller(async (): Promise<void> => await app.close())]);
    await app.get(Producer).send({ topic: 'orders', value: 'o-1' });
    await vi.waitFor(() => expect(cluster.committedOffset('shop', 'orders', 0)).toBe(1), { timeout: 10_000 });
  });

  // Nest 10 has no async options.
  test.runIf('resolveAsyncOptions' in NestMicroservice.prototype)('provides the producer to the strategy', async () => {
    const cluster = createMemoryCluster({ topics: { orders: {}, dlq: {} } });
    const imports = [SendonceModule.forRoot({ transport: cluster.transport() })];
    const root = moduleOf({ imports, controllers: [controller(fail(new UnprocessableError('no amount')))] });
    const app = await NestFactory.createMicroservice<AsyncMicroserviceOptions>(root, {
      logger: false,
      abortOnError: false,
      inject: [Producer],
      useFactory: (producer: Producer) => {
        const onFailure = retryThenDeadLetter({ producer, topic: 'dlq' });
        return {
          strategy: new SendonceStrategy({
            transport: cluster.transport(),
            groupId: 'shop',
            commitIntervalMs: 1,
            onFailure,
          }),
        };
      },
    });
    onTestFinished(() => app.close());
    await app.listen();
    await app.get(Producer).send({ topic: 'orders', value: 'o-1' });
    await cluster.untilConsumed('shop', { timeoutMs: 20_000 });
    expect(cluster.records('dlq')).toMatchObject([{ value: 'o-1' }]);
  });

  test.each([
    [0, 25_000],
    [12_000, 13_000],
    [60_000, 5_000],
  ])('after a strategy that took %i ms to close, the client gets %i ms', async (tookMs, timeoutMs) => {
    const now = vi.spyOn(performance, 'now').mockReturnValue(0);
    onTestFinished(() => now.mockRestore());
    const consumer = { close: () => void now.mockReturnValue(tookMs) };
    const client = { producer: {} as Producer, consume: async () => consumer, close: vi.fn(async () => {}) };
    const strategy = new SendonceStrategy({ client, groupId: 'shop' } as never);
    const imports = [SendonceModule.forRoot({ client })];
    const app = await serve({ imports, controllers: [controller(() => {})] }, strategy);
    await app.listen();
    await app.close();
    expect(client.close).toHaveBeenCalledWith({ timeoutMs });
  });

  test.each([
    [undefined, 20_000],
    [60_000, 60_000],
  ])('with drainTimeoutMs %s, the strategy gives its consumer %i ms', async (given, drainTimeoutMs) => {
    const client = { producer: {} as Producer, consume: vi.fn(), close: vi.fn(async () => {}) };
    const strategy = new SendonceStrategy({ client, groupId: 'shop', drainTimeoutMs: given } as never);
    await (await serve({ controllers: [controller(() => {})] }, strategy)).listen();
    expect(client.consume.mock.calls[0]![0]).toMatchObject({ drainTimeoutMs });
  });

  test('gives up on pending records after closeTimeoutMs', async () => {
    const imports = [SendonceModule.forRoot({ transport: createMemoryCluster().transport(), closeTimeoutMs: 1 })];
    const app = await NestFactory.createApplicationContext(moduleOf({ imports }), {
      logger: false,
      abortOnError: false,
    });
    const refused = expect(app.get(Producer).send({ topic: 'missing', value: 'a' })).rejects.toMatchObject({
      code: 'PRODUCER_CLOSED',
    });
    await app.close();
    await refused;
  });

  test('takes its options from other providers, and provides the producer to every module', async () => {
    const cluster = createMemoryCluster({ topics: { orders: {} } });
    class Checkout {
      readonly producer: Producer;
      constructor(producer: Producer) {
        this.producer = producer;
      }
    }
    Inject(Producer)(Checkout, undefined, 0);
    const config = moduleOf({ providers: [{ provide: 'cluster', useValue: cluster }], exports: ['cluster'] });
    const sendonce = SendonceModule.forRootAsync({
      imports: [config],
      inject: ['cluster'],
      useFactory: async (given: typeof cluster) => ({ transport: given.transport() }),
    });
    const app = await NestFactory.createApplicationContext(
      moduleOf({ imports: [sendonce, moduleOf({ providers: [Checkout] })] }),
      { logger: false, abortOnError: false },
    );
    app.get(Checkout).producer.enqueue({ topic: 'orders', value: 'o-1' });
    await app.close();
    expect(cluster.records('orders')).toMatchObject([{ value: 'o-1' }]);
    expect(() => SendonceModule.forRootAsync({ useClass: Checkout } as never)).toThrow('"useClass"');
  });
});

test('two applications in one process may be members of one group', async () => {
  const cluster = createMemoryCluster({ topics: { orders: { partitions: 2 } } });
  for (const _ of [1, 2]) {
    const strategy = new SendonceStrategy({ transport: cluster.transport(), groupId: 'shop', logger() {} });
    await (await serve({ controllers: [controller(() => {})] }, strategy)).listen();
    expect(strategy.unwrap().groupId).toBe('shop');
  }
});
