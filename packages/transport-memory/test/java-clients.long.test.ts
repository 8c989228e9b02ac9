import { spawn } from 'node:child_process';
import { kafkaToolArgs } from '@sendonce/test-services';
import { expect, it } from 'vitest';
import { createMemoryCluster } from '../src/index.ts';

it("Java's console tools and the performance tool for consumers work as with Kafka, and store once when a reply is lost", async () => {
  const cluster = createMemoryCluster({ brokers: 3, topics: { payments: { partitions: 3 } } });
  await using address = await cluster.listen();
  const toolArgs = await kafkaToolArgs();
  const run = (tool: string, args: readonly string[], input = '') =>
    new Promise<string>((resolve) => {
      const tools = [...toolArgs, `org.apache.kafka.tools.${tool}`, '--bootstrap-server', address.brokers.join(',')];
      const child = spawn('java', [...tools, '--topic', 'payments', ...args], { timeout: 100_000 });
      let output = '';
      child.stdout.on('data', (chunk: Buffer) => {
        output += chunk.toString();
      });
      child.once('close', () => resolve(output));
      child.stdin.end(input);
    });
  // Java waits for thirty seconds before it gives up on a reply; a connection that breaks instead makes it retry at once.
  const lost = cluster.faults.resetConnection({ topic: 'payments' }, 'after');
  await run('ConsoleProducer', [], 'one\ntwo\nthree\n');
  expect(lost.timesTriggered).toBe(1);
  expect(cluster.eventCounts['batch-recognised']).toBe(1);
  const output = await run('consumer.ConsoleConsumer', [
    '--from-beginning',
    '--max-messages',
    '3',
    '--group',
    'billing',
  ]);
  expect(output.trim().split('\n').toSorted()).toEqual(['one', 'three', 'two']);
  const committed = [0, 1, 2].map((partition) => cluster.committedOffset('billing', 'payments', partition) ?? 0);
  expect(committed.reduce((sum, offset) => sum + offset)).toBe(3);
  // Its fifth figure is the number of messages.
  const measured = await run('ConsumerPerformance', ['--messages', '3', '--hide-header']);
  expect(measured.trim().split('\n').at(-1)!.split(', ')[4]).toBe('3');
});
