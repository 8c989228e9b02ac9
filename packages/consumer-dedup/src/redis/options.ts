import type { AnyRedisClient } from './libraries.ts';

/** The options of `redisStore`. */
export interface RedisStoreOptions {
  /**
   * An ioredis or node-redis client, of version 4 or later. You close it yourself.
   *
   * With ioredis, pass a `Redis` or a `Cluster`, and leave `enableAutoPipelining` off. Sentinel needs `failoverDetector`. With
   * node-redis, pass the result of its `createClient`.
   * @see docs/reference/redis.md
   */
  readonly client: AnyRedisClient;
  /**
   * The prefix of the store's Redis keys, after the client's own `keyPrefix`.
   *
   * Under `sendonce dev`, the ID of its cluster follows, which differs for each workspace and after each reset.
   * @defaultValue `'sendonce:'`
   */
  readonly prefix?: string | undefined;
  /**
   * Accepts a server whose `maxmemory-policy` evicts keys.
   *
   * An evicted idempotency key lets its duplicates through, and up to 100 events can share one evicted lease.
   * The store then never sends `INFO`, so this option implies `allowDataLoss`.
   * @defaultValue `false`
   */
  readonly allowEviction?: boolean | undefined;
  /**
   * Accepts a server on another machine that has neither an append-only file nor a replica.
   *
   * A restart of that server loses idempotency keys, which lets their duplicates through.
   * @defaultValue `false`
   */
  readonly allowDataLoss?: boolean | undefined;
  /**
   * Whether idempotency keys that lack the client's `keyPrefix` are read too.
   *
   * Early releases stored such keys with ioredis before 5.9. An event with the same idempotency key and value as one of them is a duplicate.
   *
   * - With `'auto'`, they are read for as long as Redis has some, unless an application without `keyPrefix` uses the namespace.
   * - With `true`, they are always read.
   * - With `false`, they are ignored, because they belong to another application.
   * @defaultValue `'auto'`
   */
  readonly unprefixedKeys?: boolean | 'auto' | undefined;
}

export const defaultPrefix = 'sendonce:';
