import { testConformance } from './conformance.testkit.ts';
import { postgres } from './environments/postgres.ts';
import { redis } from './environments/redis.ts';

for (const definition of [postgres, redis]) testConformance(definition);
