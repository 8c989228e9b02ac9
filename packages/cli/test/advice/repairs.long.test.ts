/** Follows the advice to publish again, delete or drop something, and counts the effects. */
import { execFile } from 'node:child_process';
import { Socket } from 'node:net';
import { promisify } from 'node:util';
import { offsetsOf, withAdmin } from '@sendonce/test-services';
import { claims, listings } from '@sendonce/test-services/manual';
import { Pool } from 'pg';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { sendonce } from '../command.testkit.ts';
import { allOnce, hourMs, openShop, patiently, type Servers, type Shop, startServers } from './shop.testkit.ts';

let servers: Servers;
beforeAll(async () => {
  servers = await startServers();
});
afterAll(() => servers?.stop());

const jsonOf = async (shop: Shop, args: string) => JSON.parse((await shop.run(`${args} --json`)).out);

async function dropTables({ pool }: Shop, schema: string, prefix: string): Promise<void> {
  const tables = 'SELECT tablename FROM pg_tables WHERE schemaname = $1 AND starts_with(tablename, $2)';
  for (const { tablename } of (await pool.query(tables, [schema, prefix])).rows)
    await pool.query(`DROP TABLE ${schema}.${tablename} CASCADE`);
}

test('deleted events that return with their idempotency keys are repeated only by a group that has lost those keys', async () => {
  const advice = claims.republishingRepeats();
  const shop = await openShop(servers);
  const billing = await shop.consume('billing');
  await shop.untilCurrent('billing');
  await shop.stopTraffic();
  await shop.untilCurrent('billing');
  await billing.stop();
  const keyOf = (id: number) => ({ idempotencyKey: `placed-${id}` });
  const deleted = [await shop.place(0, keyOf), await shop.place(0, keyOf), await shop.place(0, keyOf)];
  shop.audit.consumer.resume();
  await expect.poll(() => shop.effectsOf('audit'), patiently).toContain(deleted.at(-1));
  await expect.poll(() => shop.effectsOf('mail'), patiently).toContain(deleted.at(-1));
  await shop.purge(shop.orders);
  shop.audit.consumer.pause();
  shop.startTraffic();
  // One of the idempotency keys of `audit` has expired.
  const expired = `${shop.orders}//placed-${deleted[0]}`;
  await shop.pool.query('DELETE FROM sendonce.sendonce_dedup_keys_0 WHERE key = $1', [expired]);
  expect((await shop.run('status --group billing')).out).toContain(advice);

  await shop.client.publish(deleted.map((id) => ({ ...shop.eventOf(id), ...keyOf(id) })));
  await shop.consume('billing');
  expect(await shop.count()).toEqual({ ...allOnce, audit: { lost: [], repeated: [deleted[0]] } });
});

test('a retention that stays above every group’s lag deletes only events that all have read', async () => {
  claims.retentionAboveLag();
  const shop = await openShop(servers, { ageMs: 20 * hourMs, config: { 'segment.ms': hourMs, 'retention.ms': -1 } });
  await shop.consume('billing');
  shop.backdate(3 * hourMs);
  shop.audit.consumer.resume();
  await shop.untilCurrent('audit', 'billing', 'mail');
  shop.audit.consumer.pause();
  await shop.place(0);
  shop.backdate(0);
  await shop.untilCurrent('billing');
  expect((await shop.run('doctor orders')).out).toContain('but not below any group’s lag');

  const lagMs = async (): Promise<number> => (await jsonOf(shop, 'lag audit')).ageMs;
  await expect.poll(async () => Math.round((await lagMs()) / hourMs), patiently).toBe(3);
  await shop.configure({ 'segment.ms': hourMs, 'retention.ms': Math.round(await lagMs()) + hourMs });
  const offsets = () => withAdmin(servers.kafka.bootstrap, (admin) => offsetsOf(admin, shop.orders));
  await expect.poll(async () => (await offsets()).map(({ low }) => low), patiently).not.toContain('0');
  expect(await shop.count()).toEqual(allOnce);
});

test('once both groups of a shared namespace have new ones, the lagging group handles its whole backlog', async () => {
  claims.newNamespacesForBoth();
  const shop = await openShop(servers);
  const billing = await shop.consume('billing', { dedup: { namespace: shop.named('audit') }, from: new Date(0) });
  await shop.untilCurrent('billing');
  await Promise.all([billing.stop(), shop.audit.stop()]);
  const handledByAudit = await shop.effectsOf('audit');

  await shop.consume('billing', { dedup: { namespace: 'new-billing' } });
  await shop.consume('audit', { dedup: { namespace: 'new-audit' } });
  const skippedEarlier = { lost: shop.placed.filter((id) => handledByAudit.includes(id)), repeated: [] };
  expect(await shop.count()).toEqual({ ...allOnce, billing: skippedEarlier, charges: skippedEarlier });
});

test('a failed row’s reason does not invite a resend, and a retry gives it one effect', async () => {
  const shop = await openShop(servers, { config: { 'max.message.bytes': 5_000 } });
  await shop.consume('billing');
  await shop.place(0, (id) => ({ value: String(id).padEnd(10_000) }));
  const status = async (): Promise<string> => (await shop.run('outbox status')).out;
  await expect.poll(status, patiently).toContain('safe to resend, unless an outbox still holds it.');

  await shop.configure({ 'max.message.bytes': 100_000 });
  expect(await shop.run('outbox retry')).toMatchObject({ code: 0 });
  expect(await shop.count()).toEqual(allOnce);
});

test('unused tables can be dropped once a relay has sent their rows', async () => {
  const shop = await openShop(servers);
  await shop.consume('billing');
  const old = await shop.connect({ schema: 'public', relay: false });
  await old.publish([0, 1, 0].map((partition) => shop.eventOf(shop.newOrder(partition))));
  await old.close();
  await expect(shop.connect()).rejects.toThrow('has events that the client would never publish');

  const relay = await shop.connect({ schema: 'public' });
  await relay.relay!.flush();
  await relay.close();
  await shop.connect();
  await dropTables(shop, 'public', 'sendonce_');
  expect(await shop.count()).toEqual(allOnce);
});

test('restored idempotency keys let through the duplicates of events after the backup, and no others', async () => {
  const shop = await openShop(servers);
  const billing = await shop.consume('billing');
  const keyOf = (id: number) => ({ idempotencyKey: `placed-${id}` });
  const [table, { DATABASE_URL }] = ['sendonce.sendonce_dedup_keys_0', shop.environment];
  const earlier = await shop.place(0, keyOf);
  await shop.untilCurrent('billing');
  const { stdout: backup } = await promisify(execFile)('pg_dump', [DATABASE_URL, '--table', table]);
  const later = await shop.place(0, keyOf);
  await shop.untilCurrent('billing');
  await Promise.all([billing.stop(), shop.audit.stop()]);
  await shop.pool.query(`DROP TABLE ${table} CASCADE`);
  await expect(shop.connect()).rejects.toThrow('Either lets duplicates of earlier messages through');

  const restoring = promisify(execFile)('psql', [DATABASE_URL]);
  restoring.child.stdin!.end(backup);
  await restoring;
  await shop.consume('billing');
  await shop.consume('audit');
  await shop.client.publish([earlier, later].map((id) => ({ ...shop.eventOf(id), ...keyOf(id) })));
  expect(await shop.count()).toEqual({ ...allOnce, billing: { lost: [], repeated: [later] } });
});

test('a unique constraint rejects the repeat of a transaction whose commit was still running', async () => {
  const shop = await openShop(servers);
  await shop.consume('billing');
  // The commit waits for a lock, as it might for a synchronous standby.
  await shop.pool.query(`CREATE TABLE placed (id integer PRIMARY KEY);
    CREATE FUNCTION wait() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_advisory_xact_lock(1); RETURN NULL; END';
    CREATE CONSTRAINT TRIGGER wait AFTER INSERT ON placed INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION wait()`);
  const holder = await shop.pool.connect();
  await holder.query('SELECT pg_advisory_lock(1)');
  const sockets = new Set<Socket>();
  const stream = (): Socket => [...sockets.add(new Socket())].at(-1)!;
  const postgres = new Pool({ connectionString: shop.environment.DATABASE_URL, stream }).on('error', () => {});
  onTestFinished(() => postgres.end());
  const service = await shop.connect({ postgres, relay: false });
  const id = shop.newOrder(0);
  const save = () =>
    service
      .transaction(async ({ client, publish }) => {
        await client.query('INSERT INTO placed VALUES ($1)', [id]);
        await publish(shop.eventOf(id));
      })
      .catch((error: unknown) => error);
  const waitsFor = (event: string) => shop.pool.query('SELECT FROM pg_stat_activity WHERE wait_event = $1', [event]);
  const first = save();
  await expect.poll(() => waitsFor('advisory'), patiently).toMatchObject({ rowCount: 1 });
  for (const socket of sockets) socket.destroy();
  expect(await first).toMatchObject({ code: 'COMMIT_UNKNOWN', message: expect.stringContaining('unique constraint') });

  expect(await shop.pool.query('TABLE placed')).toMatchObject({ rowCount: 0 });
  const repeat = save();
  await expect.poll(() => waitsFor('transactionid'), patiently).toMatchObject({ rowCount: 1 });
  holder.release(true);
  expect(await repeat).toMatchObject({ code: '23505' });
  expect(await shop.count()).toEqual(allOnce);
});

test('removing sendonce loses nothing if a relay sends the backlog after the clients have stopped', async () => {
  const shop = await openShop(servers);
  await shop.consume('billing');
  // The instance with the relay stops first, while another still publishes.
  await shop.client.relay!.close();
  await shop.place(0);
  await shop.stopTraffic();
  await shop.client.close();
  expect((await jsonOf(shop, 'outbox status')).backlog).toBeGreaterThan(0);

  const stop = new AbortController();
  const relay = sendonce('relay', shop.environment, stop.signal);
  await expect.poll(() => jsonOf(shop, 'outbox status'), patiently).toMatchObject({ backlog: 0 });
  stop.abort();
  await relay;
  expect(await shop.count()).toEqual(allOnce);
  await shop.pool.query(listings.removeSendonce());
});

test('the manual’s statement ends a dead relay’s lease after the clock has stepped back, and does not harm a live relay', async () => {
  const endLease = listings.endLease();
  const shop = await openShop(servers);
  await shop.consume('billing');
  await shop.client.relay!.close();
  await shop.pool.query(
    `UPDATE sendonce.sendonce_outbox_lease SET holder = gen_random_uuid(), expires_at = now() + interval '1 hour'`,
  );
  await Promise.all([shop.connect(), shop.connect()]);

  for (const _ of ['dead', 'live']) {
    await shop.pool.query(endLease);
    await shop.untilCurrent('billing');
  }
  expect(await shop.count()).toEqual(allOnce);
});
