import { outside } from '@sendonce/client';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { createDatabase } from './command.testkit.ts';
import { writeConfig } from './config.testkit.ts';
import { connect, hourMs, orders, patiently, send, setUp } from './kept-events.testkit.ts';

let postgres: PostgresService;
beforeAll(async () => {
  postgres = await startPostgres();
});
afterAll(() => postgres?.close());

const says = (code: number, text: string) => ({ code, out: expect.stringContaining(text) });
const age = (sent: string): string => `UPDATE ${sent} SET sent_at = sent_at - interval '2 hours'`;

test('nothing is installed without the option, and only migrate shortens the time or drops the events', async () => {
  const { pool, outbox, sent, warnings, run, sendOnce, valuesIn } = await setUp(postgres);
  const installed = async () =>
    (await pool.query(`SELECT num_nonnulls(to_regclass('${sent}'), to_regproc('${outbox}_v5_keep')) AS n`)).rows[0].n;
  await sendOnce('a1', { outbox: {} });
  await run('migrate');
  expect(await installed()).toBe(0);
  for (const keepSentMs of [hourMs, 2 * hourMs, 1, 0, undefined]) await sendOnce('b', { outbox: { keepSentMs } });
  expect([await valuesIn(sent), warnings]).toEqual(['b b b b b', []]);
  expect(await run('migrate')).toMatchObject(says(0, 'kept for 2h.'));
  const config = writeConfig('options.mjs', `export default { outbox: { keepSentMs: ${hourMs} } };`);
  expect(await run(`migrate --check --config ${config}`)).toMatchObject(says(1, 'kept for 2h, not 1h.'));
  expect((await run(`doctor --config ${config}`)).out).toMatch(/warning +postgres.kept-events .*2h, not 1h/);
  expect(await run('migrate --keep-sent 1h')).toMatchObject(says(0, 'kept for 1h.'));
  expect(await run('migrate --keep-sent 0')).toMatchObject({ code: 0 });
  expect(await installed()).toBe(0);
});

test('if a role may not read the catalogs, doctor names kept events only when they are wanted, and migrate gives the remedy', async () => {
  const { pool, run, schema: role } = await setUp(postgres);
  await pool.query(`CREATE ROLE ${role} LOGIN`);
  await pool.query(`CREATE DATABASE ${role} OWNER ${role}`);
  const url = Object.assign(new URL(postgres.url), { pathname: role });
  await connect(url.href).query('REVOKE SELECT ON pg_trigger, pg_attribute FROM PUBLIC');
  const asRole = `--postgres ${Object.assign(url, { username: role })}`;
  const config = writeConfig('options.mjs', `export default { outbox: { keepSentMs: ${hourMs} } };`);
  expect((await run(`doctor ${asRole} --config ${config}`)).out).toMatch(/unknown +postgres.kept-events/);
  expect((await run(`doctor ${asRole}`)).out).not.toContain('postgres.kept-events');
  expect((await run(`migrate --check ${asRole}`)).err).toContain('pg_attribute; grant it');
});

test('rows that are discarded or deleted by hand are not kept', async () => {
  const { pool, outbox, sent, start, sendOnce, valuesIn } = await setUp(postgres);
  const client = await start({ relay: false });
  await client.publish(orders('a1 a2 a3'));
  await client.outbox!.discard({ id: '1' });
  await pool.query(`DELETE FROM ${outbox} WHERE id = 2`);
  await sendOnce('a4');
  expect(await valuesIn(sent)).toBe('a3 a4');
});

test('a restricted role warns until migrate has run, and can then keep and resend events', async () => {
  const { schema: role, pool, sent, warnings, start, run, verify, lose, sendOnce } = await setUp(postgres);
  await pool.query(`CREATE ROLE ${role} LOGIN`);
  const url = Object.assign(new URL(postgres.url), { username: role }).href;
  const restricted = { postgres: connect(url) };
  await run(`migrate --grant ${role}`);
  const client = await start(restricted);
  await expect.poll(() => warnings, patiently).toEqual([expect.stringContaining('migrate --keep-sent 3600s')]);
  await client.close();
  expect(await run(`migrate --keep-sent 1h --postgres ${url}`)).toMatchObject({ code: 1 });
  expect(await run('migrate --keep-sent 1h --check')).toMatchObject(says(1, 'not kept'));
  await run('migrate --keep-sent 1h');
  expect(await run(`migrate --check --grant ${role} --postgres ${url}`)).toMatchObject({ code: 0 });

  await pool.query(`REVOKE ALL ON ${sent} FROM ${role}`);
  await sendOnce('a1 a2', restricted);
  expect(await run(`migrate --check --grant ${role}`)).toMatchObject(says(1, `lacks DELETE on ${sent}`));
  await pool.query((await run(`migrate --sql --keep-sent 1h --grant ${role}`)).out);
  await lose('a2');
  expect(await verify(`--resend --postgres ${url}`)).toMatchObject({ code: 0, resent: 1 });
  expect(warnings.slice(1)).toEqual([]);
});

test('an interruption keeps the events, and is reported until idle relays have pruned it, under a publication', async () => {
  const { pool, outbox, sent, start, run, verify, sendOnce, valuesIn } = await setUp(
    await createDatabase(postgres, 'kept_published'),
  );
  await pool.query('CREATE PUBLICATION everything FOR ALL TABLES');
  await sendOnce('a1');
  await pool.query(`ALTER TABLE ${outbox} DISABLE TRIGGER sendonce_outbox_v5_keep`);
  await sendOnce('a2', { outbox: {} });
  await pool.query(`ALTER TABLE ${outbox} ENABLE TRIGGER sendonce_outbox_v5_keep`);
  expect(await run('outbox verify')).toMatchObject(says(3, 'trigger was off'));
  expect(await run('migrate --check')).toMatchObject(says(1, 'disabled'));
  await sendOnce('a3');
  expect(await valuesIn(sent)).toBe('a1 a3');
  expect(await run('outbox verify')).toMatchObject(says(3, 'interrupted'));

  await pool.query(age(sent));
  const [client] = await Promise.all([start(), start(), start()]);
  await expect.poll(() => valuesIn(sent), patiently).toBe('');
  await send(client, 'a4');
  expect(await verify('--since 1h')).toMatchObject({ code: 0, checked: 1 });
  expect(await verify()).toMatchObject({ code: 0 });
  expect(await verify('--since 3h')).toMatchObject({ code: 3 });
});

test('each deletion prunes a bounded number of rows, also in a relay without the option', async () => {
  const { pool, sent, sendOnce, valuesIn } = await setUp(postgres);
  await sendOnce(Array(1_005).fill('a').join(' '));
  await pool.query(age(sent));
  await sendOnce('b', { outbox: {} });
  expect(await valuesIn(sent)).toBe('a a a b');
});

test('a relay’s deletion reads few pages of a long history, with plans that were made for an empty table', async () => {
  const { pool, outbox, sent, run } = await setUp(postgres);
  await run('migrate --outbox-only --keep-sent 1h');
  const session = await pool.connect();
  onTestFinished(() => session.release(true));
  const deletion = `DELETE FROM ${outbox} WHERE id = ('{}'::int[])[id - (0)];`;
  await session.query(`BEGIN; ANALYZE ${sent}; ${deletion.repeat(10)} ${age(sent)};
    INSERT INTO ${sent} (sent_at, id, created_at, topic, headers)
    SELECT now() - interval '90 minutes' * (n = 1)::int, n, now(), 'orders', '[]' FROM generate_series(1, 50000) n`);
  const pages = `SELECT pg_stat_get_xact_blocks_fetched('${sent}'::regclass) + pg_stat_get_xact_blocks_fetched('${sent}_pkey'::regclass) AS n`;
  const before = (await session.query(pages)).rows[0].n;
  await session.query(deletion);
  expect((await session.query(pages)).rows[0].n - before).toBeLessThan(50);
  expect((await session.query(`SELECT FROM ${sent} WHERE id = 1`)).rowCount).toBe(0);
});

test('a start beside an open publishing transaction succeeds, and warns that events are not kept', async () => {
  const { pool, warnings, start } = await setUp(postgres);
  const running = await start({ outbox: {}, relay: false });
  const session = await pool.connect();
  onTestFinished(() => session.release(true));
  await session.query('BEGIN');
  await running.outbox!.add(session, orders('a1'));
  await start();
  await expect.poll(() => warnings.join(), patiently).toContain('migrate --keep-sent');
});

test('in a copy of the database, migrate moves the sequence past the kept IDs, and pruning reaches every row', async () => {
  const { pool, outbox, sent, run, verify, lose, sendOnce, valuesIn } = await setUp(postgres);
  await sendOnce('a1 a2');
  await lose('a2');
  // A subscriber has an unused sequence, and its own start marker beside the copied one.
  await pool.query(`ALTER SEQUENCE ${outbox}_commit_seq RESTART;
    INSERT INTO ${sent} (sent_at, id, created_at, topic, headers) VALUES (now(), 0, now(), '', '[]')`);
  expect(await verify('--resend')).toMatchObject({ resent: 0, heldBack: { renumbered: 1 } });
  await run('migrate');
  await sendOnce('b1', { outbox: {} });
  expect(await valuesIn(sent)).toBe('a1 a2 b1');
  await pool.query(age(sent));
  await sendOnce('b2', { outbox: {} });
  expect(await valuesIn(sent)).toBe('b2');
});

test('a relay gives way to a TRUNCATE that locks the kept rows first, and goes on if they are dropped', async () => {
  const { pool, outbox, sent, warnings, start, run, valuesIn } = await setUp(postgres);
  const client = await start();
  const session = await pool.connect();
  onTestFinished(() => session.release(true));
  await session.query(`BEGIN; SET LOCAL deadlock_timeout = '1min'; TRUNCATE ${sent}`);
  await outside(() => client.publish(orders('a1')));
  const waits = `SELECT FROM pg_locks WHERE relation = '${sent}'::regclass AND NOT granted`;
  await expect.poll(async () => (await pool.query(waits)).rowCount, patiently).toBeGreaterThan(0);
  await session.query(`TRUNCATE ${outbox}; COMMIT`);
  await send(client, 'a2');
  expect(await valuesIn(sent)).toBe('a2');
  expect(warnings.join()).not.toContain('deadlock');

  await pool.query(`DROP TABLE ${sent}`);
  await send(client, 'a3');
  expect(await run('migrate --check')).toMatchObject(says(1, 'dropped'));
});
