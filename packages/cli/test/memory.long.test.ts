import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { createProducer } from '@sendonce/producer-core';
import { forwarded } from '@sendonce/producer-core/transport';
import { expect, test } from 'vitest';
import { logger } from './command.testkit.ts';
import { startOrders } from './topic.testkit.ts';

const main = join(import.meta.dirname, '../src/program/main.ts');

test('tail and find need memory for the values that they show, and not for those that they pass', async () => {
  const { kafka, environment } = await startOrders(10);
  await using producer = await createProducer({ transport: kafka.transport(), compression: 'gzip', logger });
  const record = { key: 'order-1', value: 'x'.repeat(800_000), timestamp: Date.now() };
  for (let index = 0; index < 200; index++) {
    const { partition, offset } = await producer.send({ ...record, topic: 'orders', partition: index % 10 });
    const headers = { 'parked-topic': 'orders', 'parked-partition': `${partition}`, 'parked-offset': `${offset}` };
    await producer.send(forwarded({ ...record, topic: 'billing.dlq', headers }));
  }
  // The values of either topic take 160 MB.
  const flags = ['--conditions=@sendonce/source', '--max-old-space-size=128'];
  for (const [args, count] of [
    ['tail orders', 20],
    ['tail orders --limit 200', 200],
    ['tail billing.dlq', 20],
    ['find order-1', 50],
  ] as const) {
    const command = [...flags, main, ...args.split(' '), '--values'];
    const { stdout } = await promisify(execFile)(process.execPath, command, { env: environment });
    expect(stdout.match(/^ +value:? +x{1900}… \(800000 characters\)$/gm)?.length, args).toBe(count);
  }
}, 600_000);
