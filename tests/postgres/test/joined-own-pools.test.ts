/** That Sequelize, pg-promise and Knex join at all. The rest is in joined-own-pools.long.test.ts. */

import { joined } from '@sendonce/client';
import { expect, it, onTestFinished, vi } from 'vitest';
import { inUtc, start, useDatabases } from '../../../packages/client/test/databases.testkit.ts';
import { startService } from './joined.testkit.ts';
import { newPgPromise, openKnex, openPgPromise, openSequelize } from './joined-own-pools.testkit.ts';

const newDatabase = inUtc(useDatabases());

it.each([
  ['Sequelize', openSequelize],
  ['pg-promise', openPgPromise],
  ['Knex', openKnex],
])('the rows and events of a joined %s commit only with the transaction', async (_, open) => {
  const { sendonce, add, transaction, legs, kafka, warnings } = await startService(newDatabase, open);
  async function book(id) {
    await add(id, '1');
    await transaction((tx) =>
      add(id, '2', tx).then(() => sendonce.publish({ topic: 'invoices', value: id }, { transaction: tx })),
    );
    if (id === 'a') throw new Error('declined');
  }
  await expect(sendonce.transaction(() => book('a'))).rejects.toThrow('declined');
  await sendonce.transaction(() => book('b'));
  await sendonce.idle();
  const events = kafka.records('invoices').map(({ value }) => String(value));
  expect([await legs(), events, warnings()]).toEqual([['b1', 'b2'], ['b'], []]);
});

it('pg-promise with a promise library joins through query alone, with a warning', async () => {
  const { sendonce, url, legs } = await startService(newDatabase, openPgPromise);
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  const given = newPgPromise(url);
  // Version 11 is the last that takes this option.
  given.$config.options.promiseLib = class extends Promise {};
  const db = joined(given);
  const write = () => db.query("INSERT INTO legs VALUES ('a', '1')").then(legs);
  expect([await sendonce.transaction(write), await legs()]).toEqual([[], ['a1']]);
  expect(warn.mock.calls[0][0]).toContain('remove its option promiseLib');
});

it('createClient asks for a pool instead of a pg-promise database', async () => {
  await expect(start(newPgPromise((await newDatabase()).url))).rejects.toThrow("must be pg's Pool");
});
