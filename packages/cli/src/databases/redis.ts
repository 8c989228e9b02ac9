import type { Redis } from 'ioredis';
import { factOf, type RedisNodeFacts, Unknown } from '../model/facts.ts';
import type { Session } from '../model/session.ts';
import { checkUrl, loadDriver, variableOf } from './drivers.ts';

export const howToSetRedis = 'Set --redis or REDIS_URL.';

/** A client that has not connected yet; `null` if nothing names a server. */
export async function openRedis(flag: string | undefined, session: Session): Promise<Redis | null> {
  const { environment, timeoutMs, config } = session;
  const options = {
    lazyConnect: true,
    enableReadyCheck: false,
    retryStrategy: null,
    connectTimeout: timeoutMs,
    commandTimeout: timeoutMs,
  };
  // A Cluster is not copied, since `readRedis` finds the nodes of a cluster from the address of one.
  if (flag === undefined && config?.redis?.isCluster === false) return config.redis.duplicate(options);
  const url = flag ?? variableOf(environment, 'REDIS_URL');
  if (url === undefined) return null;
  checkUrl(url, /^rediss?:\/\//, '--redis or REDIS_URL', 'redis://host:6379');
  const { Redis } = await loadDriver('ioredis', () => import('ioredis'));
  return new Redis(url, options);
}

/** Reads the server, or every node of its cluster, and disconnects. Rejects if it cannot connect. */
export async function readRedis(client: Redis): Promise<RedisNodeFacts[]> {
  return connected(client, async () => {
    const info = await factOf(infoOf(client));
    if (info instanceof Unknown || info.get('cluster_enabled') !== '1') return [{ name: nameOf(client), info }];
    const nodes = await factOf(client.call('CLUSTER', 'NODES').then(String));
    if (nodes instanceof Unknown) return [{ name: 'the cluster', info: nodes }];
    return Promise.all(
      Array.from(nodes.matchAll(/^\S+ (\S*):(\d+)@/gm), async ([, host, port]) => {
        const node = client.duplicate({ ...(host && { host }), port: Number(port) });
        return { name: nameOf(node), info: await factOf(connected(node, () => infoOf(node))) };
      }),
    );
  });
}

const nameOf = ({ options }: Redis): string => `${options.host}:${options.port}`;

async function connected<T>(client: Redis, read: () => Promise<T>): Promise<T> {
  // Commands reject with "Connection is closed", and only the event has the cause.
  let cause: unknown;
  client.on('error', (error) => {
    cause ??= error;
  });
  try {
    await client.connect();
    await client.ping().catch((error: Error) => {
      if (!error.message.startsWith('NOPERM')) throw error;
    });
    return await read();
  } catch (error) {
    throw cause ?? error;
  } finally {
    client.disconnect();
  }
}

/** `INFO` works where a hosting service has disabled `CONFIG`. */
async function infoOf(client: Redis): Promise<Map<string, string>> {
  const fields = (await client.info()).matchAll(/^(\w+):(.*)/gm);
  return new Map(Array.from(fields, ([, name = '', value = '']) => [name, value]));
}
