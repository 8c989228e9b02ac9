import { startManagedRedis, startRedis, startRedisCluster } from '@sendonce/test-services/databases';
import { Redis } from 'ioredis';
import { describe, expect, test } from 'vitest';
import { startCommand, writeConfig } from './config.testkit.ts';

async function configure(url: string, name: string, value: string): Promise<void> {
  const admin = new Redis(url);
  await admin.config('SET', name, value).finally(() => admin.disconnect());
}

describe.for([
  ['redis', import.meta.resolve('redis')],
  ['redis-lowest', import.meta.resolve('redis-lowest')],
  ['ioredis-lowest', import.meta.resolve('ioredis-lowest')],
] as const)('in a project that has only %s, doctor', ([alias, location]) => {
  const library = alias.replace('-lowest', '');
  const hooks = `import { registerHooks } from 'node:module';
    const names = { redis: 'not-installed', ioredis: 'not-installed', ${library}: '${location}' };
    registerHooks({ resolve: (name, context, next) => next(names[name] ?? name, context) });`;
  const env = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(hooks)}` };
  const doctor = (...args: string[]) => startCommand(['doctor', ...args], env).ended;

  test('checks the module’s client, and reports a wrong password without printing it', async () => {
    await using redis = await startRedis({ own: true });
    await configure(redis.url, 'requirepass', 'right-secret');
    const url = redis.url.replace('//', '//:right-secret@');
    const client = library === 'redis' ? `library.createClient({ url: '${url}' })` : `new library('${url}')`;
    const file = writeConfig('redis.mjs', `import library from '${library}'; export default { redis: ${client} };`);
    expect(await doctor('--config', file)).toMatchObject({
      code: 0,
      out: expect.stringMatching(/^ok +redis.eviction/m),
    });
    const { out, err } = await doctor('--redis', url.replace('right', 'wrong'));
    expect(out).toMatch(/^failed +redis.connection.*WRONGPASS/m);
    expect(out + err).not.toContain('secret');
  });

  test('checks every node of a cluster', async () => {
    await using cluster = await startRedisCluster();
    const [first, second] = cluster.nodes.map(({ host, port }) => `${host}:${port}`);
    await configure(`redis://${second}`, 'maxmemory-policy', 'allkeys-lru');
    const { out } = await doctor('--redis', `redis://${first}`);
    expect(out.match(/^failed.*/gm)).toEqual([expect.stringContaining(second!)]);
  });

  test('reports a server that is stopped or silent', async () => {
    await using stopped = await startRedis({ own: true });
    await using silent = await startManagedRedis();
    await Promise.all([stopped.stop(), silent.promote('vanished')]);
    expect((await doctor('--redis', stopped.url)).out).toMatch(/^failed +redis.connection.*ECONNREFUSED/m);
    expect((await doctor('--redis', silent.url, '--timeout', '1')).out).toMatch(/^failed +redis.connection.*time/m);
  });
});
