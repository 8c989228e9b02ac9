/** The index of unsettled calls, while the Redis stores and inspectors of this release and of 0.13.0 share a server. */
import { join } from 'node:path';
import { RedisInspector, withCallForgotten } from '@sendonce/consumer-dedup/internal';
import { redisStore } from '@sendonce/consumer-dedup/redis';
import { startRedis, startRedisCluster } from '@sendonce/test-services/databases';
import { checkOutRelease } from '@sendonce/test-services/releases';
import { Cluster, Redis } from 'ioredis';
import { afterAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { eventsOf, giveUp, type Handle, RedisContents, startPayouts, unclear } from './redis-calls.testkit.ts';

const { tree, remove } = checkOutRelease('4f503f5e9');
const load = (file: string) => import(join(tree, 'packages/consumer-dedup/src/redis', file));
const now = { redisStore, RedisInspector };
const old: typeof now = { ...(await load('index.ts')), ...(await load('inspection.ts')) };
const [server, cluster] = await Promise.all([startRedis({ own: true }), startRedisCluster()]);
const clients = { 'a standalone server': new Redis(server.url), 'a Cluster': new Cluster([...cluster.nodes]) };
await Promise.all(Object.values(clients).map((client) => client.ping()));

afterAll(async () => {
  for (const client of Object.values(clients)) client.disconnect();
  await Promise.all([server.close(), cluster.close()]);
  remove();
});

describe.each(Object.entries(clients))('on %s', (_, client) => {
  const contents = new RedisContents(client);
  beforeEach(() => contents.flush());

  const start = (release: typeof now, handle: Handle) =>
    startPayouts(release.redisStore({ client, unprefixedKeys: false }), handle);
  const inspectorOf = (release: typeof now) => new release.RedisInspector(client, 'sendonce:');
  const eventsIn = (release: typeof now) => eventsOf(inspectorOf(release));
  const listedBy = async (release: typeof now) =>
    (await eventsIn(release)).map(({ key }) => String(key).replace('orders//', '')).sort();
  const keysLike = async (pattern: string) =>
    (
      await Promise.all(('nodes' in client ? client.nodes('master') : [client]).map((each) => each.keys(pattern)))
    ).flat();

  /** Leaves a dead letter in doubt, a dead letter with a result, or a handled event in doubt, as the event's ID says. */
  const leaveUnsettled =
    (pay: () => unknown): Handle =>
    ({ value }, { call }) => {
      if (String(value).startsWith('paid')) return call('pay', pay).then(giveUp);
      const paying = call('pay', unclear);
      return String(value).startsWith('handled') ? paying.catch(() => {}) : paying;
    };
  const ids = ['doubtful', 'handled', 'paid'];

  it.each([
    ['an upgrade', old, now],
    ['a rollback', now, old],
  ])('after %s, both releases list each unsettled call, and a replay gets its result', async (_, before, after) => {
    const pay = vi.fn(() => 'tr_1');
    await (await start(before, leaveUnsettled(pay))).send(...ids);
    expect([await listedBy(now), await listedBy(old)]).toEqual([ids, ids]);

    const failing = await start(after, leaveUnsettled(pay));
    await failing.send(...ids, 'doubtful 2');
    const all = ['doubtful', 'doubtful 2', 'handled', 'paid'];
    expect([await listedBy(now), await listedBy(old)]).toEqual([all, all]);

    const results: unknown[] = [];
    const mended = await start(after, async (_, { call }) => results.push(await call('pay', () => 'tr_2')));
    await mended.send('paid', 'doubtful', 'doubtful 2');
    expect([results, pay.mock.calls.length]).toEqual([['tr_1', 'tr_2', 'tr_2'], 1]);
    expect([await listedBy(now), await listedBy(old)]).toEqual([['handled'], ['handled']]);
    await inspectorOf(after).change(await eventsIn(after), (event) => withCallForgotten(event, 'pay'));
    expect([await listedBy(now), await listedBy(old)]).toEqual([[], []]);
    if (after === now) expect(await keysLike('*unsettled:*')).toEqual([]);
  });

  it('an event that 0.13.0 has listed enters a hash when it runs again', async () => {
    await (await start(old, leaveUnsettled(vi.fn()))).send('doubtful');
    expect(await keysLike('*unsettled:v2:*')).toEqual([]);
    await (await start(now, leaveUnsettled(vi.fn()))).send('doubtful');
    const [name] = await keysLike('*unsettled:v2:*');
    expect(await client.hkeys(name!)).toEqual([`["payouts","${Buffer.from('orders//doubtful').toString('hex')}"]`]);
  });

  it('a healthy event is listed during its calls, and reads none of the strings that grow with unsettled calls', async () => {
    // A script that read one of these would fail with WRONGTYPE.
    for (let part = 0; part < 32; part++) await client.rpush(`sendonce:\0unsettled:${part}`, '');
    const pay = vi.fn(async () => (await keysLike('*unsettled:v2:*')).length);
    const handle = vi.fn<Handle>(async (_, { call }) => [await call('quote', pay), await call('pay', pay)]);
    const payouts = await start(now, handle);
    await payouts.send('a');
    expect(handle.mock.settledResults).toEqual([{ type: 'fulfilled', value: [1, 1] }]);
    expect([payouts.warnings, await keysLike('*unsettled:v2:*'), await keysLike('*calls:*')]).toEqual([[], [], []]);
  });
});

it('a user without the commands for hashes sends no call, until it gets them', async () => {
  const admin = clients['a standalone server'];
  await admin.flushall();
  await admin.call('ACL', 'SETUSER', 'app', 'on', '>secret', '~*', '+@all', '-@hash');
  const client = new Redis(server.url, { username: 'app', password: 'secret' });
  onTestFinished(() => client.disconnect());
  const [pay, errors] = [vi.fn(), [] as string[]];
  const payouts = await startPayouts(redisStore({ client }), (_, { call }) =>
    call('pay', pay).catch(({ cause }) => errors.push(cause.cause.message)),
  );
  await payouts.publish('a');
  await expect.poll(() => errors[0], { timeout: 20_000 }).toContain('may not run HGET');
  expect(pay).not.toHaveBeenCalled();
  await admin.call('ACL', 'SETUSER', 'app', '+@hash');
  await payouts.send();
  expect([pay.mock.calls.length, payouts.deadLetterCodes(), await admin.keys('*unsettled:*')]).toEqual([1, [], []]);
});
