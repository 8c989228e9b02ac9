import { DedupConfigError } from '@sendonce/consumer-dedup';
import { type AnyRedisClient, redisStore } from '@sendonce/consumer-dedup/redis';

/** Creates the client's Redis store. Beside `postgres`, a refused `store` option was probably meant for Postgres, so the error says why. */
export function openRedisStore(
  client: AnyRedisClient,
  options: object | undefined,
  hasPostgres: boolean,
): ReturnType<typeof redisStore> {
  try {
    return redisStore({ ...options, client });
  } catch (cause) {
    if (!hasPostgres || !(cause instanceof DedupConfigError) || cause.fields.includes('client')) throw cause;
    const why =
      'This client has redis, so option store configures the Redis store, and handlers have no Postgres transaction';
    throw new DedupConfigError(`${why}. ${cause.message}`, cause.fields, { cause });
  }
}
