import { fieldOf, isLoopback } from '@sendonce/foundation';
import { leaseHead, primariesOf, type RedisClient, withoutKeyPrefix } from './client.ts';
import type { Connection } from './connection.ts';
import { canDuplicate, ioredisConnection } from './ioredis.ts';
import { isNodeRedis, isNodeRedisReady, type NodeRedis, nodeRedisConnection } from './node-redis.ts';

/** The result of `createClient` of node-redis (the package `redis`), version 4 or later. */
export interface NodeRedisClient {
  readonly isOpen: boolean;
  sendCommand(command: string[]): Promise<unknown>;
  select(database: number): unknown;
}

/** A `Redis` or `Cluster` of ioredis 4, whose types in `@types/ioredis` omit the methods of {@link RedisClient}. */
export interface Ioredis4Client {
  readonly status: string;
  getBuffer(key: string): Promise<unknown>;
}

/** A client of ioredis or node-redis. */
export type AnyRedisClient = RedisClient | Ioredis4Client | NodeRedisClient;

/** The application's client, as the store uses it. */
export interface AdaptedClient {
  readonly keyPrefix: string;
  /** Its `callBuffer` adds no `keyPrefix`. */
  readonly commands: RedisClient;
  /** `null` for a Cluster or a wrapper, for which the store opens no connection of its own. */
  readonly connection: Connection | null;
  /** The client itself, or `null` if it is from node-redis. */
  readonly ioredis: RedisClient | null;
}

function isIoredis(client: unknown): client is RedisClient {
  return typeof fieldOf(client, 'callBuffer') === 'function';
}

/** Returns why the store cannot use this value, or `null`. The text does not describe the value, which may be a URL with a password. */
export function redisClientProblem(client: unknown): string | null {
  if (isIoredis(client) || isNodeRedis(client)) return null;
  return "must be ioredis's Redis or Cluster, or a client of node-redis 4 or later: pass `new Redis(url)` or `createClient({ url })`. node-redis's createCluster, createSentinel and createClientPool are not supported; for a Cluster or Sentinel, run `npm install ioredis`. A mock such as ioredis-mock cannot run the store's scripts: in a test, use `memoryStore()` from sendonce/consumer-dedup, as a deduplicator's `store` or as `dedup.store` of `consume`";
}

/** Whether the client has a connection on which it sends commands at once. */
export function isRedisReady(client: unknown): boolean {
  return isNodeRedis(client) ? isNodeRedisReady(client) : fieldOf(client, 'status') === 'ready';
}

/** Whether a client that has connected reaches Redis on this machine: over loopback, or through a Unix socket. */
export function isLocalRedis(client: AnyRedisClient): boolean {
  if (isNodeRedis(client)) return isLoopback(client.options?.socket?.host ?? 'localhost');
  return primariesOf(client as RedisClient).every((node) => {
    const options = fieldOf(node, 'options');
    // A Unix socket has no address, but leaves the default host. So does Sentinel, whose primary may be anywhere.
    const host = fieldOf(options, 'sentinels') ? null : fieldOf(options, 'host');
    return isLoopback(String(fieldOf(fieldOf(node, 'stream'), 'remoteAddress') ?? host));
  });
}

/** Adapts a client that has no {@link redisClientProblem}. `prefix` is the store's. */
export function adapt(client: AnyRedisClient, prefix: string): AdaptedClient {
  const keyPrefix = String(fieldOf(fieldOf(client, 'options'), 'keyPrefix') ?? '');
  if (isIoredis(client)) {
    const connection = canDuplicate(client) ? ioredisConnection(client) : null;
    return { keyPrefix, commands: withoutKeyPrefix(client), connection, ioredis: client };
  }
  const connection = nodeRedisConnection(client as unknown as NodeRedis, leaseHead(keyPrefix + prefix));
  return { keyPrefix, commands: connection.commands, connection, ioredis: null };
}
