/**
 * The remedies of "Limiters and parallel work" in docs/reference/joined-orms.md. Both libraries start a waiting job from the end of the
 * previous one, and so in its async context. Four handlers share one slot, and the first job keeps it until all others wait, so that the
 * context always leaks.
 */

import { AsyncResource } from 'node:async_hooks';
import { currentContext, type HandlerContext, joined, outside } from '@sendonce/client';
import { untilWith } from '@sendonce/test-services/until';
import Bottleneck from 'bottleneck';
import pLimit from 'p-limit-3';
import { describe, expect, it } from 'vitest';
import { type Service, type Store, useStores } from '../../../packages/client/test/stores.testkit.ts';

const start = useStores();
const ids = ['a', 'b', 'c', 'd'];
const paid = ids.map((id) => `${id} paid`);
const insert = 'INSERT INTO invoices VALUES ($1)';
const update = "UPDATE invoices SET id = id || ' paid' WHERE id = $1";
const until = untilWith({ intervalMs: 2, failsOnError: true });

type Limit = (job: () => Promise<unknown>) => Promise<unknown>;
interface Limiter {
  readonly limit: Limit;
  /** The number of jobs that have found the slot taken. */
  readonly waiting: () => number;
}

function openPLimit(): Limiter {
  const limit = pLimit(1);
  return { limit, waiting: () => limit.pendingCount };
}

function openBottleneck(): Limiter {
  const limiter = new Bottleneck({ maxConcurrent: 1 });
  let waiting = 0;
  // Bottleneck's own count includes a job that has yet to ask for the slot, and might get it in its own context.
  limiter.on('debug', (message, data) => {
    if (message.startsWith('Drained') && !data.success) waiting++;
  });
  return { limit: (job) => limiter.schedule(job), waiting: () => waiting };
}

interface Run extends Service {
  readonly id: string;
  readonly context: HandlerContext;
  readonly limit: Limit;
  /** An event with a copy of the order's headers, as text, including its idempotency key. */
  readonly invoice: { topic: string; value: string; headers: Record<string, string> };
}
type Handler = (run: Run) => Promise<unknown>;

const troubles = [
  'the first handler fails after all jobs',
  'the first handler fails before the other jobs',
  'a later handler fails',
  'a route has the slot first',
] as const;
type Trouble = (typeof troubles)[number] | 'nothing fails' | 'a route’s transaction has the slot first';

async function consumeOrders(service: Service, limit: Limit, handler: Handler): Promise<void> {
  const { sendonce, idle } = service;
  await sendonce.publish(
    ids.map((id, partition) => ({
      topic: 'orders',
      partition,
      value: id,
      idempotencyKey: `order-${id}`,
      headers: { tenant: id },
    })),
  );
  await sendonce.consume({
    groupId: 'billing',
    topics: ['orders'],
    async handle(message, context) {
      const id = String(message.value);
      const headers = Object.fromEntries([...message.headers].map(([name, value]) => [name, String(value)]));
      await handler({ ...service, id, context, limit, invoice: { topic: 'invoices', value: id, headers } });
    },
  });
  await idle();
}

/** Runs `handler`, which must queue one job, for four orders at once. */
async function contend(service: Service, { limit, waiting }: Limiter, trouble: Trouble, handler: Handler) {
  const hasRoute = trouble.startsWith('a route');
  const failsEarly = trouble === 'the first handler fails before the other jobs';
  const failing = trouble === 'nothing fails' ? null : trouble.startsWith('the first') ? 'a' : 'c';
  const seen = { isTaken: false, hasRetry: false, finished: 0 };
  const started = new Set<string>();
  const allFinished = () => until(() => seen.finished === ids.length);
  const keepSlot = () => {
    seen.isTaken = true;
    return until(() => waiting() >= ids.length - (hasRoute ? 0 : 1));
  };
  const request = () => limit(keepSlot).then(allFinished);
  const route = hasRoute && (trouble.includes('transaction') ? service.sendonce.transaction(request) : request());
  await consumeOrders(service, limit, async (run) => {
    // An event that another run's refusal has failed runs again as its first attempt.
    if (started.has(run.id)) {
      seen.hasRetry = true;
      await allFinished();
      await handler(run);
      return;
    }
    started.add(run.id);
    const isFirst = run.id === 'a' && !hasRoute;
    if (!isFirst) await until(() => seen.isTaken);
    const pause = isFirst ? keepSlot : () => until(() => !failsEarly || seen.hasRetry);
    await handler({ ...run, limit: (job) => limit(() => pause().then(job)) }).finally(() => seen.finished++);
    if (!(isFirst && failsEarly)) await allFinished();
    if (run.id === failing) throw new Error('A later step has failed.');
  });
  await route;
}

/** Service code, which finds its handler through the async context. */
async function pay({ sendonce, db, id, invoice }: Run) {
  await db.query(update, [id]);
  if (sendonce.outbox === null) return sendonce.publish(invoice);
  await sendonce.transaction(() => sendonce.publish(invoice));
  await currentContext()?.cancel(`reminder-${id}`);
}

async function payWithContext({ sendonce, context: { client, publish, cancel }, id, invoice }: Run) {
  await publish(invoice);
  if (sendonce.outbox === null) return;
  await client.query(update, [id]);
  await cancel(`reminder-${id}`);
}

const limitRequest: Handler = (run) => run.limit(async () => {}).then(() => pay(run));
const useContext: Handler = (run) => run.limit(() => payWithContext(run));
const bindJob: Handler = (run) => run.limit(AsyncResource.bind(() => pay(run)));
const joinLimiter: Handler = (run) => joined(run.limit)(() => pay(run));

/** Only the context's functions run in the leaked async context, so only they meet every kind of it. */
const remedies: [string, Handler, readonly Trouble[]][] = [
  ['limiting only the request', limitRequest, ['a later handler fails']],
  ['using the context’s functions', useContext, troubles],
  ['binding each job', bindJob, ['the first handler fails before the other jobs', 'a later handler fails']],
  ['joining the limiter', joinLimiter, troubles],
];

const afterInsert =
  (handler: Handler): Handler =>
  (run) =>
    run.db.query(insert, [run.id]).then(() => handler(run));

const scheduleReminders = ({ sendonce }: Service) =>
  sendonce.publish(
    ids.map((id) => ({ topic: 'invoices', value: id, idempotencyKey: `reminder-${id}`, delayMs: 3_600_000 })),
  );

const expected = new Map<Store, string[]>();
/** The events, with their idempotency keys, of handlers that have no limiter and do not fail. */
async function plainEvents(store: Store): Promise<string[]> {
  if (!expected.has(store)) {
    const service = await start(store);
    await consumeOrders(service, (job) => job(), pay);
    expect(service.events()).toEqual(ids.map((id) => expect.stringMatching(`^${id} [0-9a-f-]{36}$`)));
    expected.set(store, service.events());
  }
  return expected.get(store)!;
}

describe.each([
  ['p-limit 3', openPLimit],
  ['Bottleneck', openBottleneck],
])('behind %s,', (_, open) => {
  async function play(store: Store, trouble: Trouble, handler: Handler): Promise<Service> {
    const service = await start(store);
    if (store === 'Postgres') await scheduleReminders(service);
    await contend(service, open(), trouble, handler);
    return service;
  }

  describe.each(remedies)('%s', (_, remedy, cases) => {
    it.each(cases)('has each effect once on Postgres if %s', async (trouble) => {
      const { sendonce, rows, events, warnings } = await play('Postgres', trouble, afterInsert(remedy));
      expect(await rows()).toEqual(paid);
      expect(warnings).not.toContain('SENDONCE_TAKING_TURNS');
      expect(events()).toEqual(await plainEvents('Postgres'));
      expect(await sendonce.outbox!.stats()).toMatchObject({ delayed: 0 });
    });

    it.each(cases)('O4: gives a retry’s event the same idempotency key on Redis if %s', async (trouble) => {
      const { events } = await play('Redis', trouble, remedy);
      expect(events()).toHaveLength(5);
      expect([...new Set(events())]).toEqual(await plainEvents('Redis'));
    });
  });

  it('the context’s cancel rolls back with its own handler', async () => {
    const cancelled: string[] = [];
    await play('Postgres', 'a later handler fails', ({ limit, context, id }) =>
      limit(async () => (await context.cancel(`reminder-${id}`)) && cancelled.push(id)),
    );
    expect(cancelled.sort()).toEqual(['a', 'b', 'c', 'c', 'd']);
  });

  it('the context’s call is recorded for its own event', async () => {
    const keys: string[] = [];
    const { rows } = await play('Postgres', 'a later handler fails', async ({ limit, context, db, id }) => {
      const charge = () => context.call('charge', ({ idempotencyKey }) => keys.push(idempotencyKey) && id);
      await db.query(insert, [await limit(charge)]);
    });
    expect([await rows(), keys.length, new Set(keys).size]).toEqual([ids, 4, 4]);
  });

  describe('without a remedy,', () => {
    const publishInJob: Handler = ({ limit, sendonce, id }) =>
      limit(() => sendonce.publish({ topic: 'invoices', value: id }));

    it('every joined update lands in its own transaction, because handlers take turns', async () => {
      const handler = afterInsert(({ limit, db, id }) => limit(() => db.query(update, [id])));
      const { rows, warnings, sendonce } = await play('Postgres', 'nothing fails', handler);
      expect([await rows(), [...new Set(warnings)]]).toEqual([paid, ['SENDONCE_TAKING_TURNS']]);
      expect(sendonce.health()).toMatchObject({
        isReady: true,
        reasons: [expect.stringMatching(/taken turns.*joined\(pLimit/)],
      });
    });

    it('one handler’s failure loses no other’s event on Postgres', async () => {
      const { events } = await play('Postgres', 'the first handler fails after all jobs', publishInJob);
      expect(events().map((event) => event[0])).toEqual(ids);
    });

    it('a retry’s event gets another idempotency key on Redis', async () => {
      const { events } = await play('Redis', 'a later handler fails', publishInJob);
      expect(new Set(events()).size).toBe(5);
    });

    it.each([
      ['outside', outside],
      ['a worker that is bound once', AsyncResource.bind((job: () => Promise<unknown>) => job())],
    ] as [string, Limit][])('a retry repeats a write in %s', async (_, wrap) => {
      const { rows } = await play('Postgres', 'a later handler fails', ({ limit, db, id }) =>
        limit(() => wrap(() => db.query(insert, [id]))),
      );
      expect(await rows()).toEqual(['a', 'b', 'c', 'c', 'd']);
    });
  });

  it.each([
    ['survives a handler’s failure if its job is bound', true, ['route']],
    ['is lost with a handler’s failure otherwise', false, []],
  ])('a route’s write %s', async (_, isBound, expectedRows) => {
    const service = await start('Postgres');
    const { limit, waiting } = open();
    const taken = Promise.withResolvers<void>();
    const job = () => service.db.query(insert, ['route']);
    const route = taken.promise.then(() => limit(isBound ? AsyncResource.bind(job) : job));
    await consumeOrders(service, limit, async ({ id, context }) => {
      if (id !== 'a' || context.attempt > 1) return;
      await limit(() => {
        taken.resolve();
        return until(() => waiting() > 0);
      });
      await route;
      throw new Error('A later step has failed.');
    });
    expect(await service.rows()).toEqual(expectedRows);
  });
});

describe.each([
  { name: 'a bound job', remedy: bindJob, isSafe: true },
  { name: 'an unbound job with the context’s functions', remedy: useContext, isSafe: false },
])('$name', ({ remedy, isSafe }) => {
  it(`${isSafe ? 'rolls back with' : 'survives the rollback of'} the inner transaction that has queued it`, async () => {
    const service = await start('Postgres');
    const handler: Handler = (run) =>
      run.id === 'b'
        ? expect(
            run.sendonce.transaction(() => remedy(run).then(() => Promise.reject(new Error('undo')))),
          ).rejects.toThrow('undo')
        : remedy(run);
    await contend(service, openPLimit(), 'nothing fails', afterInsert(handler));
    expect(await service.rows()).toEqual(isSafe ? paid.with(1, 'b') : paid);
    expect(service.events().map((event) => event[0])).toEqual(isSafe ? ['a', 'c', 'd'] : ids);
  });

  it('drops an idempotency key that it has copied as text, behind a route’s transaction', async () => {
    const service = await start('Postgres');
    await contend(service, openPLimit(), 'a route’s transaction has the slot first', afterInsert(remedy));
    expect(await service.rows()).toEqual(paid);
    expect(service.events().map((event) => event[0])).toEqual(ids);
    expect(service.events().includes('a order-a')).toBe(false);
  });
});

it('a job in the context of a failed run is refused, and its own event is retried', async () => {
  const service = await start('Postgres');
  const codes: string[] = [];
  await contend(service, openPLimit(), 'the first handler fails before the other jobs', ({ limit, sendonce, id }) =>
    limit(() => sendonce.publish({ topic: 'invoices', value: id })).catch((error) => {
      codes.push(`${id} ${error.code}`);
      throw error;
    }),
  );
  expect(codes[0]).toMatch(/^[bcd] TRANSACTION_CLOSED$/);
  expect(service.events().map((event) => event[0])).toEqual(ids);
});

it('bound jobs that need the slot twice and update one row wait for each other, until maxTransactionMs', async () => {
  const service = await start('Postgres', { maxTransactionMs: 2_000 });
  await service.pool.query(insert, ['']);
  const [hasLock, hasQueued] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  let retries = 0;
  await consumeOrders(service, openPLimit().limit, async ({ id, limit, db, context }) => {
    const append = () => db.query('UPDATE invoices SET id = id || $1', [id]);
    if (context.attempt > 1 && id <= 'b') {
      retries++;
      await append();
    } else if (id === 'a') {
      await limit(AsyncResource.bind(append)).finally(hasLock.resolve);
      await hasQueued.promise;
      await limit(async () => {});
    } else if (id === 'b') {
      await hasLock.promise;
      await Promise.all([limit(AsyncResource.bind(append)), hasQueued.resolve()]);
    }
  });
  expect(retries).toBeGreaterThan(0);
  expect(await service.rows()).toEqual([expect.stringMatching(/^(ab|ba)$/)]);
});
