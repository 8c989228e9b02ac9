/** Uses each project of `examples/` as its README says: copied out of the checkout, with the tarball, and then on real servers. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { type KafkaCluster, pickPorts, startKafka, withAdmin } from '@sendonce/test-services';
import { startPostgres, startRedis } from '@sendonce/test-services/databases';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { slowMs, withSlowLimits } from '../docs/run-example.testkit.ts';
import { readManifest, repositoryRoot } from '../workspaces.ts';
import { installCommandOf } from './install-commands.ts';
import { run } from './run-program.ts';
import { patiently } from './server.testkit.ts';

const examples = join(repositoryRoot, 'examples');
const readmeOf = (project: string): string => readFileSync(join(project, 'README.md'), 'utf8');

/** Starts a script of the project without npm, so that a signal reaches the service itself. */
function start(project: string, script: string, env: NodeJS.ProcessEnv) {
  expect(readmeOf(project)).toMatch(new RegExp(`npm (run )?${script} `));
  const [, ...args] = readManifest(project).scripts![script]!.split(' ');
  const ended = promisify(execFile)(process.execPath, args, { cwd: project, env });
  onTestFinished(() => void ended.child.kill('SIGKILL'));
  return ended;
}

async function query(url: string, statement: string): Promise<unknown[]> {
  const client = new pg.Client(url);
  await client.connect();
  return (await client.query(statement).finally(() => client.end())).rows;
}

/** Starts an OTLP endpoint that keeps the bodies of its requests. */
async function startCollector(): Promise<{ url: string; bodies: string[] }> {
  const bodies: string[] = [];
  const server = createServer(async (request, response) => {
    bodies.push(await text(request));
    response.end();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, bodies };
}

/** The caller builds the tarballs first. */
export function describeExampleProjects(): void {
  describe('the example projects', () => {
    const names = readdirSync(examples);
    let folder: string;
    let kafka: KafkaCluster;

    beforeAll(async () => {
      folder = mkdtempSync(join(tmpdir(), 'sendonce-examples-'));
      cpSync(examples, folder, { recursive: true, filter: (path) => basename(path) !== 'node_modules' });
      const variables = { CLONE: repositoryRoot, npm_config_audit: 'false', npm_config_prefer_offline: 'true' };
      for (const project of names.map((name) => join(folder, name))) {
        const { command } = installCommandOf(readmeOf(project));
        await run('bash', ['-c', command.replaceAll('CLONE', '"$CLONE"')], project, variables);
      }
      const setup = join(folder, 'invoicing/src/setup.ts');
      writeFileSync(setup, withSlowLimits(readFileSync(setup, 'utf8')));
      kafka = await startKafka({ config: {} });
    }, 600_000);
    afterAll(async () => {
      await kafka?.stop();
      rmSync(folder, { recursive: true, force: true });
    });

    it.for(names)('%s type-checks, and passes its tests', { timeout: 600_000 }, async (name) => {
      await run('npm', ['run', 'typecheck'], join(folder, name));
      const limits = [`--testTimeout=${slowMs}`, `--hookTimeout=${slowMs}`, '--maxWorkers=1'];
      expect(await run('npm', ['test', '--', ...limits], join(folder, name))).toMatch(/Tests +(\d+) passed \(\1\)/);
    });

    it('invoicing invoices the shop’s order on Kafka and Postgres, reports that it is ready, and stops on SIGTERM', async () => {
      const project = join(folder, 'invoicing');
      const postgres = await startPostgres({ own: true });
      onTestFinished(() => postgres.close());
      const urlOf = (database: string): string => new URL(database, postgres.url).href;
      for (const [, database, statement] of readmeOf(project).matchAll(/^createdb (\w+) && psql \1 -c '(.+)'$/gm)) {
        await query(postgres.url, `CREATE DATABASE ${database}`);
        await query(urlOf(database!), statement!);
      }
      const env = { KAFKA_BROKERS: kafka.bootstrap.join(), PORT: String((await pickPorts(1))[0]) };

      const shop = await start(project, 'shop', { ...env, DATABASE_URL: urlOf('shop') });
      expect(shop.stderr).toBe('');
      const billing = start(project, 'billing', { ...env, DATABASE_URL: urlOf('billing') });
      const invoiced = async (): Promise<void> => {
        expect((await fetch(`http://127.0.0.1:${env.PORT}/ready`)).status).toBe(200);
        expect(await kafka.readAll('invoices')).toHaveLength(1);
      };
      await Promise.race([billing, vi.waitFor(invoiced, patiently)]);
      billing.child.kill('SIGTERM');

      expect((await billing).stderr).toBe('');
      const id = /placed (\S+)/.exec(shop.stdout)![1];
      expect(await query(urlOf('billing'), 'TABLE invoices')).toEqual([{ id, total: 20 }]);
    });

    it('producer-and-redis prints one receipt on Kafka and Redis, prints none after a restart, and exports its spans', async () => {
      const redis = await startRedis({ own: true });
      onTestFinished(() => redis.close());
      const collector = await startCollector();
      await kafka.createTopic({ topic: 'payments', partitions: 1 });

      async function runUntilCommitted(offset: string, variables = {}) {
        const env = { KAFKA_BROKERS: kafka.bootstrap.join(), REDIS_URL: redis.url, ...variables };
        const service = start(join(folder, 'producer-and-redis'), 'start', env);
        const committed = async (): Promise<void> => {
          const offsets = await withAdmin(kafka.bootstrap, (admin) => admin.fetchOffsets({ groupId: 'receipts' }));
          expect(offsets).toMatchObject([{ partitions: [{ offset }] }]);
        };
        await Promise.race([service, vi.waitFor(committed, patiently)]);
        service.child.kill('SIGINT');
        return service;
      }

      expect(await runUntilCommitted('2')).toEqual({ stdout: 'You paid 20.00 EUR\n', stderr: '' });
      const traced = { OTEL_EXPORTER_OTLP_ENDPOINT: collector.url };
      expect(await runUntilCommitted('4', traced)).toEqual({ stdout: '', stderr: '' });
      expect(collector.bodies.join()).toContain('send payments');
      expect(collector.bodies.join()).toContain('process payments');
    });
  });
}
