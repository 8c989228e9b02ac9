import { startManagedRedis, startRedis } from '@sendonce/test-services/databases';
import { Redis } from 'ioredis';
import { createClient, createClientPool, createCluster, createSentinel } from 'redis';
import { expect, it } from 'vitest';
import { redisStore } from '../src/redis/index.ts';
import { closing, deduplicatorOf, nodeRedis, testLibrary, waiting } from './redis-libraries.testkit.ts';

testLibrary('node-redis', nodeRedis(createClient));

it('when a node-redis client and an ioredis client have the same keyPrefix, their stores share the same idempotency keys', async () => {
  await using redis = await startRedis({ own: true });
  const options = { keyPrefix: 'shop:' };
  await deduplicatorOf(closing(await nodeRedis(createClient, options)(redis.url))).process(['a']);
  expect(await deduplicatorOf(closing(new Redis(redis.url, options))).process(['a'])).toEqual(['duplicate']);
  expect(await deduplicatorOf(closing(new Redis(redis.url))).process(['a'])).toEqual(['processed']);
});

it('given an unconnected node-redis client, the store’s ping() rejects with advice to call connect(), and events are processed once the client connects', async () => {
  await using redis = await startRedis({ own: true });
  const client = closing(createClient({ url: redis.url }).on('error', () => {}));
  const { store, process } = deduplicatorOf(client);
  await expect(store.ping!()).rejects.toThrow('connect()');
  await client.connect();
  expect(await process(['a'])).toEqual(['processed']);
});

it('after a Redis failover, the store connects to the new primary with the user and database of the node-redis URL, even if that user may not run CLIENT', async () => {
  await using redis = await startManagedRedis();
  for (const url of redis.serverUrls)
    await closing(new Redis(url)).call('ACL', 'SETUSER', 'app', 'on', '>secret', '~*', '+@all', '-client');
  const client = await nodeRedis(createClient)(`${redis.url.replace('//', '//app:secret@')}/3`);
  const { process } = deduplicatorOf(closing(client));
  await process(['a']);
  await redis.promote('demoted').then(redis.moveAddress);
  expect(await process(['a', 'b'])).toEqual(['duplicate', 'processed']);
  expect(await closing(new Redis(redis.serverUrls[1])).client('LIST')).toMatch(/db=3 .*user=app/);
  await client.disconnect();
});

it('a user that may run neither CLIENT nor SELECT follows a failover that precedes its first use', async () => {
  await using redis = await startManagedRedis();
  for (const url of redis.serverUrls)
    await closing(new Redis(url)).call('ACL', 'SETUSER', 'default', '-client', '-select');
  const client = closing(await nodeRedis(createClient)(redis.url));
  await redis.promote('demoted').then(redis.moveAddress);
  expect(await deduplicatorOf(client).process(['a'])).toEqual(['processed']);
  await client.disconnect();
});

it('while the database of a node-redis client is unknown, events wait until the application reconnects', async () => {
  await using redis = await startManagedRedis();
  for (const url of redis.serverUrls) await closing(new Redis(url)).call('ACL', 'SETUSER', 'default', '-client');
  await deduplicatorOf(closing(new Redis(redis.serverUrls[0], { db: 3 }))).process(['a']);
  const client = closing(await nodeRedis(createClient)(redis.url));
  await client.select(3);
  await redis.promote('demoted').then(redis.moveAddress);
  const { store, process } = deduplicatorOf(client);
  expect(await process(['b'])).toEqual(['failed']);
  await expect(store.ping!()).rejects.toThrow('reconnect the client');
  await client.disconnect();
  await (client as ReturnType<typeof createClient>).connect();
  expect(await process(['a', 'b'])).toEqual(['duplicate', 'processed']);
  await client.disconnect();
});

it('when the application’s node-redis client disconnects for good, the store closes the extra connection that it opened after a failover', async () => {
  await using redis = await startManagedRedis();
  const client = await nodeRedis(createClient, { socket: { reconnectStrategy: false } })(redis.url);
  await redis.promote('demoted').then(redis.moveAddress);
  expect(await deduplicatorOf(client).process(['a'])).toEqual(['processed']);
  await closing(new Redis(redis.serverUrls[0])).client('KILL', 'TYPE', 'NORMAL');
  await expect.poll(() => redis.connections.open, waiting).toBe(0);
});

it('redisStore() rejects a node-redis Cluster, Sentinel client or pool, with advice to install ioredis', () => {
  const remedy = /createCluster, createSentinel and createClientPool are not supported.*npm install ioredis/;
  // @ts-expect-error The types refuse it too.
  expect(() => redisStore({ client: createCluster({ rootNodes: [] }) })).toThrow(remedy);
  // @ts-expect-error The types refuse it too.
  expect(() => redisStore({ client: createSentinel({ name: 'main', sentinelRootNodes: [] }) })).toThrow(remedy);
  // @ts-expect-error The types refuse it too.
  expect(() => redisStore({ client: createClientPool({}, { minimum: 0 }) })).toThrow(remedy);
});
