/**
 * What idle instances cost Postgres and Kafka:
 *
 *   npm run fleet -w bench [-- --clients 1,10,100 --seconds 30]
 *
 * Each client has a pool of its own and one consumer, and all consumers form one group. The figures are counts, so they hardly depend on
 * the machine. With `relay: false`, one further client does the relaying, and is counted too.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { type Client, createClient } from '@sendonce/client';
import { startKafkaBehindProxy } from '@sendonce/test-services';
import { startPostgres } from '@sendonce/test-services/databases';
import pg from 'pg';

const { values } = parseArgs({
  options: { clients: { type: 'string', default: '1,10,100' }, seconds: { type: 'string', default: '30' } },
});

function countOf(name: string, text: string, max: number): number {
  const count = Number(text);
  if (Number.isInteger(count) && count > 0 && count <= max) return count;
  throw new RangeError(`--${name} must be an integer from 1 to ${max}, not ${text}.`);
}

const sizes = values.clients.split(',').map((text) => countOf('clients', text, 200));
const seconds = countOf('seconds', values.seconds, 600);
/** A pool closes the connections of the start after ten idle seconds, and a backend reports its statistics at least as often. */
const settlingMs = 15_000;
const apiKeys = Array.from({ length: 100 }, (_, apiKey) => apiKey);

await using postgres = await startPostgres({ settings: { max_connections: '1000', autovacuum: 'off' } });
await using brokers = await startKafkaBehindProxy();
const admin = new pg.Pool({ connectionString: postgres.url });

interface Counters {
  readonly transactions: number;
  readonly transactionIds: number;
  readonly postgresConnections: number;
  readonly kafkaRequests: number;
}

async function countersOf(database: string): Promise<Counters> {
  const { rows } = await admin.query(
    `SELECT (xact_commit + xact_rollback)::float8 AS transactions, numbackends AS "postgresConnections",
      pg_snapshot_xmax(pg_current_snapshot())::text::float8 AS "transactionIds" FROM pg_stat_database WHERE datname = $1`,
    [database],
  );
  const kafkaRequests = apiKeys.reduce((sum, apiKey) => sum + brokers.proxy.faults.requestsSeen(apiKey), 0);
  return { ...rows[0], kafkaRequests };
}

async function measure(size: number, hasOwnRelays: boolean): Promise<Record<string, string | number>> {
  const name = `fleet_${size}_${hasOwnRelays}`;
  await admin.query(`CREATE DATABASE ${name}`);
  await brokers.kafka.createTopic({ topic: name, partitions: size });
  const connectionString = Object.assign(new URL(postgres.url), { pathname: `/${name}` }).href;
  const instances: { sendonce: Client; pool: pg.Pool }[] = [];
  async function startClient(hasRelay: boolean): Promise<Client> {
    const pool = new pg.Pool({ connectionString });
    const kafka = { brokers: brokers.bootstrap };
    const sendonce = await createClient({ kafka, postgres: pool, logger() {}, ...(!hasRelay && { relay: false }) });
    instances.push({ sendonce, pool });
    return sendonce;
  }

  if (!hasOwnRelays) await startClient(true);
  const consumers = [];
  for (let count = 0; count < size; count++) {
    const sendonce = await startClient(hasOwnRelays);
    consumers.push(await sendonce.consume({ groupId: name, topics: [name], handle() {} }));
  }
  await Promise.all(consumers.map((consumer) => consumer.ready()));
  await sleep(settlingMs);
  const before = await countersOf(name);
  await sleep(seconds * 1_000);
  const after = await countersOf(name);
  const perSecond = (counter: keyof Counters): number =>
    Number(((after[counter] - before[counter]) / seconds).toFixed(1));
  const row = {
    clients: size,
    relays: hasOwnRelays ? 'in each' : 'one',
    'transactions/s': perSecond('transactions'),
    'transaction IDs/s': perSecond('transactionIds'),
    'Postgres connections': after.postgresConnections,
    'Kafka connections': brokers.proxy.connections,
    'Kafka requests/s': perSecond('kafkaRequests'),
  };
  await Promise.all(instances.map(({ sendonce, pool }) => sendonce.close().then(() => pool.end())));
  return row;
}

const rows = [];
for (const size of sizes) rows.push(await measure(size, true));
rows.push(await measure(Math.max(...sizes), false));
await admin.end();
console.table(rows);
