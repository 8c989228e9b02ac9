import { createClient } from 'redis';
import { joined } from 'sendonce';
import { redisStore } from 'sendonce/consumer-dedup/redis';
import { expectOneEffect, insert, pool } from './one-effect.mjs';

const client = await createClient({ url: process.env.REDIS_URL }).connect();
const db = joined(pool);
await expectOneEffect((id, publish) => db.query(insert, [id]).then(() => publish()), {
  dedup: { store: redisStore({ client }) },
});
