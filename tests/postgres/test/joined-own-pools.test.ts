/** That Sequelize, pg-promise and Knex join at all. The rest is in joined-own-pools.long.test.ts. */

import { joined } from '@sendonce/client';
import { expect, it } from 'vitest';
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

it('joined refuses pg-promise with a promise library, whose writes would leave the transaction', async () => {
  const db = newPgPromise((await newDatabase()).url);
  // Version 11 is the last that takes this option.
  db.$config.options.promiseLib = class extends Promise {};
  expect(() => joined(db)).toThrow(
    expect.objectContaining({ code: 'CONFIG', message: expect.stringContaining('remove its option promiseLib') }),
  );
});

it('createClient asks for a pool instead of a pg-promise database', async () => {
  await expect(start(newPgPromise((await newDatabase()).url))).rejects.toThrow("must be pg's Pool");
});
