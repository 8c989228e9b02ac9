/** Runs the application of the NestJS page, and its test from the Testing page. It needs Nest's HTTP adapter and TypeORM module, so it gets a project of its own. */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { startPostgres } from '@sendonce/test-services/databases';
import { listings } from '@sendonce/test-services/manual';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { rolldown } from 'rolldown';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { beginOrder, startService, statusOf, terminateWhileBusy } from './busy-caller.testkit.ts';
import { examplesOf, nameOf } from './examples.ts';
import { installSources } from './installed-sources.testkit.ts';
import { slowMs } from './run-example.testkit.ts';

const project = mkdtempSync(join(tmpdir(), 'sendonce-nest-'));
const run = promisify(execFile);

/** Nest 12.8 ends busy connections by itself, and so would hide a fault in the page's shutdown. */
const nestVersion = '11.2.12';

async function installLibraries(): Promise<void> {
  writeFileSync(join(project, 'package.json'), '{ "type": "module" }');
  const nest = ['common', 'core', 'microservices', 'platform-express', 'testing'];
  const libraries = [
    ...nest.map((name) => `@nestjs/${name}@${nestVersion}`),
    '@nestjs/typeorm@11',
    'typeorm@1',
    'pg@8',
    '@stablelib/snappy@1',
    'lz4js@0.2',
    'dot-properties@1',
    'dotenv@17',
  ];
  await run('npm', [
    'install',
    '--ignore-scripts',
    '--prefer-offline',
    '--no-audit',
    '--prefix',
    project,
    ...libraries,
  ]);
}

async function compileListings(): Promise<void> {
  const test = examplesOf(listings.testSetUpsPage()).filter(({ code }) => nameOf(code) === 'app.test.ts');
  const input = [...examplesOf(listings.nestPage()), ...test].flatMap(({ code }) => {
    const name = nameOf(code);
    if (name === undefined) return [];
    writeFileSync(join(project, name), code);
    return [join(project, name)];
  });
  const decorator = { legacy: true, emitDecoratorMetadata: true };
  await using bundle = await rolldown({
    input,
    cwd: project,
    platform: 'node',
    external: /^(?!@oxc-project\/)[@\w]/,
    transform: { decorator },
  });
  await bundle.write({ dir: join(project, 'dist') });
}

beforeAll(async () => {
  await installLibraries();
  await installSources(project, ['nestjs']);
  await compileListings();
}, 600_000);
afterAll(() => rmSync(project, { recursive: true, force: true }));

it.concurrent.for(['SIGTERM', 'SIGINT'] as const)(
  'the application refuses a body above 100 KiB, and on %s finishes its requests and stops although callers are busy or stalled',
  async (signal, context) => {
    const { expect } = context;
    const postgres = await startPostgres({ own: true });
    context.onTestFinished(() => postgres.close());
    const kafka = await createMemoryCluster().listen();
    context.onTestFinished(() => kafka.close());
    const env = { DATABASE_URL: postgres.url, KAFKA_BROKERS: kafka.brokers.join() };
    const service = await startService(['dist/main.js'], { cwd: project, env }, context);
    const order = () => ({ id: crypto.randomUUID(), total: 20 });
    const post = (bytes: number) => statusOf(beginOrder(service.port).end(JSON.stringify(order()).padEnd(bytes)));
    expect([await post(102_400), await post(102_401)]).toEqual([201, 413]);

    expect(await terminateWhileBusy(service, order, signal)).toEqual([201, 201]);
    // Once its hooks have run, Nest ends the process with the signal that it got.
    expect(await service.exited).toMatchObject({ status: signal });
  },
);

it('the Testing page’s test of the application passes in Jest, on the test bed', async () => {
  const jest = ['--experimental-vm-modules', fileURLToPath(import.meta.resolve('jest/bin/jest'))];
  const options = { cwd: project, env: { PATH: process.env.PATH, NO_COLOR: '1' } };
  const args = [...jest, '--no-cache', '--transform={}', `--testTimeout=${slowMs}`, 'dist/app.test.js'];
  const { stderr } = await run(process.execPath, args, options);
  expect(stderr).toMatch(/Tests: +2 passed, 2 total/);
});
