import { startRedis } from '@sendonce/test-services/databases';
import { expect, test } from 'vitest';
import { createWorkspace, main, node } from './workspace.testkit.ts';

const service = `import { createClient } from '@sendonce/client';
import { Redis } from 'ioredis';

const sendonce = await createClient({ redis: new Redis(process.env.REDIS_URL), logger() {} });
await sendonce.ensureTopics({ orders: { partitions: 1 } });
const send = () => Promise.reject(new Error('timed out'));
await sendonce.consume({
  groupId: 'mail',
  topics: ['orders'],
  handle: (_, { call }) => call('notify', send, { maxWaitMs: 0 }).catch(() => {}),
});
await sendonce.publish({ topic: 'orders', key: 'one', value: 'one' });
await sendonce.idle({ failFast: false });
console.log('ready', '{}');`;

test('the commands and the page of dev read the keys that its prefix has in Redis', { timeout: 240_000 }, async () => {
  await using redis = await startRedis();
  const { dev, start, careless, write } = await createWorkspace();
  const { KAFKA_BROKERS, DATABASE_URL, ...clean } = { ...careless, REDIS_URL: redis.url };
  write('mail.mjs', service);
  const terminal = dev(['--no-postgres', '--', ...node, '../mail.mjs'], 'mail', clean);
  await terminal.ready();
  const run = (args: string) => start([...node, main, ...args.split(' ')], 'mail', clean).result();
  const page = /http:\/\/\S+/.exec(terminal.all)![0];
  const [listed, latest, status] = await Promise.all([
    run('calls list'),
    run('tail orders'),
    fetch(`${page}api/status`),
  ]);
  expect(listed.out).toMatch(/mail +notify .* unsettled/);
  expect(latest.out).toContain('mail: handled');
  expect(JSON.parse((await status.text()).trim().split('\n').at(-1)!)).toMatchObject({
    unsettledCalls: [{ name: 'notify' }],
  });
});
