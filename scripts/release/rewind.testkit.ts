import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startKafka } from '@sendonce/test-services';
import { startPostgres } from '@sendonce/test-services/databases';
import pg from 'pg';
import { expect, it, onTestFinished } from 'vitest';
import { repositoryRoot } from '../workspaces.ts';
import { run } from './run-program.ts';

/** One consumer cannot have both retry topics and held keys, so the service has two. */
const groups = { billing: { retryDelaysMs: [50], deadLetterTopic: 'billing.dlq' }, ledger: { holdKeys: true } };
const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, index) => from + index);
const customerOf = (order: number): string => `customer-${order % 5}`;
const timeoutMs = 120_000;

async function installTarball(): Promise<string> {
  const project = mkdtempSync(join(tmpdir(), 'sendonce-rewind-'));
  onTestFinished(() => rmSync(project, { recursive: true }));
  writeFileSync(join(project, 'package.json'), '{}');
  const { version } = JSON.parse(readFileSync(join(repositoryRoot, 'package.json'), 'utf8'));
  const tarball = join(repositoryRoot, `tarballs/sendonce-${version}.tgz`);
  await run('npm', ['install', '--no-audit', '--prefer-offline', tarball, 'pg'], project);
  return project;
}

/** The service and the command both come from the tarball, which the caller has built. */
export function itRewinds(): void {
  it('repairs a service with lag, a retry topic and a held key on three brokers', async () => {
    const project = await installTarball();
    const sdk: typeof import('@sendonce/client') = createRequire(join(project, 'service.js'))('sendonce');
    const [kafka, postgres] = await Promise.all([startKafka({ brokers: 3 }), startPostgres({ own: true })]);
    const pool = new pg.Pool({ connectionString: postgres.url, max: 20 });
    onTestFinished(async () => void (await Promise.all([kafka.stop(), pool.end().then(() => postgres.close())])));
    await pool.query('CREATE TABLE effects (at serial, handler text, id int)');
    const ran = async (handler: string): Promise<number[]> =>
      (await pool.query('SELECT id FROM effects WHERE handler = $1 ORDER BY at', [handler])).rows.map(({ id }) => id);
    const options = { kafka: { brokers: kafka.bootstrap }, postgres: pool, logger: () => {} };
    await using shop = await sdk.createClient(options);
    await shop.ensureTopics({ orders: { partitions: 3 }, 'billing.dlq': { partitions: 1 } });

    async function place(ids: readonly number[]): Promise<void> {
      for (const id of ids) await shop.publish({ topic: 'orders', key: customerOf(id), value: `${id}` });
      await shop.idle({ timeoutMs });
    }
    async function deploy(version: string, failing: Record<string, number[]> = {}) {
      const service = await sdk.createClient({ ...options, relay: false });
      onTestFinished(() => service.close());
      for (const [groupId, policy] of Object.entries(groups))
        await service.consume({
          ...(policy as object),
          groupId,
          topics: ['orders'],
          async handle({ topic, value }, { client }) {
            const id = Number(value);
            if (topic === 'orders' && failing[groupId]?.includes(id)) throw new Error('A bug.');
            await client.query('INSERT INTO effects (handler, id) VALUES ($1, $2)', [`${version} ${groupId}`, id]);
          },
        });
      return service;
    }
    const counts = async () => [(await ran('old billing')).length, (await ran('old ledger')).length];

    const old = await deploy('old', { billing: [21, 48, 49], ledger: [5] });
    await place(range(0, 10));
    await expect.poll(counts, { timeout: timeoutMs }).toEqual([10, 9]);
    await pool.query(`UPDATE sendonce.sendonce_dedup_keys_0 SET processed_at = now() - interval '2 hours'`);
    await place(range(10, 50));
    await expect.poll(counts, { timeout: timeoutMs }).toEqual([50, 41]);
    await old.close();
    await place(range(50, 60));

    const shell = (line: string) =>
      run('bash', ['-c', line], project, { KAFKA_BROKERS: kafka.bootstrap.join(), DATABASE_URL: postgres.url });
    for (const [group, events] of Object.entries({ billing: 40, ledger: 32 })) {
      const preview = await shell(`npx sendonce rewind ${group} --since 1h --again`);
      expect(preview).toContain(`\n${events} handled events will run again.\n\n`);
      expect(await shell(/npx sendonce .*/.exec(preview)![0])).toContain('Start the fixed service');
    }
    await (await deploy('fixed')).idle({ timeoutMs });
    const byCustomer = (ids: readonly number[]) => Object.groupBy(ids, customerOf);
    expect(byCustomer(await ran('fixed billing'))).toEqual(byCustomer(range(10, 60)));
    expect(byCustomer(await ran('fixed ledger'))).toEqual(byCustomer([5, ...range(10, 60)]));
  }, 600_000);
}
