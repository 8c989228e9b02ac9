import { testConformance } from './conformance.testkit.ts';
import { pgBouncer, postgres } from './environments/postgres.ts';
import { redis, redisCluster } from './environments/redis.ts';

for (const definition of [postgres, pgBouncer, redis, redisCluster]) testConformance(definition);
