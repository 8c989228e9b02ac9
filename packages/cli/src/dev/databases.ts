/** Gives a service its databases. This runs in the service's terminal, which has the service's `pg`. */
import { ConfigError, databaseIdentitySql, fieldOf, ignoreErrorEvents, isLoopback } from '@sendonce/foundation';
import type { Client } from 'pg';
import { loadDriver } from '../databases/drivers.ts';
import { isInMemory } from '../kafka/cluster.ts';
import { clauseOf } from '../model/error-clause.ts';

const timeoutMs = 30_000;
/** `duplicate_database`, and the `unique_violation` of two terminals that create one at once. */
const exists: readonly unknown[] = ['42P04', '23505'];

async function withClient<T>(url: string, use: (client: Client) => Promise<T>): Promise<T> {
  const { default: pg } = await loadDriver('pg', () => import('pg'));
  const client = new pg.Client({ connectionString: url, connectionTimeoutMillis: timeoutMs });
  ignoreErrorEvents(client);
  await client.connect();
  return use(client).finally(() => client.end());
}

async function identityOf(client: Client): Promise<Readonly<Record<'server' | 'name' | 'start', string>>> {
  return (await client.query(databaseIdentitySql)).rows[0];
}

/** Creates those that are missing in the development Postgres. Resolves with the identity that stands for all of its databases. */
export function createDatabases(url: string, names: readonly string[]): Promise<string> {
  return withClient(url, async (client) => {
    const { rows } = await client.query('SELECT datname FROM pg_database');
    for (const name of names.filter((each) => !rows.some(({ datname }) => datname === each))) {
      await client.query(`CREATE DATABASE ${client.escapeIdentifier(name)}`).catch((error: unknown) => {
        if (!exists.includes(fieldOf(error, 'code'))) throw error;
      });
    }
    return `${(await identityOf(client)).server}/`;
  });
}

export interface GivenDatabase {
  /** A physical copy has the identity of its original. */
  readonly identity: string;
  /** What tells the two apart until a restart. */
  readonly serverStart: string;
  /** What `--adopt` remembers: the identity with the address, which outlasts a restart. */
  readonly adoption: string;
  readonly hasTables: boolean;
  /** The Kafka clusters of the services that run on its outboxes. */
  readonly clusterIds: readonly string[];
}

/** An outbox's tables may have any name, so they are known by their columns. */
const tablesSql = `SELECT c.oid::regclass::text AS name, columns @> '{cluster_id,table_oid}' AS is_home
  FROM pg_class c, LATERAL (SELECT array_agg(attname::text) AS columns FROM pg_attribute WHERE attrelid = c.oid) a
  WHERE c.relkind IN ('r', 'p') AND (
    c.relname LIKE 'sendonce%' OR columns @> '{cluster_id,table_oid}' OR columns @> '{topic,key,value,headers}'
  )`;

/** Returns a query for the cluster of a service whose relay holds the lease of this home table's outbox, or has just held it. */
function runningClusterSql(home: string): string {
  const lease = home.replace(/_v6_home(?="?$)/, '_lease');
  return `SELECT cluster_id FROM ${home}, ${lease} WHERE cluster_id IS NOT NULL AND expires_at > now() - interval '3 min'`;
}

/** Reads the database of `--postgres`, and writes nothing. */
export function inspectGiven(url: string): Promise<GivenDatabase> {
  return withClient(url, async (client) => {
    const { rows: tables } = await client.query(tablesSql);
    const clusterIds: string[] = [];
    for (const table of tables.filter((each) => each.is_home)) {
      const { rows } = await client.query(runningClusterSql(table.name));
      clusterIds.push(...rows.map((row) => row.cluster_id));
    }
    const { server, name, start } = await identityOf(client);
    const identity = `${server}/${name}`;
    const adoption = `${identity}@${isLoopback(client.host) ? 'localhost' : client.host}:${client.port}`;
    return { identity, serverStart: start, adoption, hasTables: tables.length > 0, clusterIds };
  }).catch((cause: unknown) => {
    throw new Error(`Cannot check the database in --postgres: ${clauseOf(cause)}.`, { cause });
  });
}

/** Release 0.12 remembered only the identity. Such an entry counts until the database has been used at an address. */
export function wasAdopted({ identity, adoption }: GivenDatabase, adopted: readonly string[]): boolean {
  const located = adopted.filter((each) => each.startsWith(`${identity}@`));
  return located.length > 0 ? located.includes(adoption) : adopted.includes(identity);
}

/**
 * A relay would move a real database's unsent events to the development broker, and delete them. The address proves nothing, since a
 * tunnel to production is on localhost too. So this judges the content.
 * @throws {ConfigError}
 */
export function checkGiven({ hasTables, clusterIds }: GivenDatabase, isAdopted: boolean): void {
  const real = clusterIds.find((id) => !isInMemory(id));
  if (real !== undefined) {
    throw new ConfigError(
      `A service uses the database in --postgres with the Kafka cluster ${real}, or did so in the last three minutes. Use another database.`,
      ['--postgres'],
    );
  }
  if (hasTables && !isAdopted) {
    throw new ConfigError(
      "The database in --postgres has sendonce's tables, but was not used with this development broker. Its unsent events would go to that broker, and be deleted. If it holds only development data, add --adopt once.",
      ['--postgres'],
    );
  }
}
