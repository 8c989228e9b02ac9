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
import { listings } from '@sendonce/test-services/manual';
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

/** Waits until the service's HTTP server responds, and rejects if the service fails first. */
async function untilListening(service: Promise<unknown>, port: string): Promise<void> {
  await Promise.race([service, vi.waitFor(() => fetch(`http://127.0.0.1:${port}`), patiently)]);
}

/** Returns the orders that the README places with curl. */
function requestsOf(project: string): { key: string; body: string }[] {
  const commands = readmeOf(project).matchAll(/^curl localhost:3000\/orders -H 'Idempotency-Key: (\w+)' -d '(.+?)'/gm);
  return [...commands].map(([, key, body]) => ({ key: key!, body: body! }));
}

async function post(port: string, { key, body }: { key: string; body: string }) {
  const headers = { 'idempotency-key': key, connection: 'close' };
  const response = await fetch(`http://127.0.0.1:${port}/orders`, { method: 'POST', headers, body });
  return { status: response.status, ...((await response.json()) as { id?: string }) };
}

/** Sends a request five times. A lock on `orders` keeps every transaction open until all five have begun. */
async function postAtOnce<T>(databaseUrl: string, send: () => Promise<T>): Promise<T[]> {
  const blocker = new pg.Client(databaseUrl);
  await blocker.connect();
  await blocker.query('BEGIN; LOCK orders');
  const responses = Promise.all(Array.from({ length: 5 }, send));
  const waiting = `SELECT FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND datname = current_database()`;
  await vi
    .waitFor(async () => expect(await query(databaseUrl, waiting)).toHaveLength(5), patiently)
    .finally(() => blocker.end());
  return responses;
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
      const setUps = ['invoicing', 'checkout'].map((name) => `${name}/src/setup.ts`);
      for (const file of [...setUps, 'checkout/src/checkout.test.ts', 'drizzle/src/connections.ts'])
        writeFileSync(join(folder, file), withSlowLimits(readFileSync(join(folder, file), 'utf8')));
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

    it('invoicing invoices five simultaneous copies of a request once on Kafka and Postgres, reports that it is ready, and stops on SIGTERM', async () => {
      const project = join(folder, 'invoicing');
      const postgres = await startPostgres({ own: true });
      onTestFinished(() => postgres.close());
      const urlOf = (database: string): string => new URL(database, postgres.url).href;
      for (const [, database, statement] of readmeOf(project).matchAll(/^createdb (\w+) && psql \1 -c '(.+)'$/gm)) {
        await query(postgres.url, `CREATE DATABASE ${database}`);
        await query(urlOf(database!), statement!);
      }
      const [shopPort, billingPort] = (await pickPorts(2)).map(String) as [string, string];
      const env = { KAFKA_BROKERS: kafka.bootstrap.join(), PORT: billingPort };

      const shop = start(project, 'shop', { ...env, PORT: shopPort, DATABASE_URL: urlOf('shop') });
      await untilListening(shop, shopPort);
      const request = requestsOf(project)[0]!;
      const responses = await postAtOnce(urlOf('shop'), () => post(shopPort, request));
      const { id } = responses[0]!;
      expect(responses).toEqual(Array(5).fill({ status: 201, id }));
      expect(await post(shopPort, { ...request, body: '{"total":30}' })).toMatchObject({ status: 422 });

      const billing = start(project, 'billing', { ...env, DATABASE_URL: urlOf('billing') });
      const invoiced = async (): Promise<void> => {
        expect((await fetch(`http://127.0.0.1:${env.PORT}/ready`)).status).toBe(200);
        expect(await kafka.readAll('invoices')).toHaveLength(1);
      };
      await Promise.race([billing, vi.waitFor(invoiced, patiently)]);
      for (const { child } of [shop, billing]) child.kill('SIGTERM');

      expect((await shop).stderr).toBe('');
      expect((await billing).stderr).toBe('');
      expect(await query(urlOf('shop'), 'TABLE orders')).toEqual([{ id, total: 20 }]);
      expect(await query(urlOf('billing'), 'TABLE invoices')).toEqual([{ id, total: 20 }]);
    });

    it('checkout confirms one of its README’s orders and cancels the other on Kafka and Postgres, and stops on SIGTERM', async () => {
      const project = join(folder, 'checkout');
      const postgres = await startPostgres({ own: true });
      onTestFinished(() => postgres.close());
      const urlOf = (database: string): string => new URL(database, postgres.url).href;
      for (const [, database] of readmeOf(project).matchAll(/createdb (\w+)/g))
        await query(postgres.url, `CREATE DATABASE ${database}`);
      const [port, providerPort] = (await pickPorts(2)).map(String) as [string, string];
      const env = {
        KAFKA_BROKERS: kafka.bootstrap.join(),
        PORT: port,
        PROVIDER_URL: `http://127.0.0.1:${providerPort}`,
      };

      const provider = start(project, 'provider', { PORT: providerPort });
      await untilListening(provider, providerPort);
      const services = [...readmeOf(project).matchAll(/^DATABASE_URL=\S+\/(\w+) npm run (\w+)/gm)].map(
        ([, database, script]) => start(project, script!, { ...env, DATABASE_URL: urlOf(database!) }),
      );
      await untilListening(Promise.race(services), port);
      const [affordable, declined] = requestsOf(project);
      const responses = await postAtOnce(urlOf('orders'), () => post(port, affordable!));
      const { id } = responses[0]!;
      expect(responses).toEqual(Array(5).fill({ status: 201, id }));
      await post(port, declined!);
      const settled = async (): Promise<void> => {
        const orders = await query(urlOf('orders'), 'TABLE orders ORDER BY request_key');
        expect(orders).toMatchObject([{ id, status: 'confirmed' }, { status: 'cancelled' }]);
        expect(await query(urlOf('stock'), 'TABLE items')).toMatchObject([{ available: 98 }]);
      };
      await Promise.race([...services, vi.waitFor(settled, patiently)]);
      for (const { child } of [provider, ...services]) child.kill('SIGTERM');

      await expect(provider).rejects.toMatchObject({ stdout: `provider is running\n20 for order ${id}\n` });
      expect((await Promise.all(services)).map(({ stderr }) => stderr)).toEqual(['', '', '']);
    });

    it('drizzle invoices its README’s order once on Kafka and Postgres, and stops on SIGTERM', async () => {
      const project = join(folder, 'drizzle');
      const postgres = await startPostgres({ own: true });
      onTestFinished(() => postgres.close());
      const port = String((await pickPorts(1))[0]);
      const env = { KAFKA_BROKERS: kafka.bootstrap.join(), DATABASE_URL: postgres.url, PORT: port };

      await start(project, 'migrate', env);
      const shop = start(project, 'start', env);
      await untilListening(shop, port);
      const request = { key: 'unused', body: /^curl localhost:3000\/orders -d '(.+)'$/m.exec(readmeOf(project))![1]! };
      expect([await post(port, request), await post(port, request)]).toMatchObject([{ status: 201 }, { status: 409 }]);
      const invoices = () => query(postgres.url, 'SELECT order_id, total FROM invoices');
      await Promise.race([shop, vi.waitUntil(async () => (await invoices()).length > 0, patiently)]);
      shop.child.kill('SIGTERM');

      expect((await shop).stderr).toBe('');
      expect(await invoices()).toEqual([{ order_id: 'order-1', total: 20 }]);
    });

    it('the manual’s command for a container runs the relay, which gets SIGTERM and exits with 0', async () => {
      const cwd = join(folder, 'invoicing');
      const postgres = await startPostgres({ own: true });
      onTestFinished(() => postgres.close());
      await kafka.createTopic({ topic: 'relayed', partitions: 1 });
      const env = { PATH: process.env.PATH, KAFKA_BROKERS: kafka.bootstrap.join(), DATABASE_URL: postgres.url };
      const publish = `import { Pool } from 'pg'; import { createClient } from 'sendonce';
        const postgres = new Pool({ connectionString: process.env.DATABASE_URL, allowExitOnIdle: true });
        await (await createClient({ postgres, kafka: false })).publish({ topic: 'relayed', value: 'a' });`;
      await run(process.execPath, ['--input-type=module', '--eval', publish], cwd, env);

      const [program, ...args] = JSON.parse(listings.relayImageCommand()) as string[];
      const relay = promisify(execFile)(program!, args, { cwd, env });
      onTestFinished(() => void relay.child.kill('SIGKILL'));
      await Promise.race([relay, vi.waitUntil(async () => (await kafka.readAll('relayed')).length > 0, patiently)]);
      relay.child.kill('SIGTERM');

      await relay;
      expect(relay.child.exitCode).toBe(0);
    });

    it('producer-and-redis prints one receipt in each run on Kafka and Redis, prints none for an earlier run’s payment, and exports its spans', async () => {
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

      const receipt = { stdout: 'You paid 20.00 EUR\n', stderr: '' };
      expect(await runUntilCommitted('2')).toEqual(receipt);
      expect(await runUntilCommitted('4')).toEqual(receipt);
      expect(await runUntilCommitted('6', { PAYMENT_ID: 'payment-1' })).toEqual(receipt);
      const traced = { PAYMENT_ID: 'payment-1', OTEL_EXPORTER_OTLP_ENDPOINT: collector.url };
      expect(await runUntilCommitted('8', traced)).toEqual({ stdout: '', stderr: '' });
      expect(collector.bodies.join()).toContain('send payments');
      expect(collector.bodies.join()).toContain('process payments');
    });
  });
}
