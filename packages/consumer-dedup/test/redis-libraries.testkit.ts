import { startManagedRedis, startRedis } from '@sendonce/test-services/databases';
import { Redis } from 'ioredis';
import type { createClient } from 'redis';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { createDeduplicator } from '../src/index.ts';
import { FailoverClient } from '../src/redis/failover-client.ts';
import { type AnyRedisClient, redisStore } from '../src/redis/index.ts';
import { adapt } from '../src/redis/libraries.ts';
import { messageOf } from '../src/testing/messages.ts';
import { testConformance } from './conformance.testkit.ts';
import { redisEnvironment } from './environments/redis.ts';
import { startLossyRedis } from './lossy-redis.testkit.ts';

type Client = AnyRedisClient & { select(database: number): unknown; disconnect(): unknown };
type Connect = (url: string) => Promise<Client>;

export const waiting = { timeout: 30_000, interval: 10 };
const silenceMs = 50;

/** `create` is the `createClient` of any version, whose clients must therefore have a type that the store takes. */
export function nodeRedis(create: () => AnyRedisClient, options: object = {}): Connect {
  return async (url) => {
    const client = (create as typeof createClient)({ url, ...options }).on('error', () => {});
    await client.connect();
    return client;
  };
}

export function closing<C extends Client>(client: C): C {
  const disconnect = async (): Promise<unknown> => client.disconnect();
  // node-redis rejects if the test has already closed it.
  onTestFinished(() => void disconnect().catch(() => {}));
  return client;
}

export function deduplicatorOf(client: AnyRedisClient) {
  const warnings: string[] = [];
  const store = redisStore({ client });
  const logger = ({ message }: { message: string }): void => void warnings.push(message);
  const dedup = createDeduplicator({ store, namespace: 'n', leaseMs: 600_000, logger });
  const process = async (
    keys: readonly (string | Buffer)[],
    handler: (key: unknown) => unknown = () => {},
  ): Promise<string[]> => {
    const messages = keys.map((key) => messageOf(key));
    const outcomes = await dedup.processBatch(messages, async (fresh) => {
      for (const { headers } of fresh) await handler(headers['idempotency-key']);
    });
    return outcomes.map(({ status }) => status);
  };
  return { store, process, warnings };
}

export function testLibraryConformance(name: string, connect: Connect): void {
  testConformance({
    name,
    kind: 'lease',
    concurrent: true,
    async start() {
      const service = await startRedis();
      const [client, counter] = [await connect(service.url), new Redis(service.url)];
      const close = async (): Promise<void> => {
        await Promise.all([client.disconnect(), counter.disconnect()]);
        await service.close();
      };
      return redisEnvironment(counter, close, client);
    },
  });
}

/** Tests what depends on the client library: stored keys, broken connections and failovers. */
export function testLibrary(name: string, connect: Connect): void {
  async function startManaged() {
    const redis = await startManagedRedis();
    onTestFinished(() => redis[Symbol.asyncDispose]() as Promise<void>);
    return { redis, client: closing(await connect(redis.url)) };
  }

  async function failoverOf(client: Client) {
    const warn = vi.fn();
    const connection = adapt(client, 'sendonce:').connection!;
    await connection.commands.call('PING');
    return { warn, failover: new FailoverClient(connection, { probeKey: 'probe', warn, silenceMs }) };
  }

  describe(name, () => {
    it('a store on this Redis library and a store on the newest ioredis recognise each other’s idempotency keys', async () => {
      await using redis = await startRedis({ own: true });
      const own = deduplicatorOf(closing(await connect(redis.url)));
      const other = deduplicatorOf(closing(new Redis(redis.url)));
      const keys = ['a', 'é', Buffer.of(255, 0), 'b', 'ü', Buffer.of(254, 0)];
      const first = [...(await own.process(keys.slice(0, 3))), ...(await other.process(keys.slice(3)))];
      expect(first).toEqual(Array(6).fill('processed'));
      expect([...(await own.process(keys)), ...(await other.process(keys))]).toEqual(Array(12).fill('duplicate'));
    });

    it('D4: the store combines concurrent events into shared Redis requests, and no handler runs twice if such a request or its response is lost', async () => {
      await using redis = await startRedis({ own: true });
      await using proxy = await startLossyRedis(Number(new URL(redis.url).port));
      const client = closing(await connect(`redis://127.0.0.1:${proxy.port}`));
      const { process } = deduplicatorOf(client);
      const concurrently = async (keys: readonly string[], handler?: () => void): Promise<string[]> =>
        (await Promise.all(keys.map((key) => process([key], handler)))).flat();
      for (const keys of [['x'], ['y', 'z']]) await concurrently(keys);
      for (const lost of ['request', 'response'] as const)
        for (const nth of [1, 2]) {
          const keys = ['a', 'é', 'c'].map((key) => key + proxy.cuts);
          const handler = vi.fn();
          proxy.cutAt(nth, lost);
          await expect.poll(() => concurrently(keys, handler), waiting).toEqual(keys.map(() => 'duplicate'));
          expect(handler.mock.calls.flat().sort()).toEqual(keys.sort());
        }
      expect(proxy.cuts).toBe(4);
      const admin = closing(new Redis(redis.url));
      await admin.config('RESETSTAT');
      expect(await concurrently(['d', 'e', 'f'])).toEqual(Array(3).fill('processed'));
      expect(await admin.info('commandstats')).toContain('cmdstat_evalsha:calls=2,');
      await client.disconnect();
    });

    it('D4: when a request or response is lost while the store claims an event or marks it as done, the event is handled once, without waiting for the lease to expire', async () => {
      await using redis = await startRedis({ own: true });
      await using proxy = await startLossyRedis(Number(new URL(redis.url).port));
      const client = closing(await connect(`redis://127.0.0.1:${proxy.port}`));
      const { process } = deduplicatorOf(client);
      // These load the scripts, so that no lost response is a NOSCRIPT error.
      for (const keys of [['x'], ['y', 'z']]) await process(keys);
      for (const lost of ['request', 'response'] as const)
        for (const nth of [1, 2])
          for (const names of [['a'], ['a', 'b', 'c']]) {
            const keys = names.map((key) => key + proxy.cuts);
            const handler = vi.fn();
            proxy.cutAt(nth, lost);
            await expect.poll(() => process(keys, handler), waiting).toEqual(keys.map(() => 'duplicate'));
            expect(handler.mock.calls.flat()).toEqual(keys);
          }
      expect(proxy.cuts).toBe(8);
      await client.disconnect();
    });

    it('D4: when Redis fails over while a handler runs, the store marks the event as done on the new primary, in the database that the application selected', async () => {
      const { redis, client } = await startManaged();
      await client.select(2);
      const { process, warnings } = deduplicatorOf(client);
      await process(['a']);
      expect(await process(['b'], () => redis.promote('demoted').then(redis.moveAddress))).toEqual(['processed']);
      expect(await process(['a', 'b', 'c'])).toEqual(['duplicate', 'duplicate', 'processed']);
      expect(warnings).toEqual([expect.stringContaining('connected to a replica')]);
      await client.disconnect();
      await expect.poll(() => redis.connections, waiting).toEqual({ accepted: 2, open: 0 });
    });

    it.for(['+client', '-client|info'])(
      'after a failover, the store uses a database that was selected after its first use, for a user with %s',
      async (permission) => {
        await using redis = await startManagedRedis();
        for (const url of redis.serverUrls) await closing(new Redis(url)).call('ACL', 'SETUSER', 'default', permission);
        const client = closing(await connect(redis.url));
        const { store, process } = deduplicatorOf(client);
        await store.open();
        await client.select(3);
        await process(['a']);
        await redis.promote('demoted').then(redis.moveAddress);
        expect(await process(['a', 'b'])).toEqual(['duplicate', 'processed']);
        await client.disconnect();
      },
    );

    it('D6: events and ping() fail while the Redis address points to a replica, and succeed once it points to the new primary', async () => {
      const { redis, client } = await startManaged();
      const { store, process } = deduplicatorOf(client);
      await process(['a']);
      await redis.promote('demoted');
      expect(await process(['b'])).toEqual(['failed']);
      await expect(store.ping!()).rejects.toThrow(/READONLY.*primary's address/);
      redis.moveAddress();
      await vi.waitFor(() => store.ping!(), waiting);
      expect(await process(['b'])).toEqual(['processed']);
    });

    it('when the Redis primary stops responding, the store reconnects until the address points to the new primary, which then answers the pending command', async () => {
      const { redis, client } = await startManaged();
      const { failover, warn } = await failoverOf(client);
      await redis.promote('vanished');
      const answered = failover.call('SET', 'key', 'value');
      await expect.poll(() => redis.connections.accepted, waiting).toBeGreaterThan(2);
      redis.moveAddress();
      expect(await answered).toBe('OK');
      expect(warn).toHaveBeenCalledOnce();
      await client.disconnect();
      await expect.poll(() => redis.connections.open, waiting).toBe(0);
    });

    it.for([
      ['the application’s', 0],
      ['its own', 1],
    ] as const)(
      'a store that opened its own connection after a failover goes back to the application’s Redis client when %s connection breaks',
      async ([, server]) => {
        const { redis, client } = await startManaged();
        const { failover } = await failoverOf(client);
        const idOfClient = () => adapt(client, 'sendonce:').commands.call('CLIENT', 'ID');
        await redis.promote('demoted').then(redis.moveAddress);
        await vi.waitFor(() => failover.call('SET', 'key', 'value'), waiting);
        const ids = [await idOfClient(), await failover.call('CLIENT', 'ID')];
        await closing(new Redis(redis.serverUrls[server])).client('KILL', 'ID', Number(ids[server]));
        await vi.waitFor(async () => expect(await failover.call('CLIENT', 'ID')).toBe(await idOfClient()), waiting);
        await expect.poll(() => redis.connections.open, waiting).toBe(1);
      },
    );

    it('when Redis is only slow, the store runs each command once and does not warn of a failover', async () => {
      const { redis, client } = await startManaged();
      const { failover, warn } = await failoverOf(client);
      redis.latencyMs = 4 * silenceMs;
      for (const count of [1, 2, 3]) expect(await failover.call('INCR', 'count')).toBe(count);
      expect(redis.connections.accepted).toBeGreaterThan(1);
      await expect.poll(() => redis.connections.open, waiting).toBe(1);
      expect(warn).not.toHaveBeenCalled();
    });
  });
}
