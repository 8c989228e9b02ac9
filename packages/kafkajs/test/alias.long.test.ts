import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import original from 'kafkajs-original';
import { afterAll, beforeAll, expect, test } from 'vitest';
import webpack from 'webpack';
import { startCluster } from './cluster.testkit.ts';

// The built package under the name `kafkajs`, in projects that have no other sendonce package. Third-party packages are links.

const packageFolder = join(import.meta.dirname, '..');
const root = join(packageFolder, '../..');
const folder = mkdtempSync(join(tmpdir(), 'sendonce-kafkajs-'));
const built = join(folder, 'built');

async function node(cwd: string, ...args: string[]): Promise<string> {
  const env = { ...process.env, NODE_ENV: 'production', NODE_OPTIONS: '' };
  return (await promisify(execFile)(process.execPath, args, { cwd, env })).stdout;
}

function link(target: string, path: string): void {
  mkdirSync(dirname(path), { recursive: true });
  symlinkSync(target, path, 'junction');
}

/** npm installs an alias in a folder of that name. pnpm links to a folder with the package's own name, and the original's is `kafkajs`. */
function createProject(layout: 'npm' | 'pnpm' | 'without the alias'): void {
  const modules = join(folder, layout, 'node_modules');
  for (const name of readdirSync(join(root, 'node_modules'))) {
    if (!/^(\.|@sendonce$|kafkajs$)/.test(name)) link(join(root, 'node_modules', name), join(modules, name));
  }
  const real = join(root, 'node_modules/kafkajs');
  if (layout === 'npm') cpSync(built, join(modules, 'kafkajs'), { recursive: true });
  else if (layout === 'pnpm') {
    const store = join(modules, '.pnpm/sendonce/node_modules');
    cpSync(built, join(store, '@sendonce/kafkajs'), { recursive: true });
    link(real, join(store, 'kafkajs-original'));
    link(join(store, '@sendonce/kafkajs'), join(modules, 'kafkajs'));
  } else link(real, join(modules, 'kafkajs'));
  cpSync(join(import.meta.dirname, 'apps'), join(folder, layout), { recursive: true });
  writeFileSync(join(folder, layout, 'package.json'), '{ "type": "module" }');
}

beforeAll(async () => {
  await node(packageFolder, join(root, 'scripts/bundle-kafkajs.ts'), join(built, 'dist'));
  cpSync(join(packageFolder, 'package.json'), join(built, 'package.json'));
  for (const layout of ['npm', 'pnpm', 'without the alias'] as const) createProject(layout);
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

/** The response to the first write to `created` is lost. */
async function clusterThatLosesAResponse() {
  const started = await startCluster(original, { topics: { created: {}, count: {}, 'count.reply': {} } });
  started.cluster.faults.resetConnection({ topic: 'created' }, 'after');
  return started;
}

function inNpmProject(file: string, text: string): string {
  writeFileSync(join(folder, 'npm', file), text);
  return join(folder, 'npm');
}

test.each([
  ['without the alias', 2],
  ['npm', 1],
])(
  'NestJS events and request/reply, %s: an event whose response is lost is handled %i times',
  async (layout, times) => {
    const { brokers, values } = await clusterThatLosesAResponse();
    // Otherwise NestJS would look for kafkajs from its real folder.
    const output = await node(join(folder, layout), '--preserve-symlinks', 'nest.ts', ...brokers);
    expect(JSON.parse(output)).toEqual({ handled: Array(times).fill({ id: 1 }), reply: times });
    expect(values('created')).toHaveLength(times);
  },
);

test.each(['npm', 'pnpm'])('OpenTelemetry’s kafkajs instrumentation, with the folders of %s', async (layout) => {
  const { brokers, values } = await clusterThatLosesAResponse();
  expect(JSON.parse(await node(join(folder, layout), 'traced.ts', ...brokers))).toEqual({
    spans: ['send created', 'send count', 'transaction', 'process created'],
    isLinked: true,
    requests: expect.arrayContaining(['Produce', 'EndTxn']),
  });
  expect(values('created')).toEqual(['a']);
});

// The tracers are too large to install for this, so the application sets the globals that they are recognized by.
const sentryWith = (options: string): string =>
  `globalThis.__SENTRY__ = { version: '11', 11: { defaultCurrentScope: { getClient: () => ({ getIntegrationByName: () => ({}), getOptions: () => (${options}) }) } } };`;

test.each([
  ['dd-trace', 'globalThis._ddtrace = {};', ['dd-trace']],
  ['Sentry', sentryWith('{ tracesSampleRate: 1 }'), ['Sentry']],
  ['Sentry for errors only', sentryWith('{}'), []],
  [
    'dd-trace with OpenTelemetry',
    "globalThis._ddtrace = {}; new (require('@opentelemetry/instrumentation-kafkajs').KafkaJsInstrumentation)();",
    [],
  ],
])('a tracer that loses its spans is named once: %s', async (_, setUp, expected) => {
  const project = inNpmProject(
    'tracer.cjs',
    `${setUp}
    process.on('warning', ({ code, message }) => code === 'SENDONCE_UNSUPPORTED_TRACER' && console.log(message.split(' ')[0]));
    const kafka = new (require('kafkajs').Kafka)({ brokers: ['never-connected.invalid:1'] });
    kafka.consumer({ groupId: 'traced' });
    kafka.producer();`,
  );
  expect((await node(project, 'tracer.cjs')).match(/\S+/g) ?? []).toEqual(expected);
});

test('ES modules can import every name, the default export and kafkajs’s files', async () => {
  const names = Object.keys(original).join(', ');
  const project = inNpmProject(
    'imports.mjs',
    `import assert from 'node:assert';
    import kafkajs, { ${names} } from 'kafkajs';
    import original from 'kafkajs-original';
    import Client from 'kafkajs/src/index.js';
    import errors from 'kafkajs/src/errors';
    import loggers from 'kafkajs/src/loggers';
    import protocol from 'kafkajs/src/protocol/error.js';
    import 'kafkajs/src/protocol/recordBatch/v0';
    import 'kafkajs/types';
    assert.deepStrictEqual({ ${names} }, { ...original, Kafka: Client });
    assert.notStrictEqual(kafkajs.Kafka, original.Kafka);
    console.log(errors.KafkaJSError === KafkaJSError, loggers.LEVELS === logLevel, protocol.createErrorFromCode(3).type);`,
  );
  expect(await node(project, 'imports.mjs')).toBe('true true UNKNOWN_TOPIC_OR_PARTITION\n');
});

test('Jest needs no flag and no configuration, and can mock the package', async () => {
  const { brokers, values } = await clusterThatLosesAResponse();
  const project = inNpmProject(
    'send.test.cjs',
    `test('send', async () => {
      const producer = new (require('kafkajs').Kafka)({ brokers: ${JSON.stringify(brokers)} }).producer();
      await producer.connect();
      await producer.send({ topic: 'created', compression: 1, messages: [{ value: Buffer.from('a'), headers: { a: 'b' } }] });
      await producer.disconnect();
    }, 60_000);
    test('consume', async () => {
      const consumer = new (require('kafkajs').Kafka)({ brokers: ${JSON.stringify(brokers)} }).consumer({ groupId: 'jest' });
      await consumer.subscribe({ topics: [/^created$/], fromBeginning: true });
      const { message } = await new Promise((resolve) => consumer.run({ eachMessage: async (payload) => resolve(payload) }));
      await consumer.disconnect();
      expect([message.value, message.headers]).toStrictEqual([Buffer.from('a'), { a: Buffer.from('b') }]);
    }, 60_000);
    test('mock', () => {
      const { Kafka } = jest.createMockFromModule('kafkajs');
      expect(jest.isMockFunction(new Kafka({}).producer)).toBe(true);
    });`,
  );
  await node(project, 'node_modules/jest/bin/jest.js', '--cacheDirectory', join(folder, 'jest'), 'send.test.cjs');
  expect(values('created')).toEqual(['a']);
});

test('webpack bundles it without configuration, and the bundle needs no node_modules', async () => {
  const { brokers, values } = await clusterThatLosesAResponse();
  const context = inNpmProject(
    'entry.mjs',
    `import { Kafka } from 'kafkajs';
    const producer = new Kafka({ brokers: ${JSON.stringify(brokers)}, logLevel: 0 }).producer();
    await producer.connect();
    await producer.send({ topic: 'created', compression: 1, messages: [{ value: 'a' }] });
    await producer.disconnect();
    const consumer = new Kafka({ brokers: ${JSON.stringify(brokers)}, logLevel: 0 }).consumer({ groupId: 'webpack' });
    await consumer.subscribe({ topic: 'created', fromBeginning: true });
    await consumer.run({ eachMessage: async ({ message }) => (console.log(String(message.value)), consumer.disconnect()) });`,
  );
  const output = { path: join(folder, 'bundle') };
  const stats = await promisify<webpack.Configuration, webpack.Stats | undefined>(webpack)({
    context,
    entry: './entry.mjs',
    mode: 'none',
    target: 'node',
    output,
  });
  const { errors, warnings, modules = [] } = stats!.toJson({ all: false, errors: true, warnings: true, modules: true });
  expect([errors, warnings]).toEqual([[], []]);
  // This project has the optional codec packages, which an application's need not.
  expect(modules.map(({ name }) => name).join()).not.toMatch(/snappy|lz4/);
  expect(await node(output.path, 'main.js')).toBe('a\n');
  expect(values('created')).toEqual(['a']);
});

test('the declarations serve CommonJS and ES modules', async () => {
  const text = `import { Kafka, logLevel, type Producer } from 'kafkajs';
    import type { Message } from 'kafkajs/types';
    const producer: Producer = new Kafka({ brokers: [], logLevel: logLevel.WARN }).producer();
    // @ts-expect-error
    export const message: Message = { value: producer };`;
  inNpmProject('typed.cts', text);
  const options = ['--noEmit', '--strict', '--skipLibCheck', '--module', 'nodenext', '--types', 'node'];
  const project = inNpmProject('typed.mts', text);
  expect(await node(project, join(root, 'node_modules/typescript/bin/tsc'), ...options, 'typed.cts', 'typed.mts')).toBe(
    '',
  );
});

test('the version stays within what kafkajs’s dependants and tracers accept', () => {
  const { version } = JSON.parse(readFileSync(join(packageFolder, 'package.json'), 'utf8')) as { version: string };
  expect(version).toMatch(/^2\.([3-9]|\d\d+)\.\d+$/);
  const changesets = readdirSync(join(root, '.changeset')).map((file) =>
    readFileSync(join(root, '.changeset', file), 'utf8'),
  );
  expect(changesets.filter((text) => /@sendonce\/kafkajs["']?: *["']?major/.test(text))).toEqual([]);
});
