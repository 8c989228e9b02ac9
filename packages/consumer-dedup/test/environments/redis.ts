import { startRedis, startRedisCluster } from '@sendonce/test-services/databases';
import { Cluster, type ClusterNode, Redis } from 'ioredis';
import type { LeaseStore } from '../../src/index.ts';
import { type AnyRedisClient, redisStore } from '../../src/redis/index.ts';
import { checkWaitMs } from '../../src/redis/placement.ts';
import type { EnvironmentDefinition, RunningEnvironment } from './environment.ts';

export const redis: EnvironmentDefinition = {
  name: 'Redis',
  kind: 'lease',
  concurrent: true,
  async start() {
    const service = await startRedis();
    const client = new Redis(service.url);
    return redisEnvironment(client, async () => {
      client.disconnect();
      await service.close();
    });
  },
};

export const redisCluster = redisClusterOf(
  'a Redis Cluster of three nodes',
  (nodes) => new Cluster(nodes, { keyPrefix: 'app:' }),
);

export function redisClusterOf(name: string, connect: (nodes: ClusterNode[]) => Cluster): EnvironmentDefinition {
  return {
    name,
    kind: 'lease',
    concurrent: true,
    async start() {
      const service = await startRedisCluster();
      const client = connect([...service.nodes]);
      return redisEnvironment(client, async () => {
        client.disconnect();
        await service.close();
      });
    },
  };
}

/** Returns a store that has found out, as in a deduplicator, that its server is standalone. Until then it sends a call for each key. */
export async function openStore(client: AnyRedisClient, createStore = redisStore): Promise<LeaseStore> {
  const store = createStore({ client });
  // On a busy machine, `open` may stop waiting for the check. A quick `open` shows that the check has ended.
  for (;;) {
    const startMs = Date.now();
    await store.open();
    if (Date.now() - startMs < checkWaitMs / 2) return store;
  }
}

export function redisEnvironment(
  client: Redis | Cluster,
  close: () => Promise<void>,
  storeClient: AnyRedisClient = client,
): RunningEnvironment {
  const store = () => redisStore({ client: storeClient });
  return {
    kind: 'lease',
    concurrent: true,
    rounds: 1000,
    store,
    // Retention is each key's own here.
    isolatedStore: async () => store(),
    effect: async (_, name) => {
      await client.incr(`effects:${name}`);
    },
    effects: async (name) => Number((await client.get(`effects:${name}`)) ?? 0),
    close,
  };
}
