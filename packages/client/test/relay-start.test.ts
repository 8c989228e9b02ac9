/** What the client's `health()` says while its relay has never got past its first request. */
import { until } from '@sendonce/test-services/until';
import { expect, it, onTestFinished } from 'vitest';
import { createClient } from '../src/index.ts';
import { start, useDatabases } from './databases.testkit.ts';

const newDatabase = useDatabases();
const lease = 'sendonce.sendonce_outbox_lease';
const denied = expect.stringMatching(/^Outbox: .*lacks a privilege: error 42501; grant it/);

async function migrated() {
  const database = await newDatabase();
  await (await createClient({ kafka: false, postgres: database.pool, logger() {} })).close();
  return database;
}

/** Starts a client whose role may use every table but that of the lease. */
async function startWithoutGrant() {
  const { name, pool, connect } = await migrated();
  await pool.query(`CREATE ROLE ${name}; GRANT USAGE ON SCHEMA sendonce TO ${name};
    GRANT ALL ON ALL TABLES IN SCHEMA sendonce TO ${name}; GRANT ALL ON ALL SEQUENCES IN SCHEMA sendonce TO ${name};
    REVOKE ALL ON ${lease} FROM ${name}`);
  const { sendonce } = await start(connect({ options: `-c role=${name}` }), { migrate: false });
  await until(() => expect(sendonce.relay!.health().reason).toContain('permission denied'));
  return { sendonce, grant: () => pool.query(`GRANT ALL ON ${lease} TO ${name}`) };
}

it('names the missing privilege, stays ready, and is quiet again after the grant', async () => {
  const { sendonce, grant } = await startWithoutGrant();
  await until(() => expect(sendonce.health()).toMatchObject({ isReady: true, reasons: [denied] }));
  await grant();
  await until(() => expect(sendonce.health()).toMatchObject({ reasons: [], relay: { state: 'active' } }));
});

it('gives no reason for a service that only consumes, until it publishes', async () => {
  const { sendonce } = await startWithoutGrant();
  await (await sendonce.consume({ groupId: 'billing', topics: ['orders'], handle() {} })).ready();
  expect(sendonce.health()).toMatchObject({ isReady: true, reasons: [] });
  await sendonce.publish({ topic: 'orders', value: 'order-1' });
  expect(sendonce.health()).toMatchObject({ isReady: true, reasons: [denied] });
});

it('gives no reason for a service that only consumes, and lacks a table of the outbox', async () => {
  const { pool } = await migrated();
  await pool.query(`DROP TABLE ${lease}`);
  const { sendonce } = await start(pool, { migrate: false });
  await (await sendonce.consume({ groupId: 'billing', topics: ['orders'], handle() {} })).ready();
  await until(() => expect(sendonce.relay!.health().reason).toContain('missing'));
  expect(sendonce.health()).toMatchObject({ isReady: true, reasons: [] });
});

it('gives a service that only consumes the reason for any other failure of its relay', async () => {
  const { pool } = await migrated();
  await pool.query(`CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE disk_full; END';
    CREATE TRIGGER refuse BEFORE INSERT OR UPDATE ON ${lease} EXECUTE FUNCTION refuse()`);
  const { sendonce } = await start(pool, { migrate: false });
  await (await sendonce.consume({ groupId: 'billing', topics: ['orders'], handle() {} })).ready();
  await until(() => expect(sendonce.relay!.health().reason).toContain('disk_full'));
  const reasons = [expect.stringMatching(/^Outbox: .*53100/)];
  expect(sendonce.health()).toMatchObject({ isReady: true, reasons, relay: { state: 'starting' } });
});

it('gives no reason while the first request merely waits', async () => {
  const { pool } = await migrated();
  const locker = await pool.connect();
  onTestFinished(() => locker.release(true));
  await locker.query(`BEGIN; LOCK ${lease} IN SHARE MODE`);
  const { sendonce } = await start(pool, { migrate: false });
  await until(() => expect(sendonce.producer.state).toBe('ready'));
  expect(sendonce.health()).toMatchObject({ isReady: true, reasons: [], relay: { state: 'starting' } });
  await locker.query('COMMIT');
});
