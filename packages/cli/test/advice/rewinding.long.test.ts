/** Follows each piece of advice that moves a group's offsets. A partition lags or a record key is held, so a move forward would lose events. */
import { UnprocessableError } from '@sendonce/client';
import { claims, listings } from '@sendonce/test-services/manual';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { followRewind } from './manual.testkit.ts';
import { allOnce, bugIn, hourMs, openShop, patiently, type Servers, type Shop, startServers } from './shop.testkit.ts';

let servers: Servers;
beforeAll(async () => {
  servers = await startServers();
});
afterAll(() => servers?.stop());

const rewind = (shop: Shop) => followRewind(listings.rewindGroup(), shop.named('billing'), shop.environment);

/** Starts `billing` in a shop whose orders are backdated, and leaves it that far behind in partition 1. */
async function startLagging(shop: Shop, options: Parameters<Shop['consume']>[1]) {
  const billing = await shop.consume('billing', options);
  await shop.untilCurrent('billing');
  billing.consumer.pause([{ topic: shop.orders, partition: 1 }]);
  await shop.place(1);
  shop.backdate(0);
  return billing;
}

async function untilPartitionCurrent(shop: Shop): Promise<void> {
  const last = await shop.place(0);
  await expect.poll(() => shop.effectsOf('billing'), patiently).toContain(last);
}

test('a rewind recovers an event whose dead letter was lost, and keeps the backlog of a lagging partition', async () => {
  claims.rewindForLostDeadLetter();
  const shop = await openShop(servers, { ageMs: 3 * hourMs });
  const bug = bugIn(shop, new UnprocessableError('Refused.'));
  const billing = await startLagging(shop, { before: bug.before, deadLetterTopic: shop.deadLetterTopic });
  await bug.place(0);
  await untilPartitionCurrent(shop);
  await shop.purge(shop.deadLetterTopic);

  await billing.stop();
  await rewind(shop);
  await shop.consume('billing');
  expect(await shop.count()).toEqual(allOnce);
});

test('a rewind recovers the skipped events that the log does not name', async () => {
  claims.rewindForSkippedEvents();
  const shop = await openShop(servers);
  const bug = bugIn(shop);
  const billing = await shop.consume('billing', { before: bug.before, onFailure: () => ({ outcome: 'skipped' }) });
  for (const partition of [0, 1, 0, 1]) await bug.place(partition);
  await shop.untilCurrent('billing');

  await billing.stop();
  await rewind(shop);
  await shop.consume('billing');
  expect(await shop.count()).toEqual(allOnce);
});

test('the rewind changes nothing while the group is active', async () => {
  const shop = await openShop(servers);
  await shop.consume('billing');
  await shop.untilCurrent('billing');
  expect(await shop.run('rewind billing --since 1h --execute')).toMatchObject({
    code: 1,
    err: expect.stringContaining('The group is active'),
  });
  expect(await shop.count()).toEqual(allOnce);
});

test('handling the last hour again repeats only that hour, and keeps the events of an older held key', async () => {
  const shop = await openShop(servers);
  const bug = bugIn(shop);
  const billing = await shop.consume('billing', { before: bug.before, holdKeys: true });
  await bug.place(0, { key: 'held' });
  await shop.place(0, () => ({ key: 'held' }));
  await shop.untilCurrent('billing');
  await shop.pool.query(`UPDATE sendonce.sendonce_dedup_keys_0 SET processed_at = now() - interval '2 hours'`);
  await shop.untilCurrent('billing');
  await billing.stop();
  const { rows } = await shop.pool.query(
    `SELECT FROM sendonce.sendonce_dedup_keys_0 WHERE namespace = $1 AND processed_at > now() - interval '1 hour'`,
    [shop.named('billing')],
  );
  const handled = (await shop.effectsOf('billing')).length;

  await followRewind(listings.handleEventsAgain(), shop.named('billing'), shop.environment);
  await shop.consume('billing', { holdKeys: true });
  const counted = await shop.count();
  expect(counted).toEqual({ ...allOnce, billing: { lost: [], repeated: expect.any(Array) } });
  expect(counted.billing.repeated).toHaveLength(rows.length);
  expect(rows.length).toBeLessThan(handled);
});

test('a seek past an unreadable batch drops only that batch, once the held keys are resolved', async () => {
  const shop = await openShop(servers);
  const bug = bugIn(shop);
  const { consumer } = await shop.consume('billing', { before: bug.before, holdKeys: true, maxDecompressedBytes: 1e5 });
  const held = await bug.place(0);
  await shop.untilCurrent('billing');
  const { producer } = await shop.connect({ relay: false, producer: { compression: 'gzip' } });
  const large = shop.newOrder(0);
  const { offset } = await producer.send({ ...shop.eventOf(large), value: String(large).padEnd(5e5) });
  await expect.poll(() => JSON.stringify(consumer.health()), patiently).toContain('First resolve any held keys');

  bug.fix();
  await expect.poll(() => shop.effectsOf('billing'), patiently).toContain(held);
  await consumer.seek({ topic: shop.orders, partition: 0, to: offset! + 1n });
  const dropped = { lost: [large], repeated: [] };
  expect(await shop.count()).toEqual({ ...allOnce, billing: dropped, charges: dropped });
});

test('after a Postgres failover, a rewind redoes the lost effects, and keeps the backlog of a lagging partition', async () => {
  const standby = await servers.postgres.startStandby();
  const dedup = { commitOffsets: false };
  const shop = await openShop(servers, { ageMs: 3 * hourMs });
  const billing = await startLagging(shop, { dedup });
  expect(shop.warnings.join()).toMatch(/asynchronous replicas.*"Rewind a group"/);
  const { rows } = await shop.pool.query('SELECT pg_current_wal_lsn() AS position');
  const replayed = () => shop.pool.query('SELECT FROM pg_stat_replication WHERE replay_lsn >= $1', [rows[0].position]);
  await expect.poll(replayed, patiently).toMatchObject({ rowCount: 1 });
  await standby.stop();
  await untilPartitionCurrent(shop);
  await shop.stopTraffic();
  await shop.client.relay!.flush();
  await billing.stop();
  const before = (await shop.effectsOf('billing')).length;

  await standby.replacePrimary();
  await expect.poll(() => shop.pool.query('SELECT pg_promote()'), patiently).toBeDefined();
  expect((await shop.effectsOf('billing')).length).toBeLessThan(before);
  shop.startTraffic();
  await rewind(shop);
  await shop.consume('billing', { dedup });
  expect(await shop.count()).toEqual(allOnce);
});
