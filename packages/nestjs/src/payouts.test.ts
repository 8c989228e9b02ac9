/** `NotYetError`, `rateLimit` and `onGiveUp` under Nest. */
import { PGlite } from '@electric-sql/pglite';
import { UseFilters, UseInterceptors } from '@nestjs/common';
import { MessagePattern, RpcException } from '@nestjs/microservices';
import { createClient, NotYetError, UnprocessableError } from '@sendonce/client';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { catchError, defer, type Observable, of, retry, throwError } from 'rxjs';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { SendonceStrategy } from './index.ts';
import { controller, fail, type Handler, onEvent, serve } from './nest.testkit.ts';

const db = new PGlite();
// PGlite compiles Postgres first, which takes long on a busy machine.
beforeAll(() => db.exec('CREATE TABLE ledger (entry text)'), 180_000);
afterAll(() => db.close());

const book =
  (entry: string): Handler =>
  (_, context) =>
    context.getMessageContext().client.query('INSERT INTO ledger VALUES ($1)', [entry]);
const closed = () => new NotYetError('The bank is closed.', { delayMs: 3_600_000 });
const piping = (operator: (source: Observable<unknown>) => Observable<unknown>) =>
  UseInterceptors({ intercept: (_: unknown, next: { handle(): Observable<unknown> }) => next.handle().pipe(operator) });
const filtering = (response: () => Observable<unknown>) => UseFilters({ catch: response });
const unprocessable = () => throwError(() => new UnprocessableError('Failed.'));

/** An event has one attempt, so a wait that counted as a failure would leave a dead letter. */
async function start(controllers: ReturnType<typeof controller>[], options: object = {}) {
  await db.exec('TRUNCATE ledger');
  const kafka = createMemoryCluster({ brokers: 1, topics: { orders: {}, 'orders.reply': {}, dlq: {} } });
  const client = await createClient({ kafka, postgres: db, logger: () => {} });
  onTestFinished(() => client.close());
  const groupId = crypto.randomUUID();
  const strategy = new SendonceStrategy({ client, groupId, deadLetterTopic: 'dlq', attempts: 1, ...options });
  await (await serve({ controllers }, strategy)).listen();
  const outcome = async () => {
    await client.idle({ failFast: false });
    const ledger = (await db.query<{ entry: string }>('TABLE ledger')).rows.map(({ entry }) => entry);
    return { ledger: ledger.sort(), deadLetters: kafka.records('dlq').length };
  };
  const send = (value: string, headers = {}) =>
    client.publish({ topic: 'orders', value, idempotencyKey: value, headers });
  return { kafka, consumer: strategy.unwrap(), send, outcome };
}

/** A handler that does `whileClosed` in its first run. */
function opening(whileClosed: Handler): Handler {
  return vi.fn(book('paid')).mockImplementationOnce(whileClosed);
}

test.each<[string, Handler, MethodDecorator[], object?]>([
  ['is thrown', fail(closed()), []],
  ['comes from an Observable', () => defer(fail(closed())), []],
  ['comes from a call', (_, context) => context.getMessageContext().call('pay', fail(closed())), []],
  ['is wrapped in an RpcException', fail(new RpcException(closed())), []],
  ['meets a filter that recovers', fail(closed()), [filtering(() => of('recovered'))]],
  ['meets a filter that makes it unprocessable', fail(closed()), [filtering(unprocessable)]],
  ['meets an interceptor that hides it', fail(closed()), [piping(catchError(() => of('fallback')))]],
  ['meets an interceptor that replaces it', fail(closed()), [piping(catchError(unprocessable))]],
  ['meets an interceptor that retries', fail(closed()), [piping(retry(3))]],
])('the event waits if a NotYetError %s', async (_, whileClosed, decorators) => {
  const { consumer, send, outcome } = await start([
    controller(opening(whileClosed), [onEvent('orders'), ...decorators]),
  ]);
  await send('p1');
  expect(await outcome()).toEqual({ ledger: [], deadLetters: 0 });
  consumer.makeDue();
  expect(await outcome()).toEqual({ ledger: ['paid'], deadLetters: 0 });
});

test('without deduplication, a filter cannot recover from a NotYetError either', async () => {
  const handle = vi.fn().mockImplementationOnce(fail(closed()));
  const decorators = [onEvent('orders'), filtering(() => of('recovered'))];
  const { consumer, send, outcome } = await start([controller(handle, decorators)], { dedup: false });
  await send('p1');
  await outcome();
  consumer.makeDue();
  await outcome();
  expect(handle).toHaveBeenCalledTimes(2);
});

test.each<[string, () => Handler]>([
  ['has written', () => book('audited')],
  ['has failed', () => vi.fn(book('audited')).mockImplementationOnce(fail(new Error('down')))],
])('one handler’s NotYetError makes the event wait, although another of its topic %s', async (_, other) => {
  const { consumer, send, outcome } = await start([controller(other()), controller(opening(fail(closed())))]);
  await send('p1');
  expect(await outcome()).toEqual({ ledger: [], deadLetters: 0 });
  consumer.makeDue();
  expect(await outcome()).toEqual({ ledger: ['audited', 'paid'], deadLetters: 0 });
});

test('a request that waits gets its reply afterwards, and no error', async () => {
  const handle = vi.fn(() => 'paid').mockImplementationOnce(fail(closed()));
  const { kafka, consumer, send, outcome } = await start([
    controller(handle, [MessagePattern('orders') as MethodDecorator]),
  ]);
  await send('p1', { kafka_correlationId: '1', kafka_replyTopic: 'orders.reply', kafka_replyPartition: '0' });
  await outcome();
  consumer.makeDue();
  await outcome();
  await vi.waitFor(() => expect(kafka.records('orders.reply').map(({ value }) => String(value))).toEqual(['paid']));
});

test('a call whose turn under rateLimit is far away makes its event wait', async () => {
  const rateLimit = { provider: crypto.randomUUID(), perSecond: 0.001 };
  const pay: Handler = async (payload, context) => {
    await context.getMessageContext().call('pay', () => {}, { rateLimit });
    await book(String(payload))(payload, context);
  };
  const { send, outcome } = await start([
    controller(pay, [onEvent('orders'), piping(catchError(() => of('fallback')))]),
  ]);
  await send('p1');
  await outcome();
  await send('p2');
  expect(await outcome()).toEqual({ ledger: ['p1'], deadLetters: 0 });
});

test('onGiveUp gets the handler’s own error, and refunds once', async () => {
  const refused = new UnprocessableError('No such account.');
  const onGiveUp = vi.fn((_, { client }) => client.query("INSERT INTO ledger VALUES ('refunded')"));
  const { send, outcome } = await start([controller(book('audited')), controller(opening(fail(refused)))], {
    onGiveUp,
  });
  for (const _ of [1, 2]) {
    await send('p1');
    expect(await outcome()).toEqual({ ledger: ['refunded'], deadLetters: 0 });
  }
  expect(onGiveUp.mock.calls.map(([{ value }, { error }]) => [String(value), error])).toEqual([['p1', refused]]);
});

test('onGiveUp is refused beside @MessagePattern', async () => {
  const requests = controller(() => {}, [MessagePattern('orders') as MethodDecorator]);
  await expect(start([requests], { onGiveUp() {} })).rejects.toThrow(/onGiveUp cannot reply.*strategy of their own/);
});
