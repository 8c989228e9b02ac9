import { redisStore } from '@sendonce/consumer-dedup/redis';
import { startRedis } from '@sendonce/test-services/databases';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { Redis } from 'ioredis';
import { expect, it, onTestFinished } from 'vitest';
import { createClient } from '../src/index.ts';

const documented = 'ping info scan eval evalsha script|exists time get set getrange setrange strlen pttl pexpire';

it('with the documented ACL, a group resumes after its offsets and idempotency keys are gone', async () => {
  await using server = await startRedis({ own: true });
  const admin = new Redis(server.url);
  const commands = documented.split(' ').map((command) => `+${command}`);
  await admin.call('ACL', 'SETUSER', 'app', 'on', '>secret', '~sendonce:*', ...commands);
  const redis = new Redis(server.url, { username: 'app', password: 'secret' });
  onTestFinished(() => [admin, redis].forEach((client) => void client.disconnect()));
  const kafka = createMemoryCluster({ topics: { orders: { partitions: 2 } }, offsetsRetentionMs: 1 });
  await using sendonce = await createClient({ kafka, redis, logger() {} });
  const mails: string[] = [];
  for (const value of ['first', 'second']) {
    await sendonce.publish([0, 1].map((partition) => ({ topic: 'orders', partition, value })));
    const handle = (event: { value: unknown }): void => void mails.push(String(event.value));
    const consumer = await sendonce.consume({ groupId: 'mail', topics: ['orders'], handle });
    await sendonce.idle({ timeoutMs: 30_000 });
    await consumer.close();
    for (const name of await admin.keys('*')) if ((await admin.pttl(name)) >= 0) await admin.del(name);
    await expect.poll(() => kafka.committedOffset('mail', 'orders', 0)).toBeNull();
  }
  expect(mails).toEqual(['first', 'first', 'second', 'second']);
  const owner = { namespace: 'mail', groupId: 'mail' };
  const [position] = await redisStore({ client: redis }).positions!.read(owner, [{ topic: 'orders', partition: 1 }]);
  expect(position).toMatchObject({ offset: 2 });
});
