import { joined } from 'sendonce';
import { expectOneEffect, insert, pool } from './one-effect.mjs';

const db = joined(pool);
await expectOneEffect((id, publish) => db.query(insert, [id]).then(() => publish()));
