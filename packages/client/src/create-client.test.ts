import type { Pool, PoolClient } from 'pg';
import type { RedisClientType } from 'redis';
import type { DataSource } from 'typeorm';
import { expectTypeOf, it } from 'vitest';
import { type Client, type ClientOptions, createClient, joined } from './index.ts';

it('a joined pool or data source gives a typed client without a cast', () => {
  const ofPool = (pool: Pool) => createClient({ postgres: joined(pool) });
  const ofSource = (source: DataSource) => createClient({ postgres: joined(source) });
  expectTypeOf(ofPool).returns.resolves.toEqualTypeOf<Client<PoolClient>>();
  expectTypeOf(ofSource).returns.resolves.toEqualTypeOf<Client>();
});

it('the options that a program derives from createClient take node-redis', () => {
  type Options = NonNullable<Parameters<typeof createClient>[0]>;
  expectTypeOf<{ redis: RedisClientType }>().toExtend<Options>();
  expectTypeOf<{ redis: string }>().not.toExtend<Options>();
});

it('createClient takes kafka: false', () => {
  const start = (postgres: Pool, isFunction: boolean) =>
    createClient({ postgres, kafka: isFunction ? false : { brokers: 'localhost:9092' } });
  const ofAnnotated = (options: ClientOptions<Pool, undefined, string, false>) => createClient(options);
  expectTypeOf(start).returns.resolves.toEqualTypeOf<Client<PoolClient>>();
  expectTypeOf(ofAnnotated).returns.resolves.toEqualTypeOf<Client<PoolClient>>();
  // @ts-expect-error A misspelled setting is refused.
  expectTypeOf(() => createClient({ kafka: { brokers: 'localhost:9092', clientID: 'a' } })).toBeFunction();
  // @ts-expect-error Only `false` is a flag.
  expectTypeOf(() => createClient({ kafka: true })).toBeFunction();
});

it('createClient infers its database also when it is passed as a callback', () => {
  const start = (options: Promise<{ postgres: Pool }>) => options.then(createClient);
  expectTypeOf(start).returns.resolves.toEqualTypeOf<Client<PoolClient>>();
});
