import { Redis } from 'ioredis';
import { joined } from 'sendonce';
import { redisStore } from 'sendonce/consumer-dedup/redis';
import { expectOneEffect, insert, pool } from './one-effect.mjs';

const client = new Redis(process.env.REDIS_URL);
const db = joined(pool);
await expectOneEffect((id, publish) => db.query(insert, [id]).then(() => publish()), {
  dedup: { store: redisStore({ client }) },
});
