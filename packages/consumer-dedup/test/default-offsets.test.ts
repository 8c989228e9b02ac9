import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import pg from 'pg';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { createDeduplicator, type TransactionStore } from '../src/index.ts';
import { postgresStore } from '../src/postgres/index.ts';
import { latch } from '../src/testing/latch.ts';

let service: PostgresService;
let pool: pg.Pool;
beforeAll(async () => {
  service = await startPostgres();
  pool = new pg.Pool({ connectionString: service.url, options: '-c default_transaction_isolation=repeatable\\ read' });
  await postgresStore({ pool }).ensureSchema();
}, 120_000);
afterAll(async () => {
  await pool.end();
  await service.close();
});

const at = { topic: 'payments', partition: 0 };
const messageOf = (offset: number) => ({ offset: String(offset), headers: { 'idempotency-key': `k${offset}` } });

function setUp(options: { commitOffsets?: boolean; store?: TransactionStore<unknown> } = {}) {
  const namespace = crypto.randomUUID();
  const dedup = createDeduplicator({ store: postgresStore({ pool }), namespace, logger() {}, ...options });
  onTestFinished(() => dedup.close());
  const stored = async () => (await dedup.offsets(['payments']))[0]?.nextOffset;
  const lose = () => pool.query('UPDATE sendonce_dedup_offsets SET next_offset = 1 WHERE namespace = $1', [namespace]);
  return { dedup, stored, lose };
}

it('by default, the KafkaJS adapter notices lost transactions, and goes on after a seek', async () => {
  const { dedup, stored, lose } = setUp();
  const eachMessage = dedup.eachMessage(() => {});
  const deliver = (offset: number) => eachMessage({ ...at, message: messageOf(offset) });
  for (const offset of [0, 1]) await deliver(offset);
  await lose();
  await expect(deliver(2)).rejects.toThrow('seek back to offset 1');
  for (const offset of [1, 2]) await deliver(offset);
  expect(await stored()).toBe(3n);
});

it('a message without a position fails only if commitOffsets is set', async () => {
  const message = { topic: 'hooks', headers: { 'idempotency-key': 'k' } };
  expect(await setUp().dedup.process(message, () => {})).toMatchObject({ status: 'processed' });
  expect(await setUp({ commitOffsets: true }).dedup.process(message, () => {})).toMatchObject({ reason: 'config' });
});

it('a call without expectedOffset leaves the offset alone, and the next one does not miss it', async () => {
  const { dedup, stored } = setUp();
  await dedup.process(messageOf(8), () => {}, at);
  await dedup.process(messageOf(9), () => {}, { ...at, expectedOffset: 9n });
  expect(await dedup.process(messageOf(2), () => {}, at)).toMatchObject({ status: 'processed' });
  expect(await stored()).toBe(10n);
});

it('messages out of order are no loss', async () => {
  const eachMessage = setUp().dedup.eachMessage(() => {});
  for (const offset of [5, 2, 9, 2, 7, 10]) await eachMessage({ ...at, message: messageOf(offset) });
});

it('concurrent messages of a partition run once and are no loss, and the check resumes after them', async () => {
  const { dedup, lose } = setUp();
  const allRunning = latch();
  const runs: string[] = [];
  const eachMessage = dedup.eachMessage(async ({ offset }: ReturnType<typeof messageOf>) => {
    if (runs.push(offset) === 4) allRunning.open();
    if (offset !== '0') await allRunning.opened;
  });
  const deliver = (offset: number) => eachMessage({ ...at, message: messageOf(offset) });
  await deliver(0);
  await Promise.all([1, 2, 3].map(deliver));
  await deliver(4);
  expect(runs.toSorted()).toEqual(['0', '1', '2', '3', '4']);
  await lose();
  await expect(deliver(5)).rejects.toThrow('has lost transactions');
});

it('a role without rights on the offsets is told so, and loses nothing', async () => {
  const role = `app_${crypto.randomUUID().slice(0, 8)}`;
  const grant = `GRANT SELECT, INSERT, UPDATE, DELETE, TRUNCATE ON ALL TABLES IN SCHEMA public TO ${role}`;
  await pool.query(`CREATE ROLE ${role}; ${grant}; GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA public TO ${role}`);
  await pool.query(`REVOKE ALL ON sendonce_dedup_offsets FROM ${role}`);
  const restricted = new pg.Pool({ connectionString: service.url, options: `-c role=${role}` });
  onTestFinished(() => restricted.end());
  const { dedup, stored } = setUp({ store: postgresStore({ pool: restricted }) });
  const error = { message: expect.stringMatching(/sendonce_dedup_offsets.*grant/is) };
  expect(await dedup.process(messageOf(0), () => {}, { ...at, expectedOffset: 0n })).toMatchObject({
    reason: 'store',
    error,
  });
  await pool.query(grant);
  expect(await dedup.process(messageOf(0), () => {}, { ...at, expectedOffset: 0n })).toMatchObject({
    status: 'processed',
  });
  expect(await stored()).toBe(1n);
});

it('no offsets are stored with commitOffsets: false, or by default in a store that may keep none', () => {
  const unused = () => Promise.reject(new Error('unused'));
  const methods = { open: unused, transaction: unused, offsets: unused, maintain: unused };
  const store = { kind: 'transaction', name: 'custom', ...methods } as const;
  for (const options of [{ commitOffsets: false }, { store }]) expect(setUp(options).dedup.commitsOffsets).toBe(false);
});
