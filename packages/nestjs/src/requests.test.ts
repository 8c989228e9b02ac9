import { PGlite } from '@electric-sql/pglite';
import { BadRequestException, Logger, UseFilters } from '@nestjs/common';
import { ClientKafka, KafkaRetriableException, MessagePattern, RpcException } from '@nestjs/microservices';
import { createClient } from '@sendonce/client';
import { retryThenDeadLetter, retryTopicsThenDeadLetter, UnprocessableError } from '@sendonce/consumer';
import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { createProducer, Producer } from '@sendonce/producer-core';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { concat, EMPTY, NEVER, type Observable, of, Subject, throwError } from 'rxjs';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { SENDONCE_CLIENT, SendonceModule, SendonceStrategy, type SendonceStrategyOptions } from './index.ts';
import { controller, fail, type Handler, onEvent, serve } from './nest.testkit.ts';

const onRequest = MessagePattern as (pattern: string | RegExp) => MethodDecorator;
const internalError = { status: 'error', message: 'Internal server error' };
const topics = { sum: {}, 'sum.reply': { partitions: 3 }, orders: {}, retry1: {}, retry2: {}, dlq: {} };
const dedupWith = (keepResult = false) => createDeduplicator({ store: memoryStore(), namespace: 'shop', keepResult });
const keyed = (value: unknown, key = 'r-1') => ({ value, headers: { 'idempotency-key': key } });

/** What a caller receives, up to the completion or the error. */
function received(responses: Observable<unknown>): Promise<unknown[]> {
  const values: unknown[] = [];
  return new Promise((resolve) => {
    responses.subscribe({
      next: (value) => values.push(value),
      error: (error) => resolve([...values, { error }]),
      complete: () => resolve(values),
    });
  });
}

type Cluster = ReturnType<typeof createMemoryCluster>;
type OptionsOf = (producer: Producer, cluster: Cluster) => Partial<SendonceStrategyOptions> | Promise<object>;

async function start(handle: Handler, optionsOf: OptionsOf = () => ({}), decorators = [onRequest('sum')]) {
  const cluster = createMemoryCluster({ brokers: 1, topics });
  const producer = await createProducer({ transport: cluster.transport(), maxRequestSize: 10_000 });
  onTestFinished(() => producer.close({ timeoutMs: 0 }));
  const strategy = new SendonceStrategy({
    transport: cluster.transport(),
    groupId: 'shop',
    commitIntervalMs: 1,
    producer,
    onFailure: retryThenDeadLetter({ producer, topic: 'dlq', attempts: 3, retryBackoffMs: 1 }),
    ...(await optionsOf(producer, cluster)),
  });
  const app = await serve({ controllers: [controller(handle, decorators)] }, strategy);
  await app.listen();
  /** Without `ClientKafka`, to choose the headers. */
  const request = (headers: Record<string, string> = {}) =>
    producer.send({
      topic: 'sum',
      value: '[1,2]',
      headers: { kafka_correlationId: 'c-1', kafka_replyTopic: 'sum.reply', ...headers },
    });
  const consumed = () => cluster.untilConsumed('shop', { timeoutMs: 20_000 });
  return { app, strategy, cluster, producer, request, consumed };
}

async function callerOf(cluster: Cluster) {
  const address = await cluster.listen();
  onTestFinished(() => address.close());
  const caller = new ClientKafka({
    client: { brokers: [...address.brokers], logLevel: 0 },
    consumer: { groupId: 'caller', maxWaitTimeInMs: 20 },
    subscribe: { fromBeginning: true },
  });
  caller.subscribeToResponseOf('sum');
  onTestFinished(() => caller.close());
  await caller.connect();
  return caller;
}

async function startWithCaller(...args: Parameters<typeof start>) {
  const started = await start(...args);
  const caller = await callerOf(started.cluster);
  return { ...started, caller, send: (data: unknown = [1, 2]) => received(caller.send('sum', data)) };
}

beforeAll(() => void vi.stubEnv('KAFKAJS_NO_PARTITIONER_WARNING', '1'));
afterAll(() => void vi.unstubAllEnvs());

describe('replies to ClientKafka', () => {
  const modes: [string, OptionsOf][] = [
    ['no store', () => ({})],
    ['dedup', () => ({ dedup: dedupWith() })],
    [
      'transactions',
      async (_, cluster) => {
        const transactions = await createProducer({
          transport: cluster.transport(),
          transactionalId: 't',
        });
        onTestFinished(() => transactions.close({ timeoutMs: 0 }));
        return { transactions };
      },
    ],
  ];

  test.each(modes)(
    'with %s, values and errors arrive as from Nest’s transport, without retries',
    async (mode, options) => {
      const denied = { error: { status: 'error', message: 'denied' } };
      const failing = () =>
        concat(
          of('a'),
          throwError(() => new RpcException('denied')),
        );
      const cases: Record<string, [handler: () => unknown, expected: unknown[]]> = {
        value: [() => ({ sum: 3 }), [{ sum: 3 }]],
        promise: [async () => 'three', ['three']],
        record: [() => ({ key: 'k', value: 'three', headers: { 'kafka_nest-err': 'copied' } }), ['three']],
        nothing: [() => {}, [null]],
        empty: [() => EMPTY, [null]],
        several: [async () => of('a', 'b', 'c'), ['a', 'b', 'c']],
        rpc: [fail(new RpcException('denied')), [denied]],
        object: [fail(new RpcException({ code: 7 })), [{ error: { code: 7 } }]],
        secret: [fail(new Error('password')), [{ error: internalError }]],
        text: [fail('password'), [{ error: internalError }]],
        invalid: [fail(new BadRequestException('no amount')), [{ error: internalError }]],
        // A value whose effect is rolled back is not sent.
        failing: [failing, mode === 'no store' ? ['a', denied] : [denied]],
      };
      const handle = vi.fn<Handler>((name) => cases[name as string]![0]());
      const { cluster, send, consumed } = await startWithCaller(handle, options);
      const names = Object.keys(cases);
      const replies = await Promise.all(names.map(async (name) => [name, await send(keyed(name, name))]));
      expect(replies).toEqual(names.map((name) => [name, cases[name]![1]]));
      await consumed();
      expect(handle).toHaveBeenCalledTimes(names.length);
      expect(cluster.records('dlq')).toEqual([]);
    },
  );

  test('sends a stream’s values before it completes', async () => {
    const stream = new Subject<string>();
    const { caller } = await startWithCaller(() => concat(of('first'), stream));
    const responses = new Subject<unknown>();
    const all = received(responses);
    responses.subscribe((value) => value === 'first' && [stream.next('last'), stream.complete()]);
    caller.send('sum', 1).subscribe(responses);
    expect(await all).toEqual(['first', 'last']);
  });

  test.each<[string, OptionsOf]>([
    ['in place', () => ({})],
    [
      'through retry topics',
      (producer) => {
        const delays = [1, 2].map((afterMs) => ({ topic: `retry${afterMs}`, afterMs }));
        return { onFailure: retryTopicsThenDeadLetter({ producer, topic: 'dlq', delays }) };
      },
    ],
  ])('retries a KafkaRetriableException %s, and replies with an error once it is dead-lettered', async (_, options) => {
    const { cluster, send } = await startWithCaller((name, context) => {
      if (name === 'poison') throw new UnprocessableError('no amount');
      if (name === 'never' || context.getMessageContext().attempt === 1) throw new KafkaRetriableException('busy');
      return 'done';
    }, options);
    expect(await send('later')).toEqual(['done']);
    expect(await send('never')).toEqual([{ error: internalError }]);
    expect(await send('poison')).toEqual([{ error: internalError }]);
    expect(cluster.records('dlq').map(({ value }) => value)).toEqual(['never', 'poison']);
    expect(cluster.records('sum.reply')).toHaveLength(3);
  });

  test.each([
    [true, ['a', Buffer.from([0, 255])]],
    [false, [{ error: expect.objectContaining({ code: 'DUPLICATE_REQUEST' }) }]],
  ])('with keepResult %s, a duplicate gets a reply and has no effect', async (keepResult, expected) => {
    const handle = vi.fn(() => of('a', Buffer.from([0, 255])));
    const { send } = await startWithCaller(handle, () => ({ dedup: dedupWith(keepResult) }));
    expect(await send(keyed(1))).toEqual(['a', Buffer.from([0, 255])]);
    expect(await send(keyed(1))).toEqual(expected);
    expect(await send(keyed('conflicting payload'))).toEqual([{ error: internalError }]);
    expect(handle).toHaveBeenCalledTimes(1);
  });

  test('with dedup, a filter’s response is sent, but the key is not recorded', async () => {
    const handle = vi.fn<Handler>(() => 'done').mockImplementationOnce(fail(new Error('half done')));
    const decorators = [onRequest('sum'), UseFilters({ catch: () => of({ ok: false }) })];
    const { send } = await startWithCaller(handle, () => ({ dedup: dedupWith() }), decorators);
    expect(await send(keyed(1))).toEqual([{ ok: false }]);
    expect(await send(keyed(1))).toEqual(['done']);
  });

  test('a value that cannot be sent ends the stream with an error, and the handler is not repeated', async () => {
    const handle = vi.fn<Handler>((name) => of('a', name === 'large' ? 'x'.repeat(20_000) : { size: 1n }, 'c'));
    const { send } = await startWithCaller(handle);
    for (const name of ['large', 'not JSON']) expect(await send(name)).toEqual(['a', { error: internalError }]);
    expect(handle).toHaveBeenCalledTimes(2);
  });
});

describe('requests', () => {
  test('the reply has the partition and correlation ID of its request, and comes from the serializer', async () => {
    const serializer = { serialize: async (value: unknown) => ({ key: 'k', value: `=${value}`, headers: { a: 'b' } }) };
    const { app, cluster, request, consumed } = await start(
      () => 3,
      () => ({ serializer }),
    );
    await request({ kafka_replyPartition: '2' });
    await consumed();
    await app.close();
    expect(cluster.records('sum.reply')).toMatchObject([
      { partition: 2, key: 'k', value: '=3', headers: { a: 'b', kafka_correlationId: 'c-1' } },
    ]);
  });

  test.each([
    [{ kafka_replyTopic: 'missing' }],
    [{ kafka_replyTopic: 'not a name' }],
    [{ kafka_replyPartition: 'first' }],
    [{ kafka_replyTopic: 'sum' }],
    [{ kafka_correlationId: '' }],
  ])('with %o there is no reply, and the partition continues', async (headers) => {
    const handle = vi.fn(() => 3);
    const { cluster, producer, request, consumed } = await start(handle);
    await request(headers);
    await request({ kafka_correlationId: 'c-2' });
    await consumed();
    await vi.waitFor(() => expect(cluster.records('sum.reply')).toHaveLength(1), { timeout: 10_000 });
    await producer.close({ timeoutMs: 0 });
    expect(cluster.records('sum.reply')).toMatchObject([{ headers: { kafka_correlationId: 'c-2' } }]);
    expect(cluster.records('sum')).toHaveLength(2);
    expect(handle).toHaveBeenCalledTimes(2);
  });

  test('logs a reply that cannot be sent', async () => {
    const { app, request, consumed } = await start(() => 'x'.repeat(20_000));
    const logger = { log: vi.fn(), warn: vi.fn(), error: vi.fn() };
    Logger.overrideLogger(logger);
    onTestFinished(() => Logger.overrideLogger(false));
    await request();
    await consumed();
    await app.close();
    expect(logger.error.mock.calls).toMatchObject([
      expect.arrayContaining([expect.stringContaining('"sum.reply" was not sent')]),
    ]);
  });

  test('refuses messagesPerTransaction, whose commits it would not see', async () => {
    const options = () => ({ dedup: dedupWith(), messagesPerTransaction: 2 });
    await expect(start(() => 3, options)).rejects.toThrow('cannot share a transaction');
  });

  test('an event handler does not reply', async () => {
    const { app, cluster, request, consumed } = await start(() => 3, undefined, [onEvent('sum')]);
    await request();
    await consumed();
    await app.close();
    expect(cluster.records('sum.reply')).toEqual([]);
  });

  test('a regular expression does not subscribe to the replies', async () => {
    const { app, strategy, cluster, request, consumed } = await start(() => 3, undefined, [onRequest(/^su|other/)]);
    await request();
    await consumed();
    expect(strategy.unwrap().assignment).toEqual([{ topic: 'sum', partition: 0 }]);
    await app.close();
    expect(cluster.records('sum.reply')).toHaveLength(1);
  });

  test.each([
    ['finishes gets all its replies', () => of('a', 'b', 'c'), ['a', 'b', 'c']],
    ['is aborted is left to the next owner', () => throwError(() => new Error('aborted')), []],
  ])('at shutdown, a request that %s', async (_, afterAbort, expected) => {
    const started = Promise.withResolvers<void>();
    const { app, cluster, request } = await start(async (_, context) => {
      started.resolve();
      await new Promise((resolve) => context.getMessageContext().signal.addEventListener('abort', resolve));
      return afterAbort();
    });
    await request({ kafka_replyPartition: '0' });
    await started.promise;
    await app.close();
    expect(cluster.records('sum.reply').map(({ value }) => value)).toEqual(expected);
    expect(cluster.committedOffset('shop', 'sum', 0) === 1).toBe(expected.length > 0);
  });
});

describe('with a client', () => {
  // PGlite compiles Postgres first, which takes long on a busy machine.
  test('a request has one charge, effect and event, and a reply after the commit', { timeout: 180_000 }, async () => {
    const cluster = createMemoryCluster({ brokers: 1, topics });
    const db = new PGlite();
    onTestFinished(() => db.close());
    await db.exec('create table booked (id text unique deferrable initially deferred)');
    const client = await createClient({ kafka: cluster, postgres: db, logger: () => {} });
    // The retriable error passes Nest's filters, and uses no attempt.
    const charge = vi.fn().mockRejectedValueOnce(Object.assign(new Error('503'), { retriable: true }));
    const handle: Handler = async (payload, context) => {
      const own = context.getMessageContext();
      await own.call('charge', charge);
      // The first attempt fails at its commit.
      for (const id of own.attempt === 1 ? ['same', 'same'] : [`${context.getTopic()} ${payload}`])
        await own.client.query('insert into booked values ($1)', [id]);
      await own.publish({ topic: 'orders', value: 'booked' });
      return { attempt: own.attempt };
    };
    const strategy = new SendonceStrategy({
      client,
      groupId: 'shop',
      dedup: { keepResult: true, key: (message) => String(message.value) },
      deadLetterTopic: 'dlq',
      retryDelaysMs: [1],
    });
    const imports = [SendonceModule.forRootAsync({ useFactory: async () => ({ client }) })];
    const app = await serve({ imports, controllers: [controller(handle, [onRequest('sum')])] }, strategy);
    await app.listen();
    expect(app.get(SENDONCE_CLIENT)).toBe(client);
    expect(app.get(Producer)).toBe(client.producer);
    const caller = await callerOf(cluster);
    for (let sent = 0; sent < 2; sent++) expect(await received(caller.send('sum', 'r-1'))).toEqual([{ attempt: 2 }]);
    await app.close();
    expect(client.health().state).toBe('closed');
    expect((await db.query('select * from booked')).rows).toEqual([{ id: 'sum r-1' }]);
    expect(cluster.records('orders')).toHaveLength(1);
    expect(charge).toHaveBeenCalledTimes(2);
  });

  test('an event in a former retry topic reaches the handler of its own topic', async () => {
    const kafka = createMemoryCluster({ topics });
    const client = await createClient({ kafka, logger: () => {} });
    onTestFinished(() => client.close());
    const shop = { groupId: 'shop', deadLetterTopic: 'dlq' };
    const handle = () => Promise.reject(new Error('not yet'));
    const old = await client.consume({ ...shop, topics: ['orders'], retryDelaysMs: [600_000], handle });
    await client.publish({ topic: 'orders', value: 'a' });
    await vi.waitFor(() => expect(kafka.records('shop.retry-1')).toHaveLength(1), 20_000);
    await old.close();
    const seen: string[] = [];
    const controllers = [controller((_, context) => void seen.push(context.getTopic()), [onEvent('orders')])];
    await (await serve({ controllers }, new SendonceStrategy({ ...shop, client }))).listen();
    await client.idle();
    expect(seen).toEqual(['orders']);
  });

  test('the strategy consumes and replies with a client that the module builds later', async () => {
    const kafka = createMemoryCluster({ brokers: 1, topics });
    const useFactory = async () => ({ client: await createClient({ kafka, logger: () => {} }) });
    const strategy = new SendonceStrategy({ client: () => app.get(SENDONCE_CLIENT), groupId: 'shop' });
    const controllers = [controller(() => 'done', [onRequest('sum')])];
    const app = await serve({ imports: [SendonceModule.forRootAsync({ useFactory })], controllers }, strategy);
    await app.listen();
    expect(await received((await callerOf(kafka)).send('sum', 'r-1'))).toEqual(['done']);
  });

  test('a client refuses a failed handler’s other branch, and a handler of the group’s dead letters', async () => {
    const kafka = createMemoryCluster({ brokers: 1, topics: { orders: {}, parcels: {}, dlq: {} } });
    const client = await createClient({ kafka, logger: () => {} });
    const retried = Promise.withResolvers<void>();
    const handle: Handler = async (_, context) => {
      await client.publish({ topic: 'parcels', value: 'early' });
      const late = retried.promise.then(() => client.publish({ topic: 'parcels', value: 'late' }));
      const isFirst = context.getMessageContext().attempt === 1;
      await Promise.all([late, isFirst ? Promise.reject(new Error('down')) : retried.resolve()]);
    };
    const listen = async (topic: string) => {
      const metadata = {
        imports: [SendonceModule.forRoot({ client })],
        controllers: [controller(handle, [onEvent(topic)])],
      };
      await (await serve(metadata, new SendonceStrategy({ client, groupId: 'shop', deadLetterTopic: 'dlq' }))).listen();
    };
    await expect(listen('dlq')).rejects.toThrow('cannot read its own dead-letter topic');
    await listen('orders');
    await client.publish({ topic: 'orders', value: 'order-1' });
    await client.idle();
    const byKey = new Map(kafka.records('parcels').map(({ headers, value }) => [headers['idempotency-key'], value]));
    expect([...byKey.values()]).toEqual(['early', 'late']);
  });

  test('a strategy without a client refuses a handler of the group’s dead letters too', async () => {
    await expect(start(vi.fn(), undefined, [onEvent('dlq')])).rejects.toThrow('cannot read its own dead-letter topic');
  });

  test('a read-only client serves events, and a handler that would reply is refused at the start', async () => {
    const kafka = createMemoryCluster({ brokers: 1, topics });
    const listen = async (handle: Handler, decorator: MethodDecorator) => {
      const client = await createClient({ kafka, readOnlyKafka: true, logger: () => {} });
      const metadata = {
        imports: [SendonceModule.forRoot({ client })],
        controllers: [controller(handle, [decorator])],
      };
      await (await serve(metadata, new SendonceStrategy({ client, groupId: 'shop' }))).listen();
    };
    const handle = vi.fn();
    await expect(listen(handle, onRequest('sum'))).rejects.toMatchObject({
      fields: ['@MessagePattern', 'readOnlyKafka'],
    });
    await listen(handle, onEvent('orders'));
    await using shop = await createClient({ kafka, logger: () => {} });
    await shop.publish({ topic: 'orders', value: 'placed' });
    await kafka.untilConsumed('shop', { timeoutMs: 20_000 });
    expect(handle).toHaveBeenCalledExactlyOnceWith('placed', expect.anything());
  });

  test('close() ends the wait for brokers, and options of the parts are refused', async () => {
    const cluster = createMemoryCluster({ brokers: 1, topics });
    const client = await createClient({ kafka: cluster, logger: () => {} });
    onTestFinished(() => client.close({ timeoutMs: 0 }));
    const controllers = [controller(() => NEVER)];
    const options = { client, transport: cluster.transport() };
    await expect(
      serve({ imports: [SendonceModule.forRoot(options)] }, new SendonceStrategy({ client, groupId: 'a' })),
    ).rejects.toThrow('"transport"');
    cluster.broker(1).kill();
    const strategy = new SendonceStrategy({ client, groupId: 'shop', waitForBrokersMs: 600_000 });
    await (await serve({ controllers }, strategy)).init();
    const onListening = vi.fn();
    await Promise.all([strategy.listen(onListening), strategy.close()]);
    expect(onListening).toHaveBeenCalledWith(expect.objectContaining({ kind: 'closed' }));
  });
});
