/** A service of each release stops with work in every state. Today's code then takes over its tables and its group. */
import { join } from 'node:path';
import { checkOutRelease, releases } from '@sendonce/test-services/releases';
import { untilWith } from '@sendonce/test-services/until';
import { expect, it, onTestFinished } from 'vitest';
import { createClient } from '../src/index.ts';
import { newCluster, useDatabases } from './databases.testkit.ts';

const newDatabase = useDatabases();
const until = untilWith({ timeoutMs: 60_000, intervalMs: 50 });
const order = (id) => ({ topic: 'orders', key: id, value: id, idempotencyKey: id });

it.each(releases)('the keys, offsets, held keys, call records and unsent events of %s open', async (commit) => {
  const { tree, remove } = checkOutRelease(commit);
  onTestFinished(remove);
  const released = await import(join(tree, 'packages/client/src/index.ts'));
  const { pool, connect } = await newDatabase();
  const kafka = newCluster();
  const holdKeys = commit !== releases[0];
  const [charges, runs] = [[], []];
  async function start(create, options = {}) {
    const client = await create({ kafka, postgres: connect(), logger() {}, ...options });
    onTestFinished(() => client.close({ timeoutMs: 1_000 }));
    return client;
  }
  const consume = (sendonce, failingId) =>
    sendonce.consume({
      ...{ groupId: 'billing', topics: ['orders'], ...(holdKeys && { holdKeys }) },
      async handle({ key }, { call, client }) {
        const id = String(key);
        const receipt = await call('charge', () => `${id} ${charges.push(id)}`);
        runs.push(id);
        if (id === failingId) throw new Error('The ledger is closed.');
        await client.query('INSERT INTO invoices VALUES ($1)', [receipt]);
      },
    });
  const invoices = async () => (await pool.query('SELECT id FROM invoices ORDER BY id')).rows.map(({ id }) => id);

  const earlier = await start(released.createClient);
  await earlier.publish(['a', 'b', 'c'].map(order));
  await consume(earlier, 'b');
  await until(() => expect(runs).toContain('b'));
  await until(async () => expect(await invoices()).toHaveLength(holdKeys ? 2 : 1));
  await earlier.close();
  const publisher = await start(released.createClient, { relay: false });
  await publisher.publish(['a', 'c', 'd'].map(order));
  await publisher.close();

  const upgraded = await start(createClient);
  await consume(upgraded, null);
  await upgraded.idle();
  expect(kafka.records('orders')).toHaveLength(6);
  expect(await invoices()).toEqual(['a 1', 'b 2', 'c 3', 'd 4']);
  expect(charges).toEqual(['a', 'b', 'c', 'd']);
});
