import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire, stripTypeScriptTypes } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { createProducer } from '@sendonce/producer-core';
import { listings } from '@sendonce/test-services/manual';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import { afterAll, beforeAll, expect, it } from 'vitest';

/** The package as npm has it, in an empty project, with the tools that its page names. */
const project = mkdtempSync(join(tmpdir(), 'sendonce-installed-'));
const tools = [
  'jest@30.5.2',
  'kafkajs@2.2.4',
  'mocha@12.0.3',
  '@nestjs/common@12.9.0',
  '@nestjs/core@12.9.0',
  '@nestjs/microservices@12.9.0',
  'reflect-metadata@0.2.2',
  'rxjs@7.8.2',
  'typescript@7.1.2',
  '@types/node@26.6.13',
];

const inherited = Object.entries(process.env).filter(
  ([name]) => !/^(npm_|vitest|node_options$|node_env$|test$)/i.test(name),
);
const env = { ...Object.fromEntries(inherited), KAFKAJS_NO_PARTITIONER_WARNING: '1', NO_COLOR: '1' };

async function run(program: string, args: readonly string[], more: NodeJS.ProcessEnv = {}, cwd = project) {
  const { stdout, stderr } = await promisify(execFile)(program, args, { cwd, env: { ...env, ...more } });
  return stdout + stderr;
}
const runNode = (file: string, ...args: string[]) => run(process.execPath, [join('node_modules', file), ...args]);

const { version } = JSON.parse(readFileSync(join(import.meta.dirname, '../package.json'), 'utf8'));
const ours = ['foundation', 'kafka-protocol', 'producer-core', 'transport-memory'];

beforeAll(async () => {
  for (const name of ours) {
    const folder = join(import.meta.dirname, '../..', name);
    await run('npm', ['pack', '--silent', '--pack-destination', project], {}, folder);
  }
  const manifest = { name: 'project', private: true, type: 'module', jest: { testEnvironment: 'node' } };
  writeFileSync(join(project, 'package.json'), JSON.stringify(manifest));
  const packed = ours.map((name) => `./sendonce-${name}-${version}.tgz`);
  await run('npm', ['install', '--no-audit', '--no-fund', ...packed, ...tools]);
}, 300_000);
afterAll(() => rmSync(project, { recursive: true, force: true }));

it('batches in every compression are stored, though each package sees only what it depends on itself', async () => {
  const strict = mkdtempSync(join(tmpdir(), 'sendonce-strict-'));
  const packed = ours.map((name) => join(project, `sendonce-${name}-${version}.tgz`));
  writeFileSync(join(strict, 'package.json'), '{ "private": true, "type": "module" }');
  await run('npm', ['install', '--no-audit', '--no-fund', '--install-strategy=linked', ...packed], {}, strict);
  writeFileSync(
    join(strict, 'listen.js'),
    `import { createMemoryCluster } from '@sendonce/transport-memory';
const { brokers } = await createMemoryCluster({ topics: { payments: {} } }).listen();
console.log(brokers[0]);`,
  );
  const protocol = join(realpathSync(join(strict, 'node_modules/@sendonce/kafka-protocol')), 'package.json');
  // Without it the checksum takes ten times as long, and nothing says so.
  expect(() => createRequire(protocol).resolve('@node-rs/crc32')).not.toThrow();
  const broker = spawn(process.execPath, ['listen.js'], { cwd: strict, env });
  const [line] = (await once(createInterface(broker.stdout), 'line')) as [string];
  for (const compression of ['gzip', 'snappy', 'lz4', 'zstd'] as const) {
    const transport = createKafkaTransport({ brokers: [line], clientId: 'strict' });
    await using producer = await createProducer({ transport, compression });
    expect(await producer.send({ topic: 'payments', value: 'x'.repeat(1_000) })).toMatchObject({ partition: 0 });
  }
  broker.kill();
  rmSync(strict, { recursive: true, force: true });
});

it("the page's test runs in Jest and in Mocha too", async () => {
  const forThisPackage = listings
    .kafkajsTest()
    .replace(/^.*from 'vitest';\n/m, '')
    .replace("'sendonce/", "'@sendonce/");
  writeFileSync(join(project, 'shop.test.js'), stripTypeScriptTypes(forThisPackage));
  const jest = [join(project, 'node_modules/jest/bin/jest.js'), 'shop'];
  expect(await run(process.execPath, ['--experimental-vm-modules', ...jest])).toContain('1 passed');
  expect(await runNode('mocha/bin/mocha.js', '--timeout', '10000', 'shop.test.js')).toContain('1 passing');
});

it('a NestJS service gets the payment twice', async () => {
  writeFileSync(
    join(project, 'nest.ts'),
    `import 'reflect-metadata';
import { Controller, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventPattern, Payload, Transport } from '@nestjs/microservices';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { Kafka } from 'kafkajs';
let handled = 0;
let handledTwice = (): void => {};
const twice = new Promise<void>((resolve) => (handledTwice = resolve));
@Controller()
class Payments {
  @EventPattern('payments')
  handle(@Payload() _payment: unknown) {
    if (++handled === 2) handledTwice();
  }
}
@Module({ controllers: [Payments] })
class AppModule {}
const cluster = createMemoryCluster({ topics: { payments: {} } });
const address = await cluster.listen();
const app = await NestFactory.createMicroservice(AppModule, {
  transport: Transport.KAFKA,
  options: { client: { brokers: [...address.brokers] }, consumer: { groupId: 'shop' } },
});
await app.listen();
const producer = new Kafka({ brokers: [...address.brokers], requestTimeout: 1_000 }).producer();
await producer.connect();
cluster.faults.loseReply({ topic: 'payments' });
await producer.send({ topic: 'payments', messages: [{ value: '12.50' }] });
await twice;
await producer.disconnect();
await app.close();
await address.close();
console.log('handled twice');
`,
  );
  const decorators = ['--experimentalDecorators', '--emitDecoratorMetadata', '--skipLibCheck'];
  const target = ['--target', 'es2023', '--module', 'nodenext', '--types', 'node'];
  await runNode('typescript/bin/tsc', ...decorators, ...target, 'nest.ts');
  expect(await run(process.execPath, ['nest.js'])).toContain('handled twice');
});
