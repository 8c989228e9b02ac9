import { ConfigError } from '@sendonce/foundation';
import { variableOf } from '../databases/drivers.ts';
import { databaseOf, hasTable, type InspectedDatabase } from '../databases/inspected-database.ts';
import { type InspectedRedis, inspectRedis, type RedisFlags } from '../databases/inspected-redis.ts';
import { openPostgres, type PostgresFlags } from '../databases/postgres.ts';
import { howToSetRedis } from '../databases/redis.ts';
import { clauseOf } from '../model/error-clause.ts';
import type { Session } from '../model/session.ts';

export interface StoreFlags extends Omit<PostgresFlags, 'postgres'>, RedisFlags {
  readonly postgres?: readonly string[];
}

/** The servers that may have idempotency keys and call records. */
export interface Stores extends AsyncDisposable {
  readonly session: Session;
  /** In the order of `--postgres`. */
  readonly databases: readonly InspectedDatabase[];
  /**
   * Resolves to the Redis that is to be read, or to `null`. REDIS_URL is often only an application's cache, so it counts only where no
   * database has sendonce's tables.
   */
  redis(): Promise<InspectedRedis | null>;
}

/** The caller ends their pools. */
export async function openDatabases(flags: StoreFlags, session: Session): Promise<InspectedDatabase[]> {
  const { postgres: urls = [undefined], ...tables } = flags;
  const databases: InspectedDatabase[] = [];
  for (const url of urls) {
    const pool = await openPostgres(url === undefined ? {} : { postgres: url }, session);
    if (pool !== null) databases.push(databaseOf(pool, tables));
  }
  return databases;
}

/**
 * Connects to nothing yet.
 * @throws {ConfigError}
 */
export async function openStores(flags: StoreFlags, session: Session): Promise<Stores> {
  const isNamed = (flags.redis ?? flags.redisPrefix ?? session.config?.redis) !== undefined;
  const named = isNamed ? await inspectRedis(flags, session) : null;
  if (named === null && flags.redisPrefix !== undefined)
    throw new ConfigError(`--redis-prefix needs a server. ${howToSetRedis}`, ['--redis-prefix']);
  const databases = await openDatabases(flags, session);
  let hasTables = false;
  const usesPostgres = async (): Promise<boolean> => {
    if (hasTables) return true;
    // A database that cannot be read is reported by the reading that needs it.
    const found = await Promise.all(databases.map((each) => hasOwnTables(each).catch(() => null)));
    hasTables ||= found.includes(true);
    return found.some((each) => each !== false);
  };
  return {
    session,
    databases,
    async redis() {
      if (isNamed) return named;
      if (variableOf(session.environment, 'REDIS_URL') === undefined || (await usesPostgres())) return null;
      // An invalid variable or a missing driver leaves a gap, and does not end the command.
      return inspectRedis(flags, session).catch((cause: unknown) => ({
        name: 'of REDIS_URL',
        use: () => Promise.reject(new Error(clauseOf(cause))),
      }));
    },
    async [Symbol.asyncDispose]() {
      await Promise.all(databases.map(({ pool }) => pool.end()));
    },
  };
}

async function hasOwnTables(database: InspectedDatabase): Promise<boolean> {
  const { outbox, keys } = await database.tables();
  return (await hasTable(database.pool, `${keys}_state`)) || hasTable(database.pool, outbox);
}
