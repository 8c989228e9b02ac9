import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import {
  type KafkaCluster,
  mavenJars,
  providePythonClient,
  quickJvmArgs,
  readAllRecords,
  startKafka,
} from '@sendonce/test-services';
import { startPostgres } from '@sendonce/test-services/databases';
import { recipes } from '@sendonce/test-services/manual';
import { Pool } from 'pg';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { createClient } from '../../src/index.ts';
import { reading, recipeFile, scratchFolder, until } from './recipes.testkit.ts';

vi.setConfig({ testTimeout: 600_000, hookTimeout: 600_000 });

const artifacts = [
  'io.debezium:debezium-embedded:3.4.3.Final',
  'io.debezium:debezium-connector-postgres:3.4.3.Final',
  'org.apache.kafka:kafka-clients:4.1.1',
  'org.apache.kafka:kafka-streams:4.1.1',
  'org.springframework.kafka:spring-kafka:4.0.3',
];
let kafka: KafkaCluster;
let jars: string;
beforeAll(async () => {
  kafka = await startKafka();
  jars = await mavenJars(join('neighbours', '1'), artifacts);
});
afterAll(() => kafka?.stop());

const setup = 'const payment = z.object({ id: z.number() });';
const recordsOf = (topic: string) => readAllRecords(kafka.bootstrap, topic);

function launch(program: string, args: readonly string[]) {
  const child = spawn(program, args, { stdio: ['pipe', 'pipe', 'inherit'] });
  const exited = once(child, 'exit');
  const kill = async () => {
    child.kill('SIGKILL');
    await exited;
  };
  const launched = { output: '', exited, kill };
  child.stdout.on('data', (text) => (launched.output += text));
  onTestFinished(kill);
  return launched;
}

function java(name: string, settings: object = {}) {
  const pairs = Object.entries({ 'bootstrap.servers': kafka.bootstrap, ...settings }).map((pair) => pair.join('='));
  return launch('java', [
    ...quickJvmArgs,
    '-cp',
    join(jars, '*'),
    join(import.meta.dirname, 'com/shop/Neighbours.java'),
    name,
    ...pairs,
  ]);
}

async function database() {
  const postgres = await startPostgres({ settings: { wal_level: 'logical' } });
  const pool = new Pool({ connectionString: postgres.url }).on('error', () => {});
  onTestFinished(() => pool.end().then(() => postgres.close()));
  return { pool, url: new URL(postgres.url) };
}

function connectorSettings(name: string, url: URL) {
  return {
    name,
    'connector.class': 'io.debezium.connector.postgresql.PostgresConnector',
    'plugin.name': 'pgoutput',
    'publication.autocreate.mode': 'filtered',
    'database.hostname': url.hostname,
    'database.port': url.port,
    'database.user': url.username,
    'database.dbname': url.pathname.slice(1),
    'topic.prefix': name,
    'offset.storage.file.filename': join(scratchFolder(), 'offsets'),
    'offset.flush.interval.ms': 0,
  };
}

it("Spring, with a long and the payload's own type", async () => {
  const { payments } = await import(
    recipeFile(recipes.spring(), 'const payment = z.object({ id: z.coerce.bigint(), type: z.string() });')
  );
  const { sendonce, seen, failures } = await reading({ brokers: kafka.bootstrap }, payments);
  await sendonce.publish(payments.event('com.shop.Payment', { id: '9007199254740995', type: 'cash' }));
  const spring = java('spring');
  await until(() => expect(spring.output).toContain('Payment[id=9007199254740995, type=cash]'));
  await sendonce.idle();
  expect(failures).toEqual([]);
  expect(seen).toEqual([
    { id: 9007199254740995n, type: 'cash' },
    { id: 9007199254740993n, type: 'card' },
  ]);
});

it('Kafka Streams: each output of an event that was sent twice has one effect', async () => {
  const { notices } = await import(recipeFile(recipes.kafkaStreams(), setup));
  const { sendonce, seen, failures } = await reading({ brokers: kafka.bootstrap }, notices);
  await sendonce.ensureTopics({ posts: {} });
  const posts = Array.from({ length: 20 }, (_, id) => ({
    topic: 'posts',
    value: { id },
    idempotencyKey: `post-${id}`,
  }));
  await sendonce.publish([...posts, ...posts]);
  java('streams', { 'application.id': 'fan-out', 'state.dir': scratchFolder() });
  await until(async () => expect(await recordsOf('notices')).toHaveLength(120));
  await sendonce.idle();
  expect([seen, failures]).toEqual([posts.flatMap(({ value }) => [value, value, value]), []]);
});

it('Debezium: a copy equals its table, and outbox events have one effect, after both sides are killed', async () => {
  const { pool, url } = await database();
  await pool.query(`CREATE TABLE accounts (id int PRIMARY KEY, balance int); CREATE TABLE copies (LIKE accounts); CREATE TABLE effects (op text);
    CREATE TABLE outbox (id uuid PRIMARY KEY, aggregatetype text, aggregateid text, type text, payload jsonb);
    INSERT INTO accounts SELECT generate_series(1, 20), 0`);
  const rows = async (sql: string) => (await pool.query(sql)).rows;
  const pay = (id: number) =>
    pool.query("INSERT INTO outbox VALUES (gen_random_uuid(), 'payment', 'a', 'paid', $1)", [{ id }]);
  const copied = () =>
    until(async () => expect(await rows('TABLE copies ORDER BY id')).toEqual(await rows('TABLE accounts ORDER BY id')));
  const { payments } = await import(recipeFile(recipes.debeziumOutbox(), setup));
  const { sendonce, seen, failures } = await reading({ brokers: kafka.bootstrap }, payments);
  await sendonce.ensureTopics({ 'shop.public.accounts': {} });
  const recipe = recipeFile(
    recipes.debeziumChanges(),
    'const account = z.object({ id: z.number(), balance: z.number() });',
  );
  const copier = (fatalId: string) =>
    launch(process.execPath, [
      '--conditions=@sendonce/source',
      join(import.meta.dirname, 'table-copier.ts'),
      recipe,
      String(kafka.bootstrap),
      url.href,
      fatalId,
    ]);
  const settings = {
    ...connectorSettings('shop', url),
    'table.include.list': 'public.accounts,public.outbox',
    predicates: 'outbox',
    'predicates.outbox.type': 'org.apache.kafka.connect.transforms.predicates.TopicNameMatches',
    'predicates.outbox.pattern': 'shop.public.outbox',
    transforms: 'router',
    'transforms.router.type': 'io.debezium.transforms.outbox.EventRouter',
    'transforms.router.predicate': 'outbox',
    'transforms.router.table.expand.json.payload': true,
    'transforms.router.table.fields.additional.placement': 'type:header:eventType',
  };

  const [debezium, firstCopier] = [java('debezium', settings), copier('5')];
  await copied();
  await pay(1);
  await until(() => expect(seen).toHaveLength(1));
  await pool.query(`UPDATE accounts SET balance = 1; DELETE FROM accounts WHERE id <= 10;
    INSERT INTO accounts SELECT generate_series(1, 8), 2; UPDATE accounts SET id = 21 WHERE id = 20`);
  await pay(2);
  await until(() => expect(seen).toHaveLength(2));
  expect(await firstCopier.exited).toEqual([null, 'SIGKILL']);
  await debezium.kill();

  await pay(3);
  await pool.query('UPDATE accounts SET balance = 3 WHERE id = 21');
  java('debezium', settings);
  copier('none');
  await copied();
  await until(() => expect(seen).toEqual([1, 2, 3].map((id) => ({ type: 'paid', id }))));
  const effects = await rows('SELECT op || count(*) AS each FROM effects GROUP BY op ORDER BY op');
  expect([effects.map(({ each }) => each), failures]).toEqual([['c9', 'd11', 'r20', 'u21'], []]);
  expect((await recordsOf('shop.public.accounts')).filter(({ value }) => value === null)).toHaveLength(22);
  expect((await recordsOf(payments.name)).length).toBeGreaterThan(3);
});

it("Debezium: an unchanged long text needs REPLICA IDENTITY FULL, and an incremental snapshot's rows repeat", async () => {
  const { pool, url } = await database();
  await pool.query(`CREATE TABLE accounts (id int PRIMARY KEY, balance int, notes text);
    CREATE TABLE signals (id text PRIMARY KEY, type text, data text);
    INSERT INTO accounts SELECT 1, 0, string_agg(md5(n::text), '') FROM generate_series(1, 500) n`);
  const [{ notes }] = (await pool.query('TABLE accounts')).rows;
  // The recipe's topic name is taken by the test above.
  const recipe = recipeFile(
    recipes.debeziumChanges(),
    'const account = z.object({ id: z.number(), notes: z.string() });',
  );
  writeFileSync(recipe, readFileSync(recipe, 'utf8').replace('shop.', 'crm.'));
  const { accounts } = await import(recipe);
  const { sendonce, seen, failures } = await reading({ brokers: kafka.bootstrap }, accounts);
  await sendonce.ensureTopics({ 'crm.public.signals': {} });
  const handled = (count: number) => until(() => expect(seen.length + failures.length).toBe(count));
  java('debezium', { ...connectorSettings('crm', url), 'signal.data.collection': 'public.signals' });
  await handled(1);
  await pool.query('UPDATE accounts SET balance = 1');
  await handled(2);
  await pool.query('ALTER TABLE accounts REPLICA IDENTITY FULL; UPDATE accounts SET balance = 2');
  await pool.query(`INSERT INTO signals VALUES ('1', 'execute-snapshot', '{"data-collections":["public.accounts"]}')`);
  await handled(4);
  for (const { key, value } of await recordsOf(accounts.name))
    await sendonce.producer.send({ topic: accounts.name, key, value });
  await sendonce.idle();
  const change = (type: string, text: string = notes) => ({ type, after: { id: 1, notes: text } });
  expect(failures).toEqual([]);
  expect(seen).toEqual([
    change('r'),
    change('u', '__debezium_unavailable_value'),
    change('u'),
    change('r'),
    change('r'),
  ]);
});

it('the relay puts each key in the same partition as librdkafka', async () => {
  const { partitioner } = await import(recipeFile(recipes.librdkafkaPartitioner()));
  const { pool } = await database();
  await using sendonce = await createClient({
    kafka: { brokers: kafka.bootstrap },
    postgres: pool,
    producer: { partitioner },
    logger() {},
  });
  await sendonce.ensureTopics({ shared: { partitions: 7 } });
  const keys = Array.from({ length: 50 }, (_, index) => `clé-${index}`);
  await sendonce.publish(keys.map((key) => ({ topic: 'shared', key, value: 'ours' })));
  const script = `import sys, confluent_kafka
producer = confluent_kafka.Producer({'bootstrap.servers': sys.argv[1]})
for key in sys.argv[2:]: producer.produce('shared', 'theirs', key)
producer.flush()`;
  const env = { ...process.env, PYTHONPATH: await providePythonClient() };
  await promisify(execFile)('python3', ['-c', script, String(kafka.bootstrap), ...keys], { env });
  await sendonce.idle();
  const places = (await recordsOf('shared')).map(({ key, partition }) => `${key} ${partition}`);
  expect([places.length, new Set(places).size]).toEqual([100, 50]);
});
