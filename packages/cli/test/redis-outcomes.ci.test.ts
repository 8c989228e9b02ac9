import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { createClient } from '@sendonce/client';
import { redisStore } from '@sendonce/consumer-dedup/redis';
import {
  type PostgresService,
  type RedisClusterService,
  type RedisService,
  startPostgres,
  startRedis,
  startRedisCluster,
} from '@sendonce/test-services/databases';
import { listings } from '@sendonce/test-services/manual';
import { Cluster, Redis } from 'ioredis';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import type { Timeline } from '../src/reports/find.ts';
import type { Status } from '../src/reports/status.ts';
import { billing, commandOf, fails, newName, startBroker, startService, timedOut } from './calls.testkit.ts';
import { logger } from './command.testkit.ts';
import { writeConfig } from './config.testkit.ts';

let postgres: PostgresService;
let redis: RedisService;
let cluster: RedisClusterService;
let admin: Redis;
beforeAll(async () => {
  [postgres, redis, cluster] = await Promise.all([startPostgres(), startRedis({ own: true }), startRedisCluster()]);
  admin = new Redis(redis.url);
  for (const rules of [listings.appRedisRules(), listings.opsRedisRules()])
    await admin.call('ACL', ...rules.split(' '));
});
afterAll(async () => {
  admin?.disconnect();
  await Promise.all([postgres?.close(), redis?.close(), cluster?.close()]);
});

const urlOf = (user: string): string => redis.url.replace('//', `//${user}:password@`);
const statesIn = ({ events }: Pick<Timeline, 'events'>): string[] =>
  events.flatMap(({ groups }) =>
    groups.map(({ state, calls = [] }) => [state, ...calls.map(({ outcome }) => outcome)].join(' ')),
  );

function closedAfterTest<Client extends { disconnect(): void }>(client: Client): Client {
  onTestFinished(() => client.disconnect());
  return client;
}

/** Writes a module that connects as an application's does, and closes its client after the test. */
function configOf(imports: string, client: string): string[] {
  const path = writeConfig(
    'sendonce.mjs',
    `${imports}; export default { redis: ${client}, store: { prefix: 'own:' } };`,
  );
  onTestFinished(async () => {
    const { redis: own } = (await import(path)).default;
    if (own.isOpen !== false) own.disconnect();
  });
  return ['--config', path];
}

interface Setup {
  readonly client: Redis | Cluster;
  readonly prefix?: string;
  readonly flags: readonly string[];
  /** For `calls settle`, if they differ. */
  readonly writing?: readonly string[];
}

const nodeUrl = (): string => `redis://${cluster.nodes[0]!.host}:${cluster.nodes[0]!.port}`;
const setups: Record<string, (keyPrefix: string) => Setup> = {
  'the manual’s users': () => ({
    client: new Redis(urlOf('app')),
    flags: ['--redis', urlOf('ops')],
    writing: ['--redis', urlOf('app')],
  }),
  'ioredis with a keyPrefix, from --config': (keyPrefix) => ({
    client: new Redis(redis.url, { keyPrefix }),
    prefix: 'own:',
    flags: configOf("import { Redis } from 'ioredis'", `new Redis('${redis.url}', { keyPrefix: '${keyPrefix}' })`),
  }),
  'one node of a Cluster': (keyPrefix) => ({
    client: new Cluster([...cluster.nodes], { keyPrefix }),
    flags: ['--redis', nodeUrl(), '--redis-prefix', `${keyPrefix}sendonce:`],
  }),
  'node-redis at one node of a Cluster, from --config': (keyPrefix) => ({
    client: new Cluster([...cluster.nodes], { keyPrefix }),
    prefix: 'own:',
    flags: configOf(
      "import { createClient } from 'redis'",
      `createClient({ url: '${nodeUrl()}', keyPrefix: '${keyPrefix}' })`,
    ),
  }),
  'a Cluster from --config': (keyPrefix) => ({
    client: new Cluster([...cluster.nodes], { keyPrefix }),
    prefix: 'own:',
    flags: configOf(
      "import { Cluster } from 'ioredis'",
      `new Cluster(${JSON.stringify(cluster.nodes)}, { keyPrefix: '${keyPrefix}' })`,
    ),
  }),
};

test.each(Object.keys(setups))('outcomes and calls show, and are settled, with %s', async (name) => {
  const { client: own, prefix, flags, writing = flags } = setups[name]!(`${newName()}:`);
  const { kafka, KAFKA_BROKERS } = await startBroker();
  await using client = await createClient({ kafka, redis: closedAfterTest(own), store: { prefix }, logger });
  await client.consume({
    ...billing,
    dedup: { namespace: 'renamed' },
    async handle({ value }, { call }) {
      if (String(value) === 'caught') await call('charge', fails(timedOut), { maxWaitMs: 0 }).catch(() => {});
      if (String(value) === 'dead') await call('charge', fails(timedOut));
    },
  });
  const binary = Buffer.from([0xff, 0, 0xfe]);
  for (const [value, key] of [
    ['plain', 'k'],
    ['plain', 'k'],
    ['caught', binary],
    ['dead', 'd'],
  ] as const)
    await client.producer.send({ topic: 'orders', key: 'order', value, headers: { 'idempotency-key': key } });
  await client.idle({ failFast: false });
  await admin.call('CONFIG', 'RESETSTAT');
  const { json, run, listed } = commandOf({ KAFKA_BROKERS }, flags);
  const states = ['handled', 'duplicate', 'handled unknown', 'dead-lettered unknown'];
  await expect.poll(async () => statesIn(await json('find order')), { timeout: 30_000 }).toEqual(states);
  expect(statesIn(await json('tail orders'))).toEqual(states);
  expect(await json<Status>('status')).toMatchObject({
    unsettledCalls: [{ group: 'billing', namespace: 'renamed', position: { offset: '2' } }],
    groupsWithoutStore: [],
    unknown: [],
  });
  expect((await run('dead-letters list billing.dlq')).out).toContain('call "charge"');
  const calls = await listed();
  expect(await admin.info('commandstats')).not.toMatch(/cmdstat_(scan|keys)/);
  for (const { providerKey } of calls)
    expect(await commandOf({}, writing).run(`calls settle ${providerKey} --forget`)).toMatchObject({ code: 0 });
  expect([calls.length, await listed()]).toEqual([2, []]);
});

test('keys under a shared lease show, and a field as the key is found', async () => {
  const { client, idle, environment, flags, json } = await startService({ redis });
  const [, prefix] = flags as [string, string];
  for (const id of ['a', 'b', 'c'])
    await client.producer.send({ topic: 'orders', key: 'order', value: `{"id":"${id}"}` });
  const sizes: number[] = [];
  await client.consume({
    ...{ groupId: 'billing', topics: ['orders'], from: 'earliest' },
    dedup: { key: { jsonPointer: '/id' } },
    handleBatch: (messages) => void sizes.push(messages.length),
  });
  await idle();
  expect([sizes, (await admin.get(`${prefix}billing\0orders//a`))?.[0]]).toEqual([[3], 'S']);
  await expect
    .poll(async () => statesIn(await json('find order')), { timeout: 30_000 })
    .toEqual(['handled', 'handled', 'handled']);

  const unnamed = commandOf({ KAFKA_BROKERS: environment.KAFKA_BROKERS! });
  expect(await unnamed.run('find order')).toMatchObject({ code: 3, out: expect.stringMatching(/unknown\..*--redis/) });
  for (const { run } of [unnamed, commandOf(environment)])
    expect((await run('status')).out).toContain('No store was found for billing');
});

/** A server that accepts connections, and then ends them or says nothing. */
async function brokenRedis(isSilent: boolean) {
  const state = { connections: 0 };
  const server = createServer((socket) => {
    state.connections++;
    if (isSilent) onSilent.push(() => socket.destroy());
    else socket.destroy();
  });
  const onSilent: (() => void)[] = [];
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    for (const end of onSilent) end();
    server.close();
  });
  return { state, url: `redis://127.0.0.1:${(server.address() as AddressInfo).port}` };
}

test('a Redis that cannot be read is a gap, which costs one attempt', async () => {
  const { client, order, environment } = await startService({ redis });
  await client.consume({ ...billing, handle() {} });
  await order('a');
  const { url, state } = await brokenRedis(false);
  const { run } = commandOf({ ...environment, REDIS_URL: url });
  const found = await run('find a');
  expect(state.connections).toBe(1);
  for (const { code, out } of [found, await run('status'), await run('tail orders'), await run('calls list')]) {
    expect({ code, out }).toEqual({ code: 3, out: expect.stringContaining('Unknown: Redis 127.0.0.1') });
    expect(out).not.toMatch(/No problems|No calls/);
  }
  expect(await commandOf({ ...environment, REDIS_URL: 'cache' }).run('status')).toMatchObject({ code: 3 });
});

test('beside Postgres, REDIS_URL is left alone, and --redis adds the groups with a store of their own', async () => {
  const { client, order, environment } = await startService({ postgres });
  const prefix = newName();
  const store = redisStore({ client: closedAfterTest(new Redis(redis.url)), prefix });
  await client.consume({ ...billing, handle() {} });
  const mail = await client.consume({ groupId: 'mail', topics: ['orders'], dedup: { store }, handle() {} });
  await order('a');
  await mail.close();
  const { url, state } = await brokenRedis(true);
  const { run, json } = commandOf({ ...environment, REDIS_URL: url });
  for (const args of ['status', 'tail orders', 'calls list', 'dead-letters list billing.dlq'])
    expect(await run(args)).toMatchObject({ code: 0 });
  expect(await json('status')).toMatchObject({ groupsWithoutStore: ['mail'] });
  expect([statesIn(await json('find a')), state.connections]).toEqual([['handled', 'unknown'], 0]);
  expect(statesIn(await json(`find a --redis ${redis.url} --redis-prefix ${prefix}`))).toEqual(['handled', 'handled']);
});

test('skip names the calls in Redis, and needs --force', async () => {
  const { client, run } = await startService({ redis });
  await client.consume({
    ...{ groupId: 'billing', topics: ['orders'], holdKeys: true },
    dedup: { key: ({ value }) => `computed-${value}` },
    async handle(_, { call }) {
      await call('charge', () => 1);
      throw new Error('bug');
    },
  });
  await client.publish({ topic: 'orders', key: 'a', value: 'a' });
  await expect
    .poll(() => run('skip billing orders:0:0'), { timeout: 30_000, interval: 200 })
    .toMatchObject({ code: 2, out: expect.stringContaining('Skipping does not undo its call "charge"') });
});
