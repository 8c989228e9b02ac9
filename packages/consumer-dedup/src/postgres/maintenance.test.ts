import { PGlite } from '@electric-sql/pglite';
import { afterAll, expect, it, onTestFinished, vi } from 'vitest';
import { createDeduplicator } from '../deduplicator.ts';
import { messageOf } from '../testing/messages.ts';
import { pgliteStore } from './index.ts';

const db = new PGlite();
afterAll(() => db.close());

/** Handles an event twice under a role with these privileges, while expired keys wait for their removal. Resolves to the warnings. */
async function warningsWith(role: string, privileges: string, meanwhile = '') {
  const store = pgliteStore({ db, table: role });
  await store.ensureSchema();
  await db.exec(`UPDATE ${role}_state SET spare_dirty = true;
    CREATE ROLE ${role}; GRANT ${privileges} ON ALL TABLES IN SCHEMA public TO ${role}; SET ROLE ${role}`);
  onTestFinished(() => void db.exec('RESET ROLE'));
  const logger = vi.fn();
  const maintain = store.maintain.bind(store);
  const maintained = vi.spyOn(store, 'maintain').mockImplementation(() => db.exec(meanwhile).then(maintain));
  const dedup = createDeduplicator({ store, namespace: 'ledger', logger });
  const now = vi.spyOn(performance, 'now');
  onTestFinished(() => now.mockRestore());
  for (const run of [1, 2]) {
    now.mockReturnValue(performance.now() + 120_000);
    expect(await dedup.process(messageOf('a'), () => {})).not.toMatchObject({ status: 'failed' });
    await vi.waitFor(() => expect(maintained.mock.settledResults[run - 1]?.type).toMatch(/fulfilled|rejected/));
  }
  await dedup.close();
  return logger.mock.calls.map(([{ code, message }]) => `${code}: ${message}`);
}

it('a role without TRUNCATE is warned once that expired keys stay', async () => {
  expect(await warningsWith('keeper', 'SELECT, INSERT, UPDATE, DELETE')).toEqual([
    expect.stringMatching(/^SENDONCE_KEYS_NOT_REMOVED: .*TRUNCATE.*table keeper_keys_1.*sendonce migrate --grant/),
  ]);
});

it('a role without DELETE is warned that expired call records stay', async () => {
  expect(await warningsWith('hoarder', 'SELECT, INSERT, UPDATE, TRUNCATE')).toEqual([
    expect.stringMatching(/^SENDONCE_KEYS_NOT_REMOVED: .*DELETE.*permission denied/),
  ]);
});

it('a role with the documented privileges is not warned', async () => {
  expect(await warningsWith('cleaner', 'SELECT, INSERT, UPDATE, DELETE, TRUNCATE')).toEqual([]);
});

it('a failure that is no missing privilege gives no warning, as when a test suite drops a table', async () => {
  const drop = 'RESET ROLE; DROP TABLE IF EXISTS tester_retentions';
  expect(await warningsWith('tester', 'ALL', drop)).toEqual([]);
});
