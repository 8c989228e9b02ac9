import { createClient, UnprocessableError } from '@sendonce/client';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { patiently, type Servers, startServers } from '../advice/shop.testkit.ts';
import { createDatabase, logger, sendonce } from '../command.testkit.ts';

let servers: Servers;
beforeAll(async () => {
  servers = await startServers();
});
afterAll(() => servers?.stop());

test("a replay for the group's former name is reported as gone, and keeps its idempotency key", async () => {
  const { url, pool } = await createDatabase(servers.postgres, 'renamed_group');
  const brokers = servers.kafka.bootstrap;
  const command = (line: string) => sendonce(line, { KAFKA_BROKERS: brokers.join(), DATABASE_URL: url });
  const client = await createClient({ kafka: { brokers }, postgres: pool, logger });
  onTestFinished(() => client.close());
  const [topic, deadLetterTopic] = ['renamed-orders', 'former.dlq'];
  await client.ensureTopics({ [topic]: { partitions: 1 }, [deadLetterTopic]: {} });
  const place = (id: string) => client.publish({ topic, key: id, value: {}, idempotencyKey: id });
  async function drain(groupId: string, options = {}) {
    const ran: string[] = [];
    const common = { topics: [topic], deadLetterTopic, dedup: { namespace: 'former' } };
    const consumer = await client.consume({
      ...common,
      groupId,
      handle: ({ key }) => void ran.push(`${key}`),
      ...options,
    });
    await client.idle({ timeoutMs: patiently.timeout });
    await consumer.close();
    return ran;
  }

  await place('replayed');
  await drain('former', { handle: () => Promise.reject(new UnprocessableError('Refused.')) });
  await command(`dead-letters replay ${deadLetterTopic}`);
  expect(await drain('former')).toEqual(['replayed']);
  await place('later');
  expect(await drain('renamed', { from: 'earliest' })).toEqual(['later']);

  const { out } = await command('rewind renamed --namespace former --since 1h --again');
  expect(out).toMatch(/\n1 handled event will run again.*1 handled event cannot run again.* in renamed-orders/s);
  await command(`${/npx sendonce (.*)/.exec(out)![1]} --force`);
  await place('replayed');
  expect(await drain('renamed')).toEqual(['later']);
});
