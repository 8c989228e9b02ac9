import { testConformance } from './conformance.testkit.ts';
import { pgBouncer } from './environments/postgres.ts';
import { redisCluster } from './environments/redis.ts';

for (const definition of [pgBouncer, redisCluster]) testConformance(definition);
