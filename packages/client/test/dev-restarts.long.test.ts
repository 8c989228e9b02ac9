import { fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { type RedisService, startRedis } from '@sendonce/test-services/databases';
import { until } from '@sendonce/test-services/until';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { createClient } from '../src/index.ts';
import { useDatabases } from './databases.testkit.ts';
import { identityOf, underDev } from './dev.testkit.ts';
import type { DevService } from './dev-service.ts';

const newDatabase = useDatabases();
let redis: RedisService;
beforeAll(async () => {
  redis = await startRedis();
});
afterAll(() => redis?.close());

async function setUp(service: Omit<DevService, 'groupId'>) {
  const { url, pool } = await newDatabase();
  await underDev(await identityOf(pool));
  const groupId = `billing-${crypto.randomUUID()}`;
  const client = await createClient({ logger: () => {} });
  onTestFinished(() => client.close());
  await client.ensureTopics({ [groupId]: { partitions: 1 } });
  const lines: string[] = [];
  const start = () => {
    const env = { ...process.env, DATABASE_URL: url, REDIS_URL: redis.url };
    const args = [JSON.stringify({ ...service, groupId })];
    const child = fork(join(import.meta.dirname, 'dev-service.ts'), args, {
      env,
      execArgv: ['--conditions=@sendonce/source'],
    });
    const exited = once(child, 'exit');
    child.on('message', (line) => lines.push(String(line)));
    const kill = async (): Promise<void> => {
      child.kill('SIGKILL');
      await exited;
    };
    onTestFinished(kill);
    return { child, kill };
  };
  const publish = (value: string) => client.publish({ topic: groupId, value });
  const heard = (line: string, times = 1) =>
    until(() => lines.filter((each) => each === line).length >= times, { timeoutMs: 25_000 });
  return { pool, lines, start, publish, heard };
}

// Without `sendonce dev`, a successor would wait for 30 or 45 seconds, which is longer than `heard` does.
describe.each([
  { store: 'postgres', groupProtocol: 'classic' },
  { store: 'redis', groupProtocol: 'consumer' },
] as const)('under sendonce dev, a service with keys in $store and the $groupProtocol protocol', (service) => {
  it('gets its event back after each kill, suspects no crash, and then keeps its claim through a pause', async () => {
    const { pool, lines, start, publish, heard } = await setUp(service);
    await publish('first');
    for (const times of [1, 2]) {
      const { kill } = start();
      await heard('handling first', times);
      await kill();
    }
    const { child } = start();
    await heard('handling first', 3);

    const leaseSql = `SELECT expires_at - clock_timestamp() <= interval '1.5 s' AS short
      FROM sendonce.sendonce_outbox_lease`;
    expect((await pool.query(leaseSql)).rows[0].short).toBe(true);
    // The pause is the fault here. It outlasts the session and both kinds of lease.
    child.kill('SIGSTOP');
    await pool.query('SELECT pg_sleep($1)', [service.groupProtocol === 'classic' ? 7 : 2]);
    child.kill('SIGCONT');
    child.send('go on');
    await publish('second');
    await heard('handling second');

    const expected = ['handling first', 'handling first', 'handling first', 'returning', 'handling second'];
    expect(lines.filter((line) => line !== 'warning SENDONCE_CONSUMER_FROZEN')).toEqual(expected);
  }, 120_000);
});
