/** Lists a telemetry in a file that `node --import` loads, in projects that have installed the tarballs. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { repositoryRoot } from '../workspaces.ts';
import { run } from './run-program.ts';

const instrumentation = `
import { NodeSDK } from '@opentelemetry/sdk-node';
import { createTelemetry } from 'sendonce/otel';

const printer = { onStart() {}, onEnd: ({ name }) => console.log(name), async forceFlush() {}, async shutdown() {} };
const sinks = { spanProcessors: [printer], metricReaders: [], logRecordProcessors: [] };
new NodeSDK({ instrumentations: [createTelemetry()], autoDetectResources: false, ...sinks }).start();`;

const service = `
import { Kafka } from 'kafkajs';
import { createClient } from 'sendonce';
import { createConsumer } from 'sendonce/consumer';
import { createDeduplicator, memoryStore } from 'sendonce/consumer-dedup';
import { createProducer, createProducerPool } from 'sendonce/producer-core';
import { createMemoryCluster } from 'sendonce/transport-memory';

async function main() {
  const kafka = createMemoryCluster({ topics: { parts: {}, client: {}, alias: {} } });
  const connected = () => ({ transport: kafka.transport(), logger() {} });
  await using pool = createProducerPool({ create: () => createProducer(connected()) });
  await using consumer = await createConsumer({ ...connected(), groupId: 'parts', topics: ['parts'], handle() {} });
  await pool.send({ topic: 'parts', value: 'a' });
  await kafka.untilConsumed('parts');

  const dedup = createDeduplicator({ store: memoryStore(), namespace: 'dedup', logger() {} });
  await dedup.process({ topic: 'dedup', partition: 0, offset: 0n, headers: { 'idempotency-key': 'a' } }, () => {});
  await dedup.close();

  await using sendonce = await createClient({ kafka, logger() {} });
  await sendonce.consume({ groupId: 'client', topics: ['client'], handle: (_, { call }) => call('charge', () => {}) });
  await sendonce.publish({ topic: 'client', value: 'a' });
  await sendonce.idle();

  const address = await kafka.listen();
  const producer = new Kafka({ brokers: [...address.brokers], logLevel: 0 }).producer();
  await producer.connect();
  await producer.send({ topic: 'alias', messages: [{ value: 'a' }] });
  await producer.disconnect();
  await address.close();
}
main();`;

const asCommonjs = (code: string): string => code.replaceAll(/import (.+) from (.+);/g, 'const $1 = require($2);');
const withScopes = (code: string): string =>
  code.replace("'sendonce'", "'sendonce/client'").replaceAll("'sendonce/", "'@sendonce/");

export function describeListedTelemetry(): void {
  describe.each([
    ['the bundle', /^sendonce-\d/, (code: string) => code],
    ['the scoped packages', /^sendonce-(?!\d|cli-|kafkajs|nestjs|testing)/, withScopes],
  ])('a telemetry that node --import lists, with %s', (_, tarballs, adapt) => {
    let project: string;
    beforeAll(async () => {
      project = mkdtempSync(join(tmpdir(), 'sendonce-listed-telemetry-'));
      for (const [name, code] of Object.entries({ instrumentation, service })) {
        writeFileSync(join(project, `${name}.mjs`), adapt(code));
        writeFileSync(join(project, `${name}.cjs`), asCommonjs(adapt(code)));
      }
      writeFileSync(join(project, 'package.json'), '{}');
      const folder = join(repositoryRoot, 'tarballs');
      const matching = (pattern: RegExp) =>
        readdirSync(folder).flatMap((file) => (pattern.test(file) ? [join(folder, file)] : []));
      const sdk = ['@opentelemetry/api', '@opentelemetry/sdk-node'].map((name) => {
        const manifest = readFileSync(join(repositoryRoot, 'node_modules', name, 'package.json'), 'utf8');
        return `${name}@${JSON.parse(manifest).version}`;
      });
      const packages = [...matching(tarballs), `kafkajs@file:${matching(/^sendonce-kafkajs/)[0]}`, ...sdk];
      await run('npm', ['install', '--no-audit', '--prefer-offline', '--ignore-scripts', ...packages], project);
    }, 600_000);
    afterAll(() => rmSync(project, { recursive: true, force: true }));

    it.each([
      ['ES modules', '--import ./instrumentation.mjs service.mjs'],
      ['CommonJS', '--import ./instrumentation.cjs service.cjs'],
      // The service then loads the CommonJS build, which is a second copy of each package.
      ['both builds', '--no-require-module --import ./instrumentation.mjs service.cjs'],
    ])('traces each part once, in %s', { timeout: 120_000 }, async (_, args) => {
      const output = await run(process.execPath, args.split(' '), project, { KAFKAJS_NO_PARTITIONER_WARNING: '1' });
      expect(output.match(/^(send|process|call) .*/gm)?.sort()).toEqual([
        ...['call charge', 'process client', 'process dedup', 'process parts'],
        ...['send alias', 'send client', 'send parts'],
      ]);
    });
  });
}
