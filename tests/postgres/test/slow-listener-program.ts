/** A service whose `connect` listener sends its query only after a transaction has made a setting. */

import { createClient, joined } from '@sendonce/client';
import { createMemoryCluster } from '@sendonce/transport-memory';
import knex from 'knex';
import pg from 'pg';

const [connectionString, library, throws] = process.argv.slice(2);
const lookup = Promise.withResolvers<void>();
const lateQuery = Promise.withResolvers<string>();
async function listener(client: pg.PoolClient): Promise<void> {
  if (throws) throw new Error('The lookup has failed.');
  await lookup.promise;
  const labelling = client.query("SET application_name = 'billing'");
  void Promise.allSettled([labelling]).then(([{ status }]) => lateQuery.resolve(status));
  await labelling;
}
const postgres = new pg.Pool({ connectionString, max: 1 }).on('connect', listener);

function join(): (sql: string, client?: pg.PoolClient) => Promise<unknown> {
  if (library === 'client') return (sql, client) => client!.query(sql);
  if (library === 'own pool') return (sql) => joined(postgres).query(sql);
  if (library === 'knex') {
    const db = joined(knex({ client: 'pg', connection: connectionString! }));
    return (sql) => db.raw(sql);
  }
  const pool = joined(new pg.Pool({ connectionString }));
  return (sql) => pool.query(sql);
}

const send = join();
if (library !== 'client') await send('SELECT 1');
const sendonce = await createClient({ kafka: createMemoryCluster(), postgres, relay: false, logger() {} });
// sendonce cannot restore a setting whose name is computed.
await sendonce.transaction(({ client }) => send("SELECT set_config('work' || '_mem', '64MB', false)", client));
lookup.resolve();
const result = { lateQuery: await lateQuery.promise };
// Node reports an unhandled rejection before it runs this callback.
setImmediate(() => process.stdout.write(JSON.stringify(result), () => process.exit(0)));
