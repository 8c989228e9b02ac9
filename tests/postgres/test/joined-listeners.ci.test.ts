/** Listeners and timers whose queries nobody awaits. They look like a shared queue's jobs until the open handlers have returned without them. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { setTimeout } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { inUtc, useDatabases } from '../../../packages/client/test/databases.testkit.ts';
import { barrier, once, openPg, startService, until } from './joined.testkit.ts';
import { openDrizzle, openTypeorm } from './joined-orms.testkit.ts';
import { openKnex, openSequelize } from './joined-own-pools.testkit.ts';

const newDatabase = inUtc(useDatabases({ migrated: true }));
const rowsOf = (ids, legs) => [...ids].flatMap((id) => [...legs].map((leg) => id + leg));

describe.each([
  ['pg', openPg],
  ['Drizzle', openDrizzle],
  ['Knex', openKnex],
  ['Sequelize', openSequelize],
  ['TypeORM', openTypeorm],
])('with %s', (_, open) => {
  it.each([
    ['before its own write', 0],
    ['as its last step', 1],
  ])('a handler that calls a listener %s runs once, and commits the listener’s rows', async (_, place) => {
    const { handle, add, has, transaction, legs, said } = await startService(newDatabase, open);
    await has('a', '1');
    const allRunning = barrier(3);
    const runs = [];
    async function listener(id) {
      if (!(await has(id, '2'))) await add(id, '2');
      await transaction((tx) => add(id, '3', tx));
    }
    async function handler(id) {
      runs.push(id);
      await allRunning();
      if (place === 0) void listener(id);
      await add(id, '1');
      if (place === 1) void listener(id);
    }
    await handle('abc', handler, once);
    expect([runs.sort().join(''), await legs(), said('SENDONCE_LATE_WORK')]).toEqual(['abc', rowsOf('abc', '123'), []]);
  });

  it.each(['a', 'abc'])('a timer that fires during the first of the handlers "%s" goes on writing', async (ids) => {
    const { handle, add, has, legs } = await startService(newDatabase, open);
    await has('a', '1');
    const allRunning = barrier(ids.length);
    let inTimer: ReturnType<typeof AsyncLocalStorage.snapshot> | undefined;
    await handle(ids, async (id) => {
      await allRunning();
      if (inTimer === undefined) {
        inTimer = AsyncLocalStorage.snapshot();
        void add('t', '1').then(() => {});
      }
      await add(id, '1');
      await setTimeout(10);
    });
    await inTimer!(async () => await add('t', '2'));
    expect(await legs()).toEqual([...rowsOf(ids, '1'), 't1', 't2']);
  });
});

/** Handles `a` and `b`. The first run of `a` starts a write for `b`, as a shared queue would, and returns. `end` gets that job. */
async function withJobOfB(end) {
  const { handle, add, legs } = await startService(newDatabase, openPg);
  const bothRunning = barrier(2);
  const queued = Promise.withResolvers<{ job: Promise<unknown> }>();
  const runs = { a: 0, b: 0 };
  await handle('ab', async (id) => {
    if (++runs[id] > 1) return void (await add(id, '1'));
    await bothRunning();
    if (id === 'b') return void (await end((await queued.promise).job));
    await add('a', '1');
    queued.resolve({ job: add('b', '1') });
  });
  return { runs, rows: await legs() };
}

it('a handler that has returned does not commit a job for which another one waits', async () => {
  const waitByCallback = (job) => new Promise((resolve) => job.then((value) => resolve(value)));
  expect(await withJobOfB(waitByCallback)).toEqual({ runs: { a: 2, b: 2 }, rows: ['a1', 'b1'] });
});

it('nor one whose handler may have failed for the lack of it', async () => {
  const timeOut = () => setTimeout(20).then(() => Promise.reject(new Error('the job has timed out')));
  expect(await withJobOfB(timeOut)).toEqual({ runs: { a: 2, b: 2 }, rows: ['a1', 'b1'] });
});

it.each([
  ['has set a tenant, without which it could not write later', "SET LOCAL app.tenant = 'a'", (_, work) => work()],
  ['would end while its transaction is open', 'SELECT 1', ({ transaction }, work) => transaction(work)],
])('a listener that was held back runs again in time if its handler %s', async (_, sql, around) => {
  const service = await startService(newDatabase, openPg);
  const { handle, add, has, legs, kafka } = service;
  let runs = 0;
  async function listener(id, isHeldBack) {
    await has(id, '1');
    await around(service, async (tx) => {
      if (isHeldBack) await setTimeout(100);
      await add(id, '1', tx);
    });
  }
  async function handler(id, { client }) {
    const isFirst = ++runs === 1;
    await client.query(sql);
    const listening = listener(id, isFirst).catch(() => {});
    // The second run stands for one whose listener happens to end first.
    await (isFirst ? setTimeout(20) : listening);
  }
  await handle('a', handler, once);
  expect([runs, await legs(), kafka.records('billing.dlq')]).toEqual([2, ['a1'], []]);
});

it('a slow handler is not rolled back with the rows that a shared buffer has written in it for committed events', async () => {
  const { handle, add, legs } = await startService(newDatabase, openPg);
  const allRunning = barrier(3);
  const runs = [];
  async function handler(id) {
    runs.push(id);
    await allRunning();
    await add(id, '1');
    if (id === 'c') return;
    await until(async () => expect(await legs()).toContain('c1'));
    // The buffer's timer fires, and has only this one chance to write.
    if (id === 'a' && runs.length === 3) void add('c', '2');
    await setTimeout(2_000);
  }
  await handle('abc', handler, once);
  expect([runs.length, await legs()]).toEqual([3, ['a1', 'b1', 'c1', 'c2']]);
});
