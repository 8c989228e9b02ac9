import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { Kafka, type KafkaConfig, logLevel } from 'kafkajs';
import { expect, test } from 'vitest';
import { createWorkspace, idle } from './workspace.testkit.ts';

async function createTopic(topic: string, config: KafkaConfig): Promise<boolean> {
  const admin = new Kafka({ ...config, logLevel: logLevel.NOTHING, retry: { retries: 0 } }).admin();
  try {
    await admin.connect();
    return await admin.createTopics({ topics: [{ topic }], waitForLeaders: false });
  } finally {
    await admin.disconnect();
  }
}

test('the broker admits only those who have the password of dev’s variables, which is shown nowhere', async () => {
  const { dev, sendonce, folder } = await createWorkspace();
  const terminal = dev(['--no-postgres', '--', ...idle]);
  const { KAFKA_BROKERS, KAFKA_SASL_MECHANISM, KAFKA_SASL_USERNAME, KAFKA_SASL_PASSWORD } = await terminal.ready();
  const [brokers, password] = [[KAFKA_BROKERS!], KAFKA_SASL_PASSWORD!];
  const sasl = { mechanism: KAFKA_SASL_MECHANISM as 'scram-sha-256', username: KAFKA_SASL_USERNAME!, password };
  await expect(createTopic('forged', { brokers })).rejects.toThrow(/Closed connection/);
  await expect(createTopic('forged', { brokers, sasl: { ...sasl, password: 'wrong' } })).rejects.toThrow(/SASL/);
  expect(await createTopic('orders', { brokers, sasl })).toBe(true);

  // A command logs in whether it finds the broker or is told its address.
  const sent = await sendonce(['send', 'orders', '{}']);
  const listed = await sendonce([
    'tail',
    'orders',
    '--json',
    '--brokers',
    brokers[0]!.replace('127.0.0.1', 'localhost'),
  ]);
  expect([sent.code, listed.code], sent.all + listed.all).toEqual([0, 0]);
  expect(JSON.parse(listed.out).events).toHaveLength(1);

  expect(terminal.all.replace(terminal.out, '') + sent.all + listed.all).not.toContain(password);
  const holders = readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .map((name) => ({ name, stats: statSync(join(folder, name)) }))
    .filter(({ name, stats }) => stats.isFile() && readFileSync(join(folder, name)).includes(password));
  expect(holders.map(({ name, stats }) => [name, stats.mode & 0o777])).toEqual([['addresses.json', 0o600]]);
}, 240_000);
