import pg from 'pg';
import type { Database } from './database.ts';

/** Long enough for a busy server, short enough that a client waiting for its response gets one. */
const connectTimeoutMs = 3_000;
const statementTimeoutMs = 5_000;
const connectionsMax = 20;

export function openPostgres(url: string, onIdleError: (error: Error) => void): Database {
  const pool = new pg.Pool({
    connectionString: url,
    max: connectionsMax,
    connectionTimeoutMillis: connectTimeoutMs,
    statement_timeout: statementTimeoutMs,
    query_timeout: statementTimeoutMs,
    keepAlive: true,
    application_name: 'payments-demo',
  });
  // A connection that breaks while nobody uses it. The pool makes a new one when it is needed; without a listener the process would end.
  pool.on('error', onIdleError);
  return {
    postgres: pool,
    query: (sql, parameters) => pool.query(sql, parameters),
    async exec(sql) {
      const client = new pg.Client({
        connectionString: url,
        connectionTimeoutMillis: connectTimeoutMs,
        keepAlive: true,
      });
      client.on('error', onIdleError);
      try {
        await client.connect();
        await client.query(sql);
      } finally {
        await client.end();
      }
    },
    close: () => pool.end(),
  };
}
