import { adapt, defaultPrefix, RedisInspector, redisClientProblem } from '@sendonce/consumer-dedup/internal';
import type { AnyRedisClient } from '@sendonce/consumer-dedup/redis';
import { fieldOf } from '@sendonce/foundation';
import type { Session } from '../model/session.ts';
import { openRedis } from './redis.ts';
import { inTime, type RedisConnection } from './redis-drivers.ts';
import { connectToAnyNode } from './redis-routing.ts';

export interface RedisFlags {
  readonly redis?: string;
  readonly redisPrefix?: string;
}

/** The keys under one prefix of a Redis server or Cluster. */
export interface InspectedRedis {
  /** Its address without credentials, and the prefix. */
  readonly name: string;
  /** Connects, runs `read`, and disconnects. */
  use<T>(read: (inspector: RedisInspector) => Promise<T>): Promise<T>;
}

/**
 * Connects to nothing yet. Returns `null` if nothing names a server.
 * @throws {ConfigError}
 */
export async function inspectRedis(flags: RedisFlags, session: Session): Promise<InspectedRedis | null> {
  const { config, timeoutMs, devKeyPrefix = '' } = session;
  const keyPrefix = String(fieldOf(fieldOf(config?.redis, 'options'), 'keyPrefix') ?? '');
  const prefix = (flags.redisPrefix ?? keyPrefix + (config?.store?.prefix ?? defaultPrefix)) + devKeyPrefix;
  const inspected = (name: string, connect: () => RedisConnection): InspectedRedis => ({
    name: `${name} (prefix ${prefix})`,
    async use(read) {
      using connection = connect();
      return await read(new RedisInspector({ ...connection, isCluster: false }, prefix));
    },
  });
  const cluster = flags.redis === undefined ? config?.redis : undefined;
  if (isIoredisCluster(cluster)) return inspected('the Cluster of --config', () => borrowed(cluster, timeoutMs));
  const server = await openRedis(flags.redis, session);
  return server && inspected(server.name, () => connectToAnyNode(server));
}

function isIoredisCluster(client: unknown): client is AnyRedisClient {
  return redisClientProblem(client) === null && typeof fieldOf(client, 'nodes') === 'function';
}

/** The module's own Cluster is used, since only that knows how to reach each node, as through a `natMap`. */
function borrowed(cluster: AnyRedisClient, timeoutMs: number): RedisConnection {
  const { commands } = adapt(cluster, '');
  return {
    call: (...command) => inTime(timeoutMs, commands.call(...command)),
    callBuffer: (...command) => inTime(timeoutMs, commands.callBuffer(...command)),
    [Symbol.dispose]() {},
  };
}
