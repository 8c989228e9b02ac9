import { isNodeRedis, type NodeRedis } from '@sendonce/consumer-dedup/internal';
import { fieldOf } from '@sendonce/foundation';
import type { Redis } from 'ioredis';
import { factOf, type RedisNodeFacts, Unknown } from '../model/facts.ts';
import type { Session } from '../model/session.ts';
import { checkUrl, loadDriver, variableOf } from './drivers.ts';
import { ioredisServer, nodeRedisServer, type RedisCall, type RedisServer } from './redis-drivers.ts';

export const howToSetRedis = 'Set --redis or REDIS_URL.';

/** Returns the server without connecting to it, or `null` if nothing names one. */
export async function openRedis(flag: string | undefined, session: Session): Promise<RedisServer | null> {
  const { environment, timeoutMs, config } = session;
  const configured = flag === undefined ? config?.redis : undefined;
  if (isNodeRedis(configured)) return nodeRedisServer(configured, timeoutMs);
  // A Cluster has no connector. It is not copied, since `readRedis` finds the nodes of a cluster from the address of one.
  if (fieldOf(configured, 'isCluster') === false || fieldOf(configured, 'connector') !== undefined)
    return ioredisServer(configured as Redis, timeoutMs);
  const url = flag ?? variableOf(environment, 'REDIS_URL');
  if (url === undefined) return null;
  checkUrl(url, /^rediss?:\/\//, '--redis or REDIS_URL', 'redis://host:6379');
  return loadDriver('ioredis', () => import('ioredis')).then(
    // Early versions have only the default export.
    (ioredis) => ioredisServer(new (ioredis.default as unknown as typeof Redis)(url, { lazyConnect: true }), timeoutMs),
    async (missing: unknown) => {
      const nodeRedis = await import('redis').catch(() => null);
      // Version 3, which lacks `createCluster`, has another API.
      if (nodeRedis?.createCluster === undefined) throw missing;
      return nodeRedisServer(nodeRedis.createClient({ url, RESP: 2 }) as unknown as NodeRedis, timeoutMs);
    },
  );
}

/** Reads the server, or every node of its cluster, and disconnects. Rejects if it cannot connect. */
export async function readRedis(server: RedisServer): Promise<RedisNodeFacts[]> {
  return connected(server, async (call) => {
    const info = await factOf(infoOf(call));
    if (info instanceof Unknown || info.get('cluster_enabled') !== '1') return [{ name: server.name, info }];
    const nodes = await factOf(call('CLUSTER', 'NODES').then(String));
    if (nodes instanceof Unknown) return [{ name: 'the cluster', info: nodes }];
    return Promise.all(
      Array.from(nodes.matchAll(/^\S+ (\S*):(\d+)@/gm), async ([, host, port]) => {
        const node = server.at({ ...(host && { host }), port: Number(port) });
        return { name: node.name, info: await factOf(connected(node, infoOf)) };
      }),
    );
  });
}

async function connected<T>(server: RedisServer, read: (call: RedisCall) => Promise<T>): Promise<T> {
  using connection = server.connect();
  await connection.call('ping').catch((error: Error) => {
    if (!error.message.startsWith('NOPERM')) throw error;
  });
  return await read(connection.call);
}

/** `INFO` works where a hosting service has disabled `CONFIG`. */
async function infoOf(call: RedisCall): Promise<Map<string, string>> {
  const fields = String(await call('info')).matchAll(/^(\w+):(.*)/gm);
  return new Map(Array.from(fields, ([, name = '', value = '']) => [name, value]));
}
