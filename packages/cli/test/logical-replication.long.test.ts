import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { createOutbox } from '@sendonce/outbox';
import { pickPorts, readAllRecords, startJavaService, startKafka } from '@sendonce/test-services';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { listings } from '@sendonce/test-services/manual';
import { checkOutRelease } from '@sendonce/test-services/releases';
import { untilWith } from '@sendonce/test-services/until';
import type { Pool } from 'pg';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { createDatabase, doctor, sendonce } from './command.testkit.ts';
import { runService, tablesWithoutColumns } from './publications.testkit.ts';

vi.setConfig({ testTimeout: 600_000, hookTimeout: 600_000 });

const until = untilWith({ timeoutMs: 120_000, intervalMs: 200 });
const keeping = { outbox: { keepSentMs: 3_600_000 } };
const createOrders = 'CREATE TABLE orders (id serial PRIMARY KEY)';
const placeOrder = 'INSERT INTO orders DEFAULT VALUES';
const rowsOf = async (pool: Pool, sql: string): Promise<unknown[]> => (await pool.query(sql)).rows;
const migrate = async (url: string, args = ''): Promise<void> =>
  expect(await sendonce(`migrate --postgres ${url} ${args}`.trim())).toMatchObject({ code: 0, err: '' });

const release = checkOutRelease('aa18da1b');
afterAll(release.remove);
const program = join(release.tree, 'packages/cli/src/program/main.ts');
const migrateWithRelease = (url: string) =>
  promisify(execFile)(process.execPath, ['--conditions=@sendonce/source', program, 'migrate', '--postgres', url]);

describe.each([13, 18] as const)('a subscription to all tables on Postgres %i', (version) => {
  const [truncate, refresh] = listings.refreshSubscription().split(';') as [string, string];
  const warning = [expect.stringContaining('"everything"')];
  let postgres: PostgresService;
  let pairs = 0;
  beforeAll(async () => {
    const settings = {
      wal_level: 'logical',
      wal_retrieve_retry_interval: '200ms',
      max_logical_replication_workers: '12',
      max_worker_processes: '16',
      max_replication_slots: '40',
      max_wal_senders: '20',
    };
    postgres = await startPostgres({ version, settings });
  });
  afterAll(() => postgres?.close());

  async function subscribed() {
    const name = `pair_${pairs++}`;
    const publisher = await createDatabase(postgres, `${name}_publisher`);
    const subscriber = await createDatabase(postgres, `${name}_subscriber`);
    await publisher.pool.query(`${createOrders}; CREATE PUBLICATION everything FOR ALL TABLES`);
    // A subscription cannot create its slot on its own server.
    await publisher.pool.query(`SELECT pg_create_logical_replication_slot('${name}', 'pgoutput')`);
    await subscriber.pool.query(`${createOrders};
      CREATE SUBSCRIPTION warehouse CONNECTION '${publisher.url}' PUBLICATION everything WITH (create_slot = false, slot_name = ${name})`);
    onTestFinished(async () => void (await subscriber.pool.query('DROP SUBSCRIPTION warehouse')));

    /** Places an order, and waits until the subscriber's tables in these schemas have every row of the publisher's. */
    async function expectCopies(...schemas: string[]): Promise<void> {
      await until(async () => {
        // Postgres marks a table as ready only after a further change.
        await publisher.pool.query(placeOrder);
        expect(
          await rowsOf(subscriber.pool, "SELECT srrelid::regclass FROM pg_subscription_rel WHERE srsubstate <> 'r'"),
        ).toEqual([]);
      });
      const tables = await publisher.pool.query('SELECT * FROM pg_tables WHERE schemaname = ANY ($1)', [schemas]);
      for (const { schemaname, tablename } of tables.rows) {
        // Producer IDs must never reach another server.
        if (tablename.endsWith('_producer')) continue;
        // Each database has its own row 0 among the sent rows.
        const sql = `SELECT t::text FROM ${schemaname}.${tablename} t ${tablename.endsWith('_sent') ? 'WHERE id <> 0' : ''} ORDER BY 1`;
        await until(async () =>
          expect(await rowsOf(subscriber.pool, sql), sql).toEqual(await rowsOf(publisher.pool, sql)),
        );
      }
    }
    await expectCopies('public');
    return { publisher, subscriber, expectCopies };
  }

  test('survives the first start, and later keepSentMs, by the steps in the manual', async () => {
    const { publisher, subscriber, expectCopies } = await subscribed();
    await publisher.pool.query('CREATE PUBLICATION listed FOR TABLE orders');
    expect((await doctor(`--postgres ${publisher.url}`)).statuses['postgres.publications']).toBe('ok everything');
    await migrate(subscriber.url);
    expect(await runService(publisher.pool)).toEqual(warning);
    await expectCopies('public');
    for (const sql of [truncate, refresh]) await subscriber.pool.query(sql);
    expect(await runService(publisher.pool)).toEqual([]);
    await expectCopies('public', 'sendonce');

    await migrate(subscriber.url, '--keep-sent 1h');
    expect(await runService(publisher.pool, keeping)).toEqual(warning);
    await subscriber.pool.query(refresh);
    expect(await runService(publisher.pool, keeping)).toEqual([]);
    await expectCopies('public', 'sendonce');
  });

  test('that the first start has stopped is repaired by the same steps, and gets the waiting events', async () => {
    const { publisher, subscriber, expectCopies } = await subscribed();
    const worker = () => rowsOf(subscriber.pool, 'SELECT pid FROM pg_stat_subscription WHERE relid IS NULL');
    const before = await worker();
    expect(await runService(publisher.pool)).toEqual(warning);
    await until(async () => expect(await worker()).not.toEqual(before));
    const outbox = createOutbox({ pool: publisher.pool, table: 'sendonce.sendonce_outbox' });
    const client = await publisher.pool.connect();
    onTestFinished(() => client.release());
    await client.query('BEGIN');
    await outbox.add(client, { topic: 'orders', value: 'waiting' });
    await client.query('COMMIT');
    await migrate(subscriber.url);
    for (const sql of [truncate, refresh]) await subscriber.pool.query(sql);
    await expectCopies('public', 'sendonce');
  });

  test.each([
    ['publisher', 'subscriber'],
    ['subscriber', 'publisher'],
  ] as const)('with the tables of 0.6.0 gets the new tables if the %s is migrated before the %s', async (...order) => {
    const pair = await subscribed();
    const { publisher, subscriber, expectCopies } = pair;
    for (const { url } of [subscriber, publisher]) await migrateWithRelease(url);
    const home = 'sendonce.sendonce_dedup_v9_home';
    for (const sql of [truncate.replace(`, ${home}`, ''), refresh]) await subscriber.pool.query(sql);
    await expectCopies('public', 'sendonce');
    for (const { url, pool } of order.map((side) => pair[side])) {
      expect(await tablesWithoutColumns(pool)).toHaveLength(2);
      await migrate(url);
      expect(await tablesWithoutColumns(pool)).toEqual([]);
    }
    expect(await runService(publisher.pool, { migrate: false })).toEqual([]);
    await expectCopies('public');
    for (const sql of [`TRUNCATE ${home}`, refresh]) await subscriber.pool.query(sql);
    await expectCopies('public', 'sendonce');
  });
});

/** Starts Kafka Connect with a connector that has only the settings without a usable default. */
async function startDebezium(brokers: readonly string[], { hostname, port, username, pathname }: URL) {
  const json = 'org.apache.kafka.connect.json.JsonConverter';
  return startJavaService({
    name: 'debezium-3.4.3',
    artifacts: [
      'org.apache.kafka:connect-runtime:4.1.1',
      'io.debezium:debezium-connector-postgres:3.4.3.Final',
      'org.apache.logging.log4j:log4j-slf4j-impl:2.24.3',
    ],
    mainClass: 'org.apache.kafka.connect.cli.ConnectStandalone',
    args: ['worker.properties', 'connector.properties'],
    properties: {
      'worker.properties': {
        'bootstrap.servers': brokers.join(),
        listeners: `http://127.0.0.1:${await pickPorts(1)}`,
        'key.converter': json,
        'value.converter': json,
        'offset.storage.file.filename': 'offsets',
        'plugin.discovery': 'service_load',
      },
      'connector.properties': {
        name: 'shop',
        'connector.class': 'io.debezium.connector.postgresql.PostgresConnector',
        'plugin.name': 'pgoutput',
        'topic.prefix': 'shop',
        'database.hostname': hostname,
        'database.port': port,
        'database.user': username,
        'database.dbname': pathname.slice(1),
      },
    },
  });
}

test('a default Debezium connector crashes on the tables of 0.6.0, and copies the database once a client has started', async () => {
  const kafka = await startKafka({ config: { 'auto.create.topics.enable': true } });
  onTestFinished(() => kafka.stop());
  const postgres = await startPostgres({ settings: { wal_level: 'logical' } });
  onTestFinished(() => postgres.close());
  const { url, pool } = await createDatabase(postgres, 'shop');
  await pool.query(`${createOrders}; ${placeOrder}`);
  await migrateWithRelease(url);
  {
    await using debezium = await startDebezium(kafka.bootstrap, new URL(url));
    await until(() => expect(readFileSync(debezium.outputFile, 'utf8')).toContain('NullPointerException'));
  }
  await until(async () =>
    expect(await rowsOf(pool, "SELECT FROM pg_stat_activity WHERE application_name ~ 'Debezium'")).toEqual([]),
  );
  await pool.query("DROP PUBLICATION IF EXISTS dbz_publication; SELECT pg_drop_replication_slot('debezium')");
  expect(await runService(pool, keeping)).toEqual([]);

  await using _ = await startDebezium(kafka.bootstrap, new URL(url));
  const operations = async (): Promise<string[]> =>
    (await readAllRecords(kafka.bootstrap, 'shop.public.orders')).map(
      ({ value }) => JSON.parse(String(value)).payload.op,
    );
  await until(async () => expect(await operations()).toEqual(['r']));
  expect(await runService(pool, keeping)).toEqual([]);
  await pool.query(placeOrder);
  await until(async () => expect((await operations()).sort()).toEqual(['c', 'r']));
});
