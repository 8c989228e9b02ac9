import type { Pool, PoolClient } from 'pg';
import type { DataSource } from 'typeorm';
import { expectTypeOf, it } from 'vitest';
import { type Client, createClient, joined } from './index.ts';

it('a joined pool or data source gives a typed client without a cast', () => {
  const ofPool = (pool: Pool) => createClient({ postgres: joined(pool) });
  const ofSource = (source: DataSource) => createClient({ postgres: joined(source) });
  expectTypeOf(ofPool).returns.resolves.toEqualTypeOf<Client<PoolClient>>();
  expectTypeOf(ofSource).returns.resolves.toEqualTypeOf<Client>();
});
