import { type ManagedRedis, startManagedRedis } from '@sendonce/test-services/databases';
import { Redis, type RedisOptions } from 'ioredis';
import OldestRedis from 'ioredis-oldest';
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { createDeduplicator } from '../src/index.ts';
import { FailoverClient } from '../src/redis/failover-client.ts';
import { redisStore } from '../src/redis/index.ts';
import { type Ioredis, ioredisConnection } from '../src/redis/ioredis.ts';
import { messageOf } from '../src/testing/messages.ts';

const versions = { newest: Redis, oldest: OldestRedis as unknown as typeof Redis };
const waiting = { timeout: 30_000, interval: 10 };
const silenceMs = 50;

let redis: ManagedRedis;
beforeEach(async () => {
  redis = await startManagedRedis();
});
afterEach(() => redis[Symbol.asyncDispose]());

function connect(options: RedisOptions = {}, version: keyof typeof versions = 'newest', url = redis.url): Redis {
  const client = new versions[version](url, options as never).on('error', () => {});
  onTestFinished(() => client.disconnect());
  return client;
}

function deduplicatorOf(client: Redis) {
  const warnings: string[] = [];
  const store = redisStore({ client });
  const dedup = createDeduplicator({ store, namespace: 'n', logger: ({ message }) => void warnings.push(message) });
  const statusOf = async (key: string, handler: () => unknown = () => {}) =>
    (await dedup.process(messageOf(key), handler)).status;
  return { store, dedup, statusOf, warnings };
}

/** Creates the store's connection without a store, so that a test can shorten how long it waits for an unresponsive Redis. */
async function failoverClientOf(client: Redis) {
  const warn = vi.fn();
  await client.ping();
  return {
    warn,
    failover: new FailoverClient(ioredisConnection(client as unknown as Ioredis), {
      probeKey: 'probe',
      warn,
      silenceMs,
    }),
  };
}

async function failOver(formerPrimary: 'demoted' | 'vanished'): Promise<void> {
  await redis.promote(formerPrimary);
  redis.moveAddress();
}

it.for(['newest', 'oldest'] as const)(
  'D4: when Redis fails over during a handler, the store marks the event as done on the new primary, without reconnecting the application’s Redis client (%s ioredis)',
  async (version) => {
    const client = connect({ keyPrefix: 'shop:' }, version);
    await client.select(2);
    const id = await client.client('ID');
    const { statusOf, warnings } = deduplicatorOf(client);
    expect([await statusOf('a'), await statusOf('b', () => failOver('demoted'))]).toEqual(['processed', 'processed']);
    expect(await Promise.all(['a', 'b', 'c'].map((key) => statusOf(key)))).toEqual([
      'duplicate',
      'duplicate',
      'processed',
    ]);
    expect(await deduplicatorOf(connect({ keyPrefix: 'shop:', db: 2 })).statusOf('c')).toBe('duplicate');
    expect(warnings).toEqual([expect.stringContaining('reconnectOnError')]);
    expect([await client.client('ID'), redis.connections.accepted]).toEqual([id, 3]);
    await client.quit();
    await expect.poll(() => redis.connections.open, waiting).toBe(1);
  },
);

it('D6: while the Redis address points to a replica, events fail, ping() advises using the primary’s address, and the store reconnects at most once a second', async () => {
  const { store, dedup, statusOf } = deduplicatorOf(connect());
  await statusOf('a');
  await redis.promote('demoted');
  const startMs = performance.now();
  for (let tries = 0; tries < 20; tries++)
    expect(await dedup.process(messageOf('b'), () => {})).toMatchObject({ status: 'failed', reason: 'store' });
  await expect(store.ping!()).rejects.toThrow(/READONLY.*primary's address/);
  expect(redis.connections.accepted).toBeLessThanOrEqual(2 + (performance.now() - startMs) / 1_000);
  redis.moveAddress();
  await vi.waitFor(() => store.ping!(), waiting);
  expect(await statusOf('b')).toBe('processed');
});

it('D4: the Redis store reaches the new primary after each of two consecutive failovers', async () => {
  const { statusOf } = deduplicatorOf(connect());
  await statusOf('before');
  await failOver('demoted');
  expect(await statusOf('a')).toBe('processed');
  // The client's own connection reaches the primary again, but the store's does not.
  await failOver('demoted');
  await expect.poll(() => statusOf('b'), waiting).toBe('processed');
  expect([await statusOf('a'), redis.connections.accepted]).toEqual(['duplicate', 3]);
  await expect.poll(() => redis.connections.open, waiting).toBe(2);
});

it('when an ioredis client recovers from a failover through reconnectOnError, the store neither warns nor opens a connection of its own', async () => {
  const reconnectOnError = ({ message }: Error) => message.includes('READONLY') && 2;
  const { statusOf, warnings } = deduplicatorOf(connect({ reconnectOnError, socketTimeout: 30_000 }));
  expect(await statusOf('a', () => failOver('demoted'))).toBe('processed');
  expect([warnings, redis.connections]).toEqual([[], { accepted: 2, open: 1 }]);
});

it.for(['newest', 'oldest'] as const)(
  'when the Redis primary stops responding, the store reconnects until the configured address leads to the new primary, and resends the pending command there (%s ioredis)',
  async (version) => {
    const client = connect({}, version);
    const { failover, warn } = await failoverClientOf(client);
    await redis.promote('vanished');
    const answered = failover.call('SET', 'key', 'value');
    await expect.poll(() => redis.connections.accepted, waiting).toBeGreaterThan(2);
    redis.moveAddress();
    expect(await answered).toBe('OK');
    expect(warn.mock.calls).toEqual([[expect.stringContaining('socketTimeout')]]);
    client.disconnect();
    await expect.poll(() => redis.connections.open, waiting).toBe(0);
  },
);

it('when the Redis primary stops responding, the store switches to the new primary, even if the unanswered command has already failed with ioredis’s commandTimeout', async () => {
  const client = connect();
  const { failover, warn } = await failoverClientOf(client);
  await failOver('vanished');
  client.options.commandTimeout = 1;
  await expect(failover.call('PING')).rejects.toThrow('timed out');
  client.options.commandTimeout = undefined;
  await vi.waitFor(() => expect(warn).toHaveBeenCalled(), waiting);
  expect(await failover.call('PING')).toBe('PONG');
});

it('after a failover, the store reaches a slow new Redis primary even though its first attempt to connect times out', async () => {
  const { failover } = await failoverClientOf(connect());
  await failOver('vanished');
  redis.latencyMs = 2 * silenceMs;
  expect(await failover.call('SET', 'key', 'value')).toBe('OK');
});

it('if the store loses the connection that it opened after a failover, it goes back to the application’s Redis client', async () => {
  const client = connect();
  const { failover } = await failoverClientOf(client);
  await failOver('demoted');
  await failover.call('SET', 'key', 'value');
  await connect({}, 'newest', redis.serverUrls[1]).client('KILL', 'ID', Number(await failover.call('CLIENT', 'ID')));
  expect(await failover.call('CLIENT', 'ID')).toBe(await client.client('ID'));
});

it.for(['newest', 'oldest'] as const)(
  'the store does not mistake a slow or paused Redis for a failed primary, so it sends no command twice and does not warn (%s ioredis)',
  async (version) => {
    const { failover, warn } = await failoverClientOf(connect({}, version));
    redis.latencyMs = 4 * silenceMs;
    for (const count of [1, 2, 3]) expect(await failover.call('INCR', 'count')).toBe(count);
    redis.latencyMs = 0;
    await connect({}, 'newest', redis.serverUrls[0]).call('CLIENT', 'PAUSE', 6 * silenceMs, 'WRITE');
    expect(await failover.call('INCR', 'count')).toBe(4);
    expect(redis.connections.accepted).toBeGreaterThan(1);
    await expect.poll(() => redis.connections.open, waiting).toBe(1);
    expect(warn).not.toHaveBeenCalled();
  },
);

it('the store does not mistake Redis for a failed primary when a response arrives after ioredis’s commandTimeout', async () => {
  const client = connect();
  const { failover, warn } = await failoverClientOf(client);
  client.options.commandTimeout = 1;
  redis.latencyMs = 10;
  await expect(failover.call('PING')).rejects.toThrow('timed out');
  client.options.commandTimeout = undefined;
  await expect.poll(() => redis.connections, waiting).toEqual({ accepted: 2, open: 1 });
  expect(warn).not.toHaveBeenCalled();
});
