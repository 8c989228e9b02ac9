import { fork } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { createOutbox } from '@sendonce/outbox';
import { startKafka } from '@sendonce/test-services';
import { checkOutRelease, lastRelease as earlier } from '@sendonce/test-services/releases';
import { untilWith } from '@sendonce/test-services/until';
import { expect, it, onTestFinished, vi } from 'vitest';
import { createClient } from '../src/index.ts';
import { newCluster, useDatabases } from './databases.testkit.ts';
import type { WorkerCommand, WorkerSettings } from './release-worker.ts';

const ownWorker = join(import.meta.dirname, 'release-worker.ts');
const newDatabase = useDatabases();

/** The worker, beside that release's packages from git. */
function workerOf(commit: string): string {
  const { tree, remove } = checkOutRelease(commit);
  onTestFinished(remove);
  copyFileSync(ownWorker, join(tree, 'worker.mts'));
  return join(tree, 'worker.mts');
}

it(`runs beside release ${earlier} on the same tables, and a rollback loses and repeats nothing`, async () => {
  const kafka = await startKafka();
  onTestFinished(() => kafka.stop());
  const { name: prefix, url, pool } = await newDatabase();
  await pool.query(`ALTER TABLE invoices ADD release text, ADD receipt text;
    CREATE TABLE orders (LIKE invoices); CREATE TABLE ledger (LIKE invoices); CREATE TABLE charges (LIKE invoices, key text)`);
  const workers = { [earlier]: workerOf(earlier), current: ownWorker };
  const warnings = new Set<unknown>();
  const held: unknown[] = [];
  const select = async (sql: string) => Object.values((await pool.query(sql)).rows[0])[0];

  function start(release: string, concurrency = 1) {
    const settings: WorkerSettings = { release, url, brokers: kafka.bootstrap, prefix, concurrency };
    const child = fork(workers[release]!, [JSON.stringify(settings)], { execArgv: ['--conditions=@sendonce/source'] });
    onTestFinished(() => void child.kill('SIGKILL'));
    const exited = once(child, 'exit');
    let done: unknown = null;
    child.on('message', (message: { warning?: string; done?: string; held?: object }) => {
      if ('held' in message) held.push(message.held);
      if ('done' in message) done = message.done;
      else warnings.add(`${release}: ${message.warning}`);
    });
    const until = untilWith({ timeoutMs: 120_000, intervalMs: 100 });
    return {
      /** Resolves when it has placed orders and run both handlers since the call. */
      async works() {
        const count = (table: string) => select(`SELECT count(*)::int FROM ${table} WHERE release = '${release}'`);
        await Promise.all(
          ['orders', 'invoices', 'ledger'].map(async (table) => {
            const before = Number(await count(table));
            await until(async () => expect(await count(table), `${table} of ${release}`).toBeGreaterThan(before + 20));
          }),
        );
      },
      async run(command: WorkerCommand) {
        child.send(command);
        if (command === 'close') expect(await exited).toEqual([0, null]);
        else await until(() => expect(done).toBe(command));
      },
      /** Leaves a recorded call for the other release to find. */
      async crash() {
        await this.run('hold');
        child.kill('SIGKILL');
        await exited;
      },
    };
  }

  /** Each release must know the keys, offsets and recorded calls of the other. */
  async function expectEachOnce(service: ReturnType<typeof start>) {
    for (const command of ['settle', 'replay'] as const) {
      await service.run(command);
      const idsIn = (table: string) => select(`SELECT array_agg(id ORDER BY id) FROM ${table}`);
      const orders = await idsIn('orders');
      expect([await idsIn('invoices'), await idsIn('ledger')]).toEqual([orders, orders]);
      const charges = await idsIn('(SELECT DISTINCT id, key FROM charges) keys');
      expect(charges, 'one idempotency key for each order').toEqual(orders);
      const { rows } = await pool.query('SELECT id, receipt FROM invoices');
      expect(rows, 'a recorded call is not repeated').toEqual(expect.arrayContaining(held));
    }
  }

  const versionsIn = (schema: string) =>
    Promise.all(
      ['outbox', 'dedup'].map((part) => select(`SELECT max(version) FROM ${schema}.sendonce_${part}_versions`)),
    );
  const first = start(earlier);
  await first.works();
  expect(await versionsIn('sendonce'), 'the tables are those of the earlier release').toEqual([4, 7]);

  const upgraded = start('current', 4);
  await upgraded.works();
  await first.works();
  await (await createClient({ kafka: newCluster(), postgres: pool, schema: 'fresh' })).close();
  expect(await versionsIn('sendonce'), 'the tables are upgraded').toEqual(await versionsIn('fresh'));
  const outbox = createOutbox({ pool, table: 'sendonce.sendonce_outbox' });
  const transaction = await pool.connect();
  await transaction.query('BEGIN');
  await outbox.add(transaction, { topic: `${prefix}-orders`, key: 'early', value: 'ordered', delayMs: 3_600_000 });
  await transaction.query('COMMIT').finally(() => transaction.release());
  await first.run('close');
  await upgraded.works();

  const rolledBack = start(earlier, 4);
  await rolledBack.works();
  await upgraded.crash();
  await rolledBack.works();
  await expectEachOnce(rolledBack);
  await rolledBack.run('close');

  const interrupted = start(earlier);
  await interrupted.works();
  await interrupted.crash();
  const last = start('current');
  await last.works();
  await expectEachOnce(last);
  await last.run('close');
  expect((await outbox.stats()).delayed, 'no relay has published the delayed event').toBe(1);
  expect([...warnings]).toEqual([]);
}, 600_000);

it.each([
  [earlier, 'current'],
  ['current', earlier],
] as const)('a late failure on release %s does not hide the result that %s has recorded', async (...releases) => {
  const old = await import(join(workerOf(earlier), '../packages/client/src/index.ts'));
  const { pool, connect } = await newDatabase();
  const kafka = newCluster();
  const [slow, booking, mailed] = [0, 1, 2].map(() => Promise.withResolvers<void>());
  const charge = vi.fn().mockReturnValueOnce(slow!.promise).mockReturnValue('paid');
  const charged = vi.fn(() => booking!.promise);
  const mail = async (state: string) => {
    mailed!.resolve();
    // The earlier release goes on from its failure. It must not be the one that commits.
    if (state === 'unpaid') await vi.waitFor(async () => expect(await booked()).toHaveLength(1), 30_000);
  };
  const booked = async () => (await pool.query('TABLE invoices')).rows;
  async function startMember(release: string, afterCharge: () => unknown) {
    const create: typeof createClient = release === earlier ? old.createClient : createClient;
    const sendonce = await create({ kafka, postgres: connect(), logger: () => {} });
    onTestFinished(() => sendonce.close({ timeoutMs: 1_000 }));
    await sendonce.consume({
      groupId: release,
      topics: ['orders'],
      dedup: { namespace: 'billing', allowSharedNamespace: true, commitOffsets: false },
      async handle(_, { call, client }) {
        const state = await call('charge', charge).catch(() => 'unpaid');
        await afterCharge();
        await call(`mail ${state}`, () => mail(state));
        await client.query('INSERT INTO invoices VALUES ($1)', [state]);
      },
    });
    return sendonce;
  }

  const late = await startMember(releases[0], () => {});
  await late.publish({ topic: 'orders', value: 1 });
  await vi.waitFor(() => expect(charge).toHaveBeenCalled(), 30_000);
  const other = await startMember(releases[1], charged);
  await vi.waitFor(() => expect(charged).toHaveBeenCalled(), 30_000);
  slow!.reject(Object.assign(new Error('socket hang up'), { code: 'ECONNRESET' }));
  await mailed!.promise;
  booking!.resolve();
  await Promise.all([late.idle(), other.idle()]);
  expect([await booked(), charge.mock.calls.length]).toEqual([[{ id: 'paid' }], 2]);
});
