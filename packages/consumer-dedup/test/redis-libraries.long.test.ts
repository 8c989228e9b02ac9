import { createRequire } from 'node:module';
import { type Cluster, Redis } from 'ioredis';
import { createClient, RESP_TYPES } from 'redis';
import { createClient as createClient4 } from 'redis-4';
import { createClient as createLowestClient } from 'redis-lowest';
import { testConformance } from './conformance.testkit.ts';
import { redisClusterOf } from './environments/redis.ts';
import { nodeRedis, testLibrary, testLibraryConformance } from './redis-libraries.testkit.ts';

const require = createRequire(import.meta.url);
// ioredis 4 has no types of its own.
const LowestRedis: typeof Redis & { Cluster: typeof Cluster } = require('ioredis-lowest');
const typeMapping = { [RESP_TYPES.NUMBER]: String, [RESP_TYPES.SIMPLE_STRING]: Buffer };

for (const [name, connect] of Object.entries({
  'the newest ioredis': async (url: string) => new Redis(url).on('error', () => {}),
  'ioredis 4.0': async (url: string) => new LowestRedis(url).on('error', () => {}),
  'node-redis 4.0': nodeRedis(createLowestClient),
  'node-redis 4.7 in legacyMode': nodeRedis(createClient4, { legacyMode: true }),
  'the newest node-redis, with a cache, a type mapping and no offline queue': nodeRedis(createClient, {
    RESP: 3,
    clientSideCache: {},
    commandOptions: { typeMapping },
    disableOfflineQueue: true,
  }),
})) {
  testLibraryConformance(name, connect);
  testLibrary(name, connect);
}

testConformance(redisClusterOf('a Cluster of ioredis 4.0', (nodes) => new LowestRedis.Cluster(nodes)));
