/** Whatever an interceptor does with a controller's method, the event has its whole effect once, or none. */
import { setImmediate } from 'node:timers/promises';
import { PGlite } from '@electric-sql/pglite';
import { BadRequestException, type NestInterceptor, UseInterceptors, UsePipes } from '@nestjs/common';
import { MessagePattern, NestMicroservice } from '@nestjs/microservices';
import { createClient } from '@sendonce/client';
import { retryThenDeadLetter, UnprocessableError } from '@sendonce/consumer';
import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { createMemoryCluster } from '@sendonce/transport-memory';
import {
  catchError,
  concat,
  concatMap,
  defer,
  firstValueFrom,
  from,
  ignoreElements,
  map,
  NEVER,
  type Observable,
  of,
  retry,
  Subject,
  takeUntil,
  throwError,
} from 'rxjs';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { SendonceStrategy } from './index.ts';
import { controller, fail, type Handler, onEvent, serve } from './nest.testkit.ts';

const db = new PGlite();
// PGlite compiles Postgres first, which takes long on a busy machine.
beforeAll(() => db.exec('CREATE TABLE ledger (entry text)'), 180_000);
afterAll(() => db.close());

type Context = Parameters<Handler>[1];
type Operator = (source: Observable<unknown>) => Observable<unknown>;

const book = (context: Context, entry: unknown) =>
  context.getMessageContext().client.query('INSERT INTO ledger VALUES ($1)', [entry]);
const isFirst = (context: Context): boolean => context.getMessageContext().attempt === 1;
const piping = (operator: Operator): NestInterceptor => ({ intercept: (_, next) => next.handle().pipe(operator) });
const hide: Operator = catchError(() => of('fallback'));
const down = new Error('the fraud check is down');
const whole = { ledger: ['debit', 'credit'], deadLetters: [] };

const transfer: Handler = async (_, context) => {
  await book(context, 'debit');
  if (isFirst(context)) throw down;
  await book(context, 'credit');
};

interface SetUp {
  readonly decorators?: MethodDecorator[];
  readonly options?: object;
  readonly prepare?: (app: Awaited<ReturnType<typeof serve>>) => void;
}

/** Delivers one message, which gets two attempts. */
async function outcomeOf(handler: Handler, interceptors: NestInterceptor[], setUp: SetUp = {}) {
  const { decorators = [onEvent('orders')], options, prepare } = setUp;
  await db.exec('TRUNCATE ledger');
  const kafka = createMemoryCluster({ brokers: 1, topics: { orders: {}, 'orders.reply': {}, events: {}, dlq: {} } });
  const client = await createClient({ kafka, postgres: db, logger: () => {} });
  onTestFinished(() => client.close());
  const groupId = crypto.randomUUID();
  const strategy = new SendonceStrategy({ client, groupId, deadLetterTopic: 'dlq', attempts: 2, ...options });
  const handle = vi.fn(handler);
  const app = await serve(
    { controllers: [controller(handle, [...decorators, UseInterceptors(...interceptors)])] },
    strategy,
  );
  prepare?.(app);
  await app.listen();
  const headers = { kafka_correlationId: '1', kafka_replyTopic: 'orders.reply', kafka_replyPartition: '0' };
  await client.publish({ topic: 'orders', value: ['a', 'b'], headers });
  await client.idle();
  await app.close();
  return {
    attempts: handle.mock.calls.map(([, context]) => context.getMessageContext().attempt),
    ledger: (await db.query<{ entry: string }>('TABLE ledger')).rows.map(({ entry }) => entry),
    events: kafka.records('events').length,
    replies: kafka.records('orders.reply').map(({ value }) => String(value)),
    deadLetters: kafka.records('dlq').map(({ headers }) => headers['parked-error']),
  };
}

describe('an exception after an effect fails the attempt', () => {
  const streamed: Handler = (...args) => defer(async () => transfer(...args));
  const methods: [string, Handler][] = [
    ['a rejection', transfer],
    ['an Observable', streamed],
    ['a promise of an Observable', async (...args) => streamed(...args)],
    [
      'a throw',
      (_, context) => {
        void book(context, 'debit');
        if (isFirst(context)) throw down;
        return book(context, 'credit');
      },
    ],
  ];
  const operators: [string, Operator][] = [
    ['hides', hide],
    ['retries', retry(3)],
    ['retries without end', retry()],
  ];
  describe.each(operators)('if an interceptor %s', (_, operator) => {
    test.each(methods)('%s', async (_, method) => {
      expect(await outcomeOf(method, [piping(operator)])).toMatchObject({ ...whole, attempts: [1, 2] });
    });
  });

  test('and a further call rejects with the same error', async () => {
    const errors: unknown[] = [];
    const twice: NestInterceptor = {
      async intercept(_, next) {
        const call = () => firstValueFrom(next.handle());
        await call().catch((first) => call().catch((second) => errors.push(first, second)));
        return of(null);
      },
    };
    expect(await outcomeOf(transfer, [twice])).toMatchObject({ ...whole, attempts: [1, 2] });
    expect(errors.map((each) => each === down)).toEqual([true, true]);
  });

  const publishThenFail =
    (error: Error): Handler =>
    async (_, context) => {
      await context.getMessageContext().publish({ topic: 'events', value: 1 });
      throw error;
    };
  const replace: Operator = catchError(() => throwError(() => new BadRequestException('replaced')));
  test.each([
    ['the hidden error', down, hide, [1, 2], 'fraud check'],
    ['a hidden UnprocessableError', new UnprocessableError('no amount'), hide, [1], 'no amount'],
    ['the error that an interceptor puts in its place', down, replace, [1], 'replaced'],
  ])('with %s', async (_, error, operator, attempts, reason) => {
    expect(await outcomeOf(publishThenFail(error), [piping(operator)])).toMatchObject({
      attempts,
      events: 0,
      deadLetters: [expect.stringContaining(reason)],
    });
  });

  test('and the caller of a request gets the interceptor’s response', async () => {
    const outcome = await outcomeOf(transfer, [piping(hide)], { decorators: [MessagePattern('orders')] });
    expect(outcome).toMatchObject({ attempts: [1], ledger: [], replies: ['fallback'] });
  });

  // Nest 10 and 11 have no such hooks.
  test.runIf('registerPreRequestHook' in NestMicroservice.prototype)('if a pre-request hook retries', async () => {
    const prepare: SetUp['prepare'] = (app) => app.registerPreRequestHook((_, next) => next().pipe(retry(3)));
    expect(await outcomeOf(transfer, [], { prepare })).toMatchObject({ ...whole, attempts: [1, 2] });
  });
});

describe('an interceptor may', () => {
  const readThenFail: Handler = async (_, context) => {
    await context.getMessageContext().client.query('SELECT 1');
    throw down;
  };

  test.each<[string, Handler]>([
    ['a rejection', readThenFail],
    ['an Observable', (...args) => defer(async () => readThenFail(...args))],
  ])('hide an exception before any effect, and record it: %s', async (_, method) => {
    const recording: NestInterceptor = {
      intercept: (host, next) => next.handle().pipe(catchError(() => book(host.switchToRpc().getContext(), 'ignored'))),
    };
    expect(await outcomeOf(method, [recording])).toMatchObject({ attempts: [1], ledger: ['ignored'], deadLetters: [] });
  });

  test('retry an exception before any effect', async () => {
    const method = vi.fn<Handler>((_, context) => book(context, 'debit')).mockImplementationOnce(readThenFail);
    expect(await outcomeOf(method, [piping(retry(1))])).toMatchObject({ attempts: [1, 1], ledger: ['debit'] });
  });

  test('hide any exception without deduplication', async () => {
    const outcome = await outcomeOf(fail(down), [piping(hide), piping(retry(1))], { options: { dedup: false } });
    expect(outcome).toMatchObject({ attempts: [1, 1], deadLetters: [] });
  });

  test('take only the first value of an Observable', async () => {
    const method: Handler = (_, context) => concat(from(book(context, 'debit')), NEVER);
    const first: NestInterceptor = { intercept: async (_, next) => of(await firstValueFrom(next.handle())) };
    expect(await outcomeOf(method, [first])).toMatchObject({ attempts: [1], ledger: ['debit'], deadLetters: [] });
  });

  test('call the method for each part of a payload', async () => {
    const splitting: NestInterceptor = {
      intercept: (host, next) =>
        from(host.getArgByIndex<string[]>(0)).pipe(
          concatMap((part) => {
            host.getArgs()[0] = part;
            return next.handle();
          }),
        ),
    };
    const outcome = await outcomeOf((part, context) => book(context, part), [splitting]);
    expect(outcome).toMatchObject({ attempts: [1, 1], ledger: ['a', 'b'] });
  });
});

describe('without a client, which knows the effects,', () => {
  async function deadLettersOf(handler: Handler, ...decorators: MethodDecorator[]) {
    const kafka = createMemoryCluster({ topics: { orders: {}, dlq: {} } });
    const client = await createClient({ kafka, logger: () => {} });
    onTestFinished(() => client.close());
    const strategy = new SendonceStrategy({
      transport: kafka.transport(),
      groupId: 'shop',
      commitIntervalMs: 1,
      dedup: createDeduplicator({ store: memoryStore(), namespace: 'shop' }),
      onFailure: retryThenDeadLetter({ producer: client.producer, topic: 'dlq', attempts: 1 }),
    });
    const all = [onEvent('orders'), UseInterceptors(piping(hide)), ...decorators];
    await (await serve({ controllers: [controller(handler, all)] }, strategy)).listen();
    await client.producer.send({ topic: 'orders', value: 'a', headers: { 'idempotency-key': 'a' } });
    await kafka.untilConsumed('shop', { timeoutMs: 20_000 });
    return kafka.records('dlq').map(({ headers }) => headers['parked-error']);
  }

  test('every exception of the method fails the attempt', async () => {
    expect(await deadLettersOf(fail(down))).toEqual([expect.stringContaining('fraud check')]);
  });

  test('a pipe’s exception can still be hidden', async () => {
    expect(await deadLettersOf(() => {}, UsePipes({ transform: fail(down) }))).toEqual([]);
  });
});

describe('an interceptor’s timeout', () => {
  /** In the first attempt, `pause` makes the timeout expire, and lasts until the interceptor has reacted. */
  function slow(then: Operator): { pause(context: Context): Promise<void>; interceptor: NestInterceptor } {
    const expiry = new Subject<void>();
    const expired = expiry.pipe(map(fail(new Error('timed out'))));
    return {
      async pause(context) {
        if (!isFirst(context)) return;
        await setImmediate();
        expiry.next();
        // Had the attempt ended, its commit would come before this statement.
        await setImmediate();
        await context.getMessageContext().client.query('SELECT 1');
      },
      interceptor: piping((source) => source.pipe(takeUntil(expired), then)),
    };
  }

  test.each<[string, Operator, boolean, number[]]>([
    ['with a fallback waits for the method', hide, false, [1]],
    ['with a fallback does not hide the method’s later exception', hide, true, [1, 2]],
    ['with a retry does not run the method twice in one attempt', retry(1), false, [1, 2]],
  ])('%s', async (_, then, fails, attempts) => {
    const { pause, interceptor } = slow(then);
    const method: Handler = async (_, context) => {
      await book(context, 'debit');
      await pause(context);
      if (fails && isFirst(context)) throw down;
      await book(context, 'credit');
    };
    expect(await outcomeOf(method, [interceptor])).toMatchObject({ ...whole, attempts });
  });

  test('without a fallback fails the attempt of a method that never ends', async () => {
    const { pause, interceptor } = slow((source) => source);
    const method: Handler = async (_, context) => {
      await book(context, 'debit');
      if (isFirst(context)) await new Promise(() => void pause(context).catch(() => {}));
      await book(context, 'credit');
    };
    expect(await outcomeOf(method, [interceptor])).toMatchObject({ ...whole, attempts: [1, 2] });
  });

  test.each<[string, (context: Context, pause: () => Promise<void>) => unknown]>([
    [
      'between its steps',
      (context, pause) => concat(...[() => book(context, 'debit'), pause, () => book(context, 'credit')].map(step)),
    ],
    [
      'before the method has returned it',
      async (context, pause) => {
        await book(context, 'debit');
        await pause();
        return step(() => book(context, 'credit'));
      },
    ],
  ])('with a fallback fails the attempt if it cuts off an Observable %s', async (_, method) => {
    const { pause, interceptor } = slow(hide);
    const outcome = await outcomeOf((_, context) => method(context, () => pause(context)), [interceptor]);
    expect(outcome).toMatchObject({ ...whole, attempts: [1, 2] });
  });

  test('with a fallback may cut off an Observable before any effect', async () => {
    const { pause, interceptor } = slow(hide);
    const method: Handler = (_, context) =>
      concat(
        step(() => pause(context).catch(() => {})),
        NEVER,
      );
    expect(await outcomeOf(method, [interceptor])).toMatchObject({ attempts: [1], deadLetters: [] });
  });

  function step(work: () => Promise<unknown>): Observable<never> {
    return defer(work).pipe(ignoreElements());
  }
});

test('an interceptor cannot repeat a method that has had its effect, to retry an exception of its own', async () => {
  const rejecting = piping((source) => source.pipe(map(fail(down)), retry(1)));
  expect(await outcomeOf((_, context) => book(context, 'debit'), [rejecting])).toMatchObject({
    attempts: [1, 2],
    ledger: [],
    deadLetters: [expect.stringMatching(/Orders\.handle again.*Leave retries to sendonce/)],
  });
});
