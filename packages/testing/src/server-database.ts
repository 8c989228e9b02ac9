/**
 * Databases on a server, which may be a developer's or a shared one, and may be behind a pooler. In the database that the server's URL names,
 * this file only reads catalogs, and creates and drops databases with the names of `names.ts`. All other statements run in such a database.
 */
import { ConfigError, reasonOf, SendonceError } from '@sendonce/foundation';
import { insufficientPrivilege, sqlState } from '@sendonce/postgres';
import type { Client, Pool } from 'pg';
import { type BedDatabase, graceMs, type Run, waitMs } from './database.ts';
import { LentConnections } from './lent-connections.ts';
import { isAbandoned, newName } from './names.ts';
import { watchOtherDrivers } from './other-drivers/index.ts';
import { loadPg } from './pg.ts';
import { createPool } from './process-exit.ts';

const objectInUse = '55006';

/** Lends a new connection. `advice` goes into the error if there is none to be had. */
async function connected<T>(url: string, advice: string, work: (client: Client) => Promise<T>): Promise<T> {
  const client = new (loadPg().Client)({ connectionString: url, connectionTimeoutMillis: waitMs });
  client.on('error', () => {});
  try {
    await client.connect().catch((error) => {
      throw new ConfigError(`The test bed cannot connect to Postgres (${reasonOf(error)}). ${advice}`, ['postgres']);
    });
    return await work(client);
  } finally {
    await client.end();
  }
}

const onServer = <T>(server: string, work: (client: Client) => Promise<T>): Promise<T> =>
  connected(server, "Start the server, or correct the URL in createTestBed's option postgres.", work);

const now = 'floor(extract(epoch FROM now()))::float8 AS now';

/** Drops the databases of killed runs. It spares those of other roles, and any that someone is connected to. */
export function removeAbandoned(server: string): Promise<void> {
  return onServer(server, async (client) => {
    const { rows } = await client.query(`
      SELECT datname, ${now} FROM pg_database d WHERE pg_get_userbyid(datdba) = current_user
        AND NOT EXISTS (SELECT FROM pg_stat_activity WHERE datid = d.oid AND usesysid IS NOT NULL)`);
    // Another run may drop one first, or someone may connect. Neither concerns this run's tests.
    for (const { datname, now } of rows)
      if (isAbandoned(datname, now)) await client.query(`DROP DATABASE IF EXISTS ${datname}`).catch(() => {});
  });
}

async function create(client: Client): Promise<string> {
  const name = newName((await client.query(`SELECT ${now}`)).rows[0].now);
  await client.query(`CREATE DATABASE ${name}`).catch((error) => {
    if (sqlState(error) !== insufficientPrivilege) throw error;
    const message = `The role in postgres needs CREATEDB, since the test bed uses only databases that it has created. Run ALTER ROLE … CREATEDB, or use another role.`;
    throw new ConfigError(message, ['postgres']);
  });
  await client.query(`ALTER DATABASE ${name} SET lock_timeout = ${waitMs}`);
  return name;
}

/** Cutting an ORM's connections raises errors that name no cause, so this names it. Postgres first waits five seconds for them to close. */
async function drop(client: Client, name: string, cutsOthers: boolean): Promise<void> {
  // A pooler invents the process ID that it gives to a client. It keeps connections that no ORM uses any more.
  const { pid } = (await client.query('SELECT pg_backend_pid() AS pid')).rows[0];
  const isPooled = pid !== (client as Client & { readonly processID?: number }).processID;
  const cut = `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = '${name}' AND usename = current_user`;
  const mayCut = cutsOthers || isPooled;
  if (mayCut) await client.query(cut);
  try {
    await client.query(`DROP DATABASE IF EXISTS ${name}`);
  } catch (cause) {
    if (sqlState(cause) !== objectInUse) throw cause;
    await client.query(`DROP DATABASE ${name} WITH (FORCE)`);
    if (mayCut) return;
    const message = "A connection to a test database's url was still open. Close your ORM before the test bed.";
    throw new SendonceError(message, { code: 'MISTAKE_FOUND', cause });
  }
}

function urlOf(server: string, name: string): string {
  const url = Object.assign(new URL(server), { pathname: name });
  // Some drivers prefer these parameters to the path, and would lead an ORM to the server URL's own database.
  for (const key of ['database', 'dbname', 'db']) if (url.searchParams.has(key)) url.searchParams.delete(key);
  return url.href;
}

/**
 * Ends the transactions that are open. Ending only those whose locks block the reset would not do: a statement that sleeps, or a transaction
 * that has not written yet, holds none.
 */
const endTransactions = `DO $$ DECLARE pids int[]; BEGIN
  FOR round IN 1..1000 LOOP
    PERFORM pg_stat_clear_snapshot();
    pids := ARRAY(SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND backend_type = 'client backend'
      AND pid <> pg_backend_pid() AND (xact_start < now() OR state = 'idle in transaction (aborted)'));
    EXIT WHEN pids = '{}';
    IF clock_timestamp() > now() + interval '${graceMs} ms' THEN PERFORM pg_terminate_backend(pid) FROM unnest(pids) pid; END IF;
    PERFORM pg_sleep(0.01);
  END LOOP; END $$`;

async function inTransaction<T>(pool: Pool, check: string, work: (run: Run) => Promise<T>): Promise<T> {
  const client = await pool.connect();
  // A pool does not listen to a connection that it has lent. If that is cut, its statement fails too.
  const ignore = (): void => {};
  client.on('error', ignore);
  const run: Run = async (script) => [await client.query(script)].flat().at(-1)!.rows;
  try {
    // At a higher level, which a migration may have made the default, statements would miss what was committed while they waited for a lock.
    await run(`BEGIN ISOLATION LEVEL READ COMMITTED; ${check}`);
    const result = await work(run);
    await run('COMMIT');
    client.off('error', ignore).release();
    return result;
  } catch (error) {
    await run('ROLLBACK').catch(ignore);
    client.release(true);
    throw error;
  }
}

export async function createOnServer(server: string): Promise<BedDatabase> {
  const name = await onServer(server, create);
  const url = urlOf(server, name);
  const remove = (cutsOthers = false): Promise<void> => onServer(server, (client) => drop(client, name, cutsOthers));
  const direct = "Behind a pooler that knows only some databases, give the server's direct URL.";
  await connected(url, direct, async (client) => {
    const { actual } = (await client.query('SELECT current_database() AS actual')).rows[0];
    const message = `The URL in postgres leads to the database "${actual}" even if it names another. Give the server's direct URL.`;
    if (actual !== name) throw new ConfigError(message, ['postgres']);
  }).catch((error) => remove().then(() => Promise.reject(error)));

  const pool = createPool({ connectionString: url, connectionTimeoutMillis: waitMs });
  const lent = new LentConnections(pool);
  // This connection stays open, which shows other runs that the database is in use. The pool replaces it if a test cuts it.
  const own = createPool({ connectionString: url, connectionTimeoutMillis: waitMs, max: 1, idleTimeoutMillis: 0 });
  own.on('error', () => {});
  // A pooler may choose another server connection for each transaction, so each checks where it is.
  const check = `DO $$ BEGIN IF current_database() <> '${name}' THEN RAISE 'The test bed has reached the database %, which it has not created.', current_database(); END IF; END $$;`;
  const run: Run = async (script) => [await own.query(check + script)].flat().at(-1)!.rows;
  await run('');
  const stopWatching = watchOtherDrivers(name);
  return {
    postgres: Object.assign(pool, { url }),
    name,
    run,
    transact: (work) => inTransaction(own, check, work),
    endSetUp: () => lent.keep(),
    endLeftovers: () => lent.replaceAfter(() => run(endTransactions)),
    async close(cutsOthers) {
      stopWatching();
      // The database is removed even if its transactions cannot be ended, as when a test has dropped it.
      await run(endTransactions).catch(() => {});
      await Promise.all([own.end(), lent.close()]);
      await remove(cutsOthers);
    },
  };
}
