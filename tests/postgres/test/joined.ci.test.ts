/** Service code that reaches the database by itself, through `pg`. The ORMs are in joined-orms.long.test.ts. */

import { currentContext, joined, outside } from '@sendonce/client';
import { Client } from 'pg';
import { describe, expect, it, vi } from 'vitest';
import { order } from '../../../packages/client/src/testkit/service.testkit.ts';
import { useDatabases } from '../../../packages/client/test/databases.testkit.ts';
import { barrier, deadLettersIn, itJoins, once, openPg as open, startService, until } from './joined.testkit.ts';

const newDatabase = useDatabases({ migrated: true });

describe('a joined pool', () => {
  itJoins(newDatabase, open);

  it('refuses the connection of another transaction, another database, and what is no pool', async () => {
    const { sendonce, db, add, legs } = await startService(newDatabase, open);
    await sendonce.transaction(async () => {
      const kept = await db.connect();
      const other = outside(() => sendonce.transaction(() => add('a', '1', kept)));
      await expect(other).rejects.toMatchObject({ code: 'TRANSACTION_MISUSED' });
    });
    const elsewhere = joined((await newDatabase()).pool);
    await expect(sendonce.transaction(() => add('a', '2', elsewhere))).rejects.toThrow('cannot join a transaction');
    expect(await legs()).toEqual([]);
    for (const given of [new Client(), null, 'postgres://']) expect(() => joined(given)).toThrow("takes pg's Pool");
  });

  it('does not run a callback in the transaction that opened or freed its connection', async () => {
    const { sendonce, connect } = await startService(newDatabase, open);
    const single = connect({ max: 1 });
    const db = joined(single);
    const [taken, asked] = [barrier(2), barrier(2)];
    const contexts = Promise.withResolvers();
    const running = sendonce.transaction(async () => {
      const held = await single.connect();
      await taken().then(asked);
      held.release();
      await contexts.promise;
    });
    await taken();
    db.connect((_, client, release) => {
      const first = currentContext();
      client.query('SELECT 1', () => contexts.resolve([first, currentContext(), release()]));
    });
    await Promise.all([asked(), running]);
    expect(await contexts.promise).toEqual([null, null, undefined]);
  });

  it('can have its query wrapped or spied on', async () => {
    const { sendonce, db, add, legs, warnings } = await startService(newDatabase, open);
    const spy = vi.spyOn(db, 'query');
    await sendonce.transaction(() => add('a', '1'));
    // A spy listens to the promise that it returns, which hides that the run awaits it.
    expect([spy.mock.calls.length, warnings()]).toEqual([1, ['SENDONCE_TAKING_TURNS']]);
    spy.mockRestore();
    const { query } = db;
    db.query = (sql, [run]) => query(sql, [run, 'wrapped']);
    await add('b', '1');
    await sendonce.transaction(() => add('c', '1'));
    expect([await legs(), warnings().length]).toEqual([['a1', 'bwrapped', 'cwrapped'], 1]);
  });

  it('refuses the remaining branches of a failed transaction, with a warning', async () => {
    const { sendonce, add, legs, warnings } = await startService(newDatabase, open);
    const ended = barrier(2);
    let branch: Promise<unknown> | undefined;
    const failing = sendonce.transaction(() => {
      branch = ended().then(() => add('a', '1'));
      throw new Error('invalid');
    });
    await expect(failing).rejects.toThrow('invalid');
    await expect(Promise.all([ended(), branch])).rejects.toMatchObject({ code: 'TRANSACTION_CLOSED' });
    expect([await legs(), warnings()]).toEqual([[], ['SENDONCE_LATE_WORK']]);
  });

  it('shares a transaction between messages', async () => {
    const { handle, add, pool, warnings } = await startService(newDatabase, open);
    await handle('aaaa', (id) => add(id, crypto.randomUUID()), { concurrency: 1, messagesPerTransaction: 4 });
    expect((await pool.query('SELECT count(*)::int AS n FROM legs GROUP BY xmin::text')).rows).toEqual([{ n: 4 }]);
    expect(warnings()).toEqual([]);
  });
});

it('currentContext publishes in the running transaction, and is null outside it', async () => {
  const { sendonce, kafka, warnings } = await startService(newDatabase, open);
  const place = (id) => (currentContext() ?? sendonce).publish({ ...order(id), partition: 0 });
  await place('request');
  await sendonce.transaction(() => place('committed'));
  const failing = sendonce.transaction(async () => {
    await place('undone');
    await outside(() => place('outside'));
    await sendonce.outbox.makeDue();
    await currentContext().call('charge', () => {});
  });
  await expect(failing).rejects.toMatchObject({ code: 'CALL_MISUSED' });
  await sendonce.idle();
  expect(kafka.records('orders').map(({ key }) => String(key))).toEqual(['request', 'committed', 'outside']);
  expect(warnings()).toEqual([]);
});

it.each([
  ['failed', 'TRANSACTION_CLOSED', 1, []],
  ['returned', undefined, 2, [expect.stringContaining('joined.ci.test.ts')]],
])('the publish of currentContext, after a run that %s, ends with %s', async (end, code, events, reports) => {
  const { sendonce, kafka, handle, said } = await startService(newDatabase, open);
  const ended = barrier(2);
  let late: Promise<unknown> | undefined;
  const work = async () => {
    await ended();
    const published = await (currentContext() ?? sendonce).publish(order('late')).catch(({ code }) => code);
    const called = await currentContext()
      ?.call('charge', () => 'charged')
      .catch(({ code }) => code);
    return [published, called, await outside(currentContext)];
  };
  await handle('a', (_, { attempt }) => {
    late ??= work();
    if (end === 'failed' && attempt === 1) throw new Error('another branch failed');
  });
  await ended();
  expect(await late).toEqual([code, 'CALL_MISUSED', null]);
  await sendonce.idle();
  expect([kafka.records('orders').length, said('SENDONCE_LATE_WORK')]).toEqual([events, reports]);
});

it('refuses a publish in a transaction of any other pool', async () => {
  const { sendonce, handle, connect, kafka } = await startService(newDatabase, open);
  const other = open({ pool: connect() }, (same) => same);
  await handle(
    'ab',
    () => other.transaction((transaction) => sendonce.publish({ topic: 'invoices', value: 'x' }, { transaction })),
    once,
  );
  expect([kafka.records('invoices'), deadLettersIn(kafka)]).toEqual([
    [],
    Array(2).fill(expect.stringContaining('publish in another transaction')),
  ]);
});

it('names a wait for the transaction’s own lock, and gives the connection back unchanged', async () => {
  const { sendonce, pool, add, said } = await startService(newDatabase, open);
  await add('a', '1');
  const { other, waiting } = await sendonce.transaction(async ({ client }) => {
    await client.query('SELECT FROM legs FOR UPDATE');
    const other = await outside(() => pool.connect());
    const waiting = other.query('DELETE FROM legs');
    await until(() =>
      expect(said('SENDONCE_WAITS_FOR_ITSELF')[0]).toContain('DELETE FROM legs waits for its own lock'),
    );
    return { other, waiting };
  });
  expect((await waiting).rowCount).toBe(1);
  other.release();
  expect(Object.hasOwn(other, 'query')).toBe(false);
});
