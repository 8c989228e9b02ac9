/** Runs the application of the NestJS page from the tarball, in a CommonJS project with Nest 12, in each way that teams start one. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { listings } from '@sendonce/test-services/manual';
import pg from 'pg';
import { rolldown } from 'rolldown';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { examplesOf, nameOf } from '../docs/examples.ts';
import { slowMs } from '../docs/run-example.testkit.ts';
import { readManifest, repositoryRoot } from '../workspaces.ts';
import { run } from './run-program.ts';

const libraries = [
  ...['common', 'core', 'microservices', 'platform-express'].map((name) => `@nestjs/${name}@12.9.0`),
  '@nestjs/typeorm@12',
  'typeorm@1',
  'pg@8',
  'tsx@4.23.18',
  'esbuild@0.28.2',
];

/** Every order's invoice is written, and then fails as its ID says. A filter swallows the exceptions. */
const scenario = `import { UseFilters } from '@nestjs/common';
import { EMPTY } from 'rxjs';
import { UnprocessableError } from 'sendonce';
import { SENDONCE_CLIENT } from 'sendonce/nestjs';
import { createMemoryCluster } from 'sendonce/transport-memory';
import { DataSource } from 'typeorm';
import { createApp } from './app.js';
import { OrdersController, OrdersService } from './orders.js';

export async function play() {
  const runs = { healthy: 0, 'fails once': 0, unprocessable: 0 };
  const { invoice } = OrdersService.prototype;
  OrdersService.prototype.invoice = async function (order) {
    await invoice.call(this, order);
    if (++runs[order.id] === 1 && order.id === 'fails once') throw new Error('a passing failure');
    if (order.id === 'unprocessable') throw new UnprocessableError('no customer');
  };
  UseFilters({ catch: () => EMPTY })(OrdersController);
  const kafka = createMemoryCluster();
  const listener = await kafka.listen();
  process.env.KAFKA_BROKERS = listener.brokers.join();
  const app = await createApp();
  const client = app.get(SENDONCE_CLIENT);
  await client.publish(Object.keys(runs).map((id) => ({ topic: 'checkouts', value: { id, total: 20 } })));
  await client.idle({ timeoutMs: ${slowMs} });
  const invoices = (await app.get(DataSource).query('TABLE invoices')).map(({ orderId }) => orderId).sort();
  const deadLetters = kafka.records('shop.dlq').map(({ key }) => String(key));
  await app.close();
  await listener.close();
  process.stdout.write('REPORT ' + JSON.stringify({ runs, invoices, deadLetters }) + '\\n');
}`;

const files = {
  'package.json': '{}',
  'tsconfig.json': '{ "compilerOptions": { "experimentalDecorators": true, "emitDecoratorMetadata": true } }',
  'scenario.ts': scenario,
  'play.ts': "import { play } from './scenario.js'; void play();",
  'play.test.ts': "import { play } from './scenario.js'; test('the scenario', play);",
};

/** Compiles the sources to CommonJS, as `nest build` would. The packages stay outside. */
async function compile(project: string): Promise<void> {
  await using bundle = await rolldown({
    input: ['play.ts', 'play.test.ts'].map((name) => join(project, name)),
    cwd: project,
    platform: 'node',
    external: /^(?!@oxc-project\/)[@\w]/,
  });
  await bundle.write({ dir: join(project, 'dist'), format: 'cjs' });
}

/** Puts Nest and sendonce into the bundle too. Nest imports optional packages that the project does not have. */
async function bundle(project: string): Promise<void> {
  const optional = ['@nestjs/websockets', '@grpc/*', 'class-transformer', 'class-validator'];
  const clients = ['@nats-io/*', 'amqp-connection-manager', 'amqplib', 'ioredis', 'kafkajs', 'mqtt'];
  const externals = [...optional, ...clients, 'pg'].map((name) => `--external:${name}`);
  // Nest 12 reads `import.meta.url`, so the bundle must be an ES module. The CommonJS packages in it then need a `require`.
  const banner = "--banner:js=const require = process.getBuiltinModule('node:module').createRequire(import.meta.url);";
  const options = ['--bundle', '--platform=node', '--format=esm', '--outfile=bundle.mjs', banner, ...externals];
  await run(join(project, 'node_modules/.bin/esbuild'), ['play.ts', ...options], project);
}

/** The caller builds the tarballs first. */
export function describeNestExample(): void {
  describe('the NestJS page’s application', () => {
    const jest = fileURLToPath(import.meta.resolve('jest/bin/jest'));
    let project: string;
    let postgres: PostgresService;

    beforeAll(async () => {
      project = mkdtempSync(join(tmpdir(), 'sendonce-nest-example-'));
      for (const [name, text] of Object.entries(files)) writeFileSync(join(project, name), text);
      for (const { code } of examplesOf(listings.nestPage())) {
        const name = nameOf(code);
        if (name !== undefined) writeFileSync(join(project, name), code);
      }
      const tarball = join(repositoryRoot, `tarballs/sendonce-${readManifest(repositoryRoot).version}.tgz`);
      await run('npm', ['install', '--no-audit', '--prefer-offline', tarball, ...libraries], project);
      await compile(project);
      await bundle(project);
      postgres = await startPostgres({ own: true });
    }, 600_000);
    afterAll(async () => {
      await postgres?.close();
      rmSync(project, { recursive: true, force: true });
    });

    it.for<[string, string[]]>([
      ['node', ['dist/play.js']],
      ['tsx', ['node_modules/.bin/tsx', 'play.ts']],
      [
        'jest',
        [
          '--experimental-vm-modules',
          jest,
          '--transform={}',
          `--testTimeout=${slowMs}`,
          '--no-cache',
          'dist/play.test.js',
        ],
      ],
      ['esbuild', ['bundle.mjs']],
    ])(
      'under %s, rolls back what precedes an exception that a filter swallows',
      { timeout: 300_000 },
      async ([name, args]) => {
        const admin = new pg.Client(postgres.url);
        await admin.connect();
        await admin.query(`CREATE DATABASE ${name}`).finally(() => admin.end());

        const output = await run(process.execPath, args, project, { DATABASE_URL: new URL(name, postgres.url).href });

        expect(JSON.parse(/^REPORT (.+)$/m.exec(output)![1]!)).toEqual({
          runs: { healthy: 1, 'fails once': 2, unprocessable: 1 },
          invoices: ['fails once', 'healthy'],
          deadLetters: ['unprocessable'],
        });
        expect(output).not.toContain('another copy');
      },
    );
  });
}
