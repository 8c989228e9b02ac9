import { PGlite } from '@electric-sql/pglite';
import { expectOneEffect, insert } from './one-effect.mjs';

await expectOneEffect(
  async (id, publish, client) => {
    await client.query(insert, [id]);
    await publish();
  },
  { postgres: new PGlite() },
);
