import { copyFileSync, statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { platformRuntime } from '@sendonce/foundation';
import { ConfigResourceTypes } from 'kafkajs';
import { expect, it } from 'vitest';
import { kafkaOf, newJournalPath, Run } from './dev-broker.testkit.ts';
import { startDevBroker } from './dev-broker.ts';

const fixtures = join(import.meta.dirname, '../../test/fixtures');

it('opens a journal with a note of its end, and refuses it one byte shorter', async () => {
  const [whole, cut] = [newJournalPath(), newJournalPath()];
  for (const file of [whole, cut])
    for (const suffix of ['', '.end']) copyFileSync(join(fixtures, `format-1-noted.journal${suffix}`), file + suffix);
  await using run = await Run.start(whole);
  expect(await run.bounds('orders')).toEqual([1, 6]);
  truncateSync(cut, statSync(cut).size - 1);
  await expect(startDevBroker({ file: cut, port: 0 })).rejects.toThrow(/has lost its end/);
});

it('opens a journal of format 1 whole, and goes on from it', async () => {
  const file = newJournalPath();
  copyFileSync(join(fixtures, 'format-1.journal'), file);
  // The fixture's offsets are kept for ten years.
  const runtime = { ...platformRuntime, wallClockMs: () => Date.UTC(2027, 1, 1) };
  await using run = await Run.start(file, { runtime });

  expect(await run.admin.listTopics()).not.toContain('gone');
  const { clusterId, topicId, partitions } = await run.describe('orders');
  expect([clusterId, topicId, partitions.length]).toEqual(['memory-dev-52f351b6996c', '2RXlsiAqtHvJ51PIKr3o2A', 2]);
  const resources = [{ type: ConfigResourceTypes.TOPIC, name: 'orders', configNames: ['max.message.bytes'] }];
  const described = await run.admin.describeConfigs({ includeSynonyms: false, resources });
  expect(described.resources[0]!.configEntries[0]!.configValue).toBe('5000');
  expect(await run.bounds('orders')).toEqual([1, 6]);
  const { records, abortedAt, epochs } = await run.read('orders');
  expect([records, abortedAt]).toEqual([['0:deleted', '1:plain', '2:abort', '4:commit'], [2]]);
  expect([await run.committed('billing', 'orders'), await run.committed('mail', 'orders')]).toEqual([2, 1]);
  // A lower leader epoch would look like lost records to the consumers.
  expect(partitions[0]!.leaderEpoch).toBeGreaterThanOrEqual(Math.max(...epochs));

  const producer = kafkaOf(run.broker).producer({ transactionalId: 'shop', idempotent: true });
  await producer.connect();
  const transaction = await producer.transaction();
  await transaction.send({ topic: 'orders', messages: [{ value: 'new', partition: 0, timestamp: '0' }] });
  await transaction.commit();
  await producer.disconnect();
  expect((await run.read('orders')).records.at(-1)).toBe('6:new');
});
