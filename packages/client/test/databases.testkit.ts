import { randomUUID } from 'node:crypto';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { Pool } from 'pg';
import { afterAll, beforeAll, onTestFinished } from 'vitest';
import { type Client, type ClientOptions, createClient } from '../src/index.ts';

/** One server for a test file. The result creates a database for a test; `connect` opens a pool that ends with the test. */
export function useDatabases() {
  let service: PostgresService;
  beforeAll(async () => {
    service = await startPostgres();
  });
  afterAll(() => service.close());
  return async () => {
    const name = `test_${randomUUID().slice(0, 8)}`;
    const url = Object.assign(new URL(service.url), { pathname: `/${name}` }).href;
    const connect = (config = {}) => {
      const pool = new Pool({ connectionString: url, ...config }).on('error', () => {});
      onTestFinished(() => pool.end());
      return pool;
    };
    await connect({ connectionString: service.url }).query(`CREATE DATABASE ${name}`);
    const pool = connect();
    await pool.query('CREATE TABLE invoices (id text)');
    return { name, url, pool, connect, server: service };
  };
}

export const newCluster = () => createMemoryCluster({ brokers: 1, topics: { orders: {} } });

/** A client that is closed after the test, and the codes of its warnings. */
export async function start(postgres: Pool, options: ClientOptions<Pool, undefined> = {}) {
  const warnings: string[] = [];
  const logger = ({ code }: { code?: string | undefined }) => void (code && warnings.push(code));
  const sendonce: Client = await createClient({ kafka: newCluster(), logger, ...options, postgres });
  onTestFinished(() => sendonce.close({ timeoutMs: 1_000 }));
  return { sendonce, warnings };
}

/** For a test that sends concurrent queries on one client on purpose. pg 8 queues them, with a deprecation warning that would fail the file. */
export function allowQueuedQueries(): void {
  process.noDeprecation = true;
  onTestFinished(() => {
    process.noDeprecation = false;
  });
}

/** Returns `newDatabase` for databases in UTC, which is Sequelize's default, whatever the machine's time zone. */
export const inUtc = (newDatabase: ReturnType<typeof useDatabases>) => async () => {
  const database = await newDatabase();
  await database.pool.query(`ALTER DATABASE ${database.name} SET timezone = 'UTC'; SET timezone = 'UTC'`);
  return database;
};
