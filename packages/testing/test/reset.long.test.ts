/** A reset rewrites only what has changed, however it was changed, and removes every kind of object. */
import { PGlite } from '@electric-sql/pglite';
import { citext } from '@electric-sql/pglite/contrib/citext';
import { pg_trgm } from '@electric-sql/pglite/contrib/pg_trgm';
import { until } from '@sendonce/test-services/until';
import { Client } from 'pg';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { createTestBed } from '../src/index.ts';

const server = createTestBed();
const admin = await server.database();
afterAll(server.close);
await admin.query("CREATE ROLE owner LOGIN CREATEDB PASSWORD 'owner'");
const ownerUrl = Object.assign(new URL(admin.url), { username: 'owner', password: 'owner' }).href;

class WithExtensions extends PGlite {
  constructor() {
    super({ extensions: { citext, pg_trgm } });
  }
}

interface Place {
  reset(): Promise<void>;
  close(): Promise<void>;
  /** Returns the rows of each statement. */
  exec(script: string): Promise<unknown[][]>;
}

async function onServer(postgres: string) {
  const bed = createTestBed({ postgres });
  const pool = await bed.database();
  const exec = async (script: string) => [await pool.query(script)].flat().map(({ rows }) => rows);
  return { reset: bed.reset, close: bed.close, exec, url: pool.url };
}

async function inPGlite(): Promise<Place> {
  const bed = createTestBed({ postgres: WithExtensions });
  const db = await bed.database();
  return {
    reset: bed.reset,
    close: bed.close,
    exec: async (script) => (await db.exec(script)).map(({ rows }) => rows),
  };
}

const places = { 'a superuser': () => onServer(admin.url), 'an owner': () => onServer(ownerUrl), PGlite: inPGlite };

/** Gives the tests of a `describe` one database, since PGlite is slow to start. */
function shared(open: () => Promise<Place>, migration: string): () => Place {
  let place: Place;
  beforeAll(async () => {
    place = await open();
    await place.exec(migration);
    await place.reset();
    return place.close;
  });
  return () => place;
}

async function migrated(migration: string, postgres = ownerUrl) {
  const place = await onServer(postgres);
  onTestFinished(place.close);
  await place.exec(migration);
  await place.reset();
  return place;
}

const shop = `
  CREATE TABLE cities (id serial PRIMARY KEY, name text); CREATE TABLE codes (id int PRIMARY KEY, city int REFERENCES cities ON DELETE CASCADE ON UPDATE CASCADE);
  CREATE TABLE shops (code int REFERENCES codes ON DELETE SET NULL); CREATE TABLE orders (id serial, code int REFERENCES codes ON DELETE RESTRICT);
  CREATE TABLE events (id int PRIMARY KEY, city int REFERENCES cities ON DELETE CASCADE ON UPDATE CASCADE) PARTITION BY RANGE (id);
  CREATE TABLE early PARTITION OF events FOR VALUES FROM (0) TO (100); CREATE TABLE late (city int, id int NOT NULL);
  ALTER TABLE events ATTACH PARTITION late FOR VALUES FROM (100) TO (200); CREATE TABLE tickets (event int REFERENCES events ON DELETE CASCADE);
  CREATE TABLE notes (a text, b text); CREATE TABLE old_notes () INHERITS (notes); CREATE TABLE drafts (a text, b text); CREATE TABLE bare ();
  CREATE TABLE totals (n int); CREATE TABLE tree (id int PRIMARY KEY, parent int REFERENCES tree ON DELETE CASCADE);
  INSERT INTO cities (name) SELECT 'city ' || n FROM generate_series(1, 30) n; INSERT INTO codes SELECT id, id FROM cities; INSERT INTO shops VALUES (1), (2);
  INSERT INTO events SELECT n, 1 + n % 30 FROM generate_series(70, 130) n; INSERT INTO tickets VALUES (70), (130); INSERT INTO bare DEFAULT VALUES;
  INSERT INTO notes VALUES ('a', 'b'), ('a', 'b'); INSERT INTO drafts VALUES ('c', 'd'), ('e', 'f'); INSERT INTO tree VALUES (1, NULL), (2, 1);
  DO $$ BEGIN INSERT INTO old_notes VALUES ('from a subtransaction'); EXCEPTION WHEN OTHERS THEN NULL; END $$; INSERT INTO totals VALUES (0);
  CREATE FUNCTION add() RETURNS trigger AS $$ BEGIN UPDATE totals SET n = n + 1; RETURN NULL; END $$ LANGUAGE plpgsql;
  CREATE TRIGGER add AFTER INSERT OR DELETE ON orders FOR EACH ROW EXECUTE FUNCTION add()`;
const tables = 'cities codes shops orders early late tickets notes old_notes drafts bare totals tree'.split(' ');
const contents = `${tables.map((name) => `SELECT t::text FROM ONLY ${name} t ORDER BY 1;`).join('')}
  SELECT last_value, is_called FROM cities_id_seq UNION ALL SELECT last_value, is_called FROM orders_id_seq;
  SELECT indexname FROM pg_indexes WHERE schemaname = 'public' ORDER BY 1`;
const versions = tables.map((name) => `SELECT xmin::text FROM ONLY ${name};`).join('');
const fromCities = 'cities codes shops early late tickets';
const fromEvents = 'early tickets';

/** Each case has a test's transactions, and the tables whose seed rows the reset may write. */
const changes: [string, string[], string][] = [
  ['nothing', [], ''],
  [
    'inserts among seed rows',
    [
      "INSERT INTO cities (name) VALUES ('new'); INSERT INTO codes VALUES (31, 31); INSERT INTO notes VALUES ('a', 'b')",
    ],
    '',
  ],
  [
    'many inserts that refer to each other',
    ['INSERT INTO cities SELECT generate_series(31, 99); INSERT INTO codes SELECT n, n FROM generate_series(31, 99) n'],
    '',
  ],
  [
    'a rollback',
    [
      "BEGIN; UPDATE cities SET name = ''; DELETE FROM notes; TRUNCATE drafts; INSERT INTO orders (code) VALUES (1); ROLLBACK",
    ],
    '',
  ],
  ['row locks', ['SELECT FROM cities FOR UPDATE'], ''],
  ['a change of sequences', ["SELECT setval('cities_id_seq', 500); ALTER SEQUENCE orders_id_seq RESTART WITH 7"], ''],
  ['VACUUM and CLUSTER', ['VACUUM FREEZE cities', 'VACUUM FULL notes', 'CLUSTER codes USING codes_pkey'], ''],
  ['an update', ["UPDATE drafts SET a = 'x' WHERE a = 'c'"], 'drafts'],
  [
    'a frozen update',
    ["UPDATE drafts SET a = 'x' WHERE a = 'c'", 'VACUUM FREEZE drafts', 'VACUUM FULL drafts'],
    'drafts',
  ],
  ['an update in a savepoint', ["BEGIN; SAVEPOINT s; UPDATE drafts SET a = 'x'; RELEASE s; COMMIT"], 'drafts'],
  ['a delete and an insert', ["DELETE FROM drafts WHERE a = 'c'; INSERT INTO drafts VALUES ('x')"], 'drafts'],
  ['a delete from a table without columns', ['DELETE FROM bare'], 'bare'],
  ['an upsert', ["INSERT INTO cities VALUES (1, 'x') ON CONFLICT (id) DO UPDATE SET name = 'x'"], fromCities],
  ['a cascading delete', ['DELETE FROM cities WHERE id = 1'], fromCities],
  ['a cascading update', ['UPDATE cities SET id = 99 WHERE id = 1'], fromCities],
  ['a seed row that refers to a new one', ['INSERT INTO codes VALUES (99); UPDATE shops SET code = 99'], 'shops'],
  [
    'a change in a table that refers to itself',
    ['INSERT INTO tree VALUES (3, 2); UPDATE tree SET parent = 3 WHERE id = 1'],
    'tree',
  ],
  ["a trigger's write", ['INSERT INTO orders (code) VALUES (1)'], 'totals'],
  ['TRUNCATE', ['TRUNCATE cities RESTART IDENTITY CASCADE'], fromCities],
  ['an update through inheritance', ["UPDATE notes SET b = 'x' WHERE b IS NULL"], 'old_notes'],
  ['a delete from one partition', ['DELETE FROM events WHERE id = 71'], fromEvents],
  ['a move between partitions', ['UPDATE events SET id = 199 WHERE id = 71'], fromEvents],
  [
    'a new partition',
    [
      'CREATE TABLE rest PARTITION OF events DEFAULT; INSERT INTO events VALUES (500); INSERT INTO tickets VALUES (500)',
    ],
    tables.join(' '),
  ],
  ['a rewrite by ALTER TABLE', ['ALTER TABLE drafts ALTER a TYPE text USING upper(a)'], 'drafts'],
  [
    'a column that is dropped and added',
    ["ALTER TABLE drafts DROP b; ALTER TABLE drafts ADD b text DEFAULT 'x'"],
    'drafts',
  ],
  [
    'a table that is dropped and created',
    ["DROP TABLE drafts; CREATE TABLE drafts AS SELECT 'x' a, 'y' b FROM generate_series(1, 2)"],
    'drafts',
  ],
];

describe.each(Object.entries(places))('as %s, a reset restores the rows after', (_, open) => {
  const place = shared(open, shop);

  test.each(changes)('%s', async (_, scripts, rewritten) => {
    const { exec, reset } = place();
    const seeded = await exec(contents);
    // The second round starts from the rows that a reset has written.
    for (const _ of [1, 2]) {
      const before = await exec(versions);
      for (const script of scripts) await exec(script);
      await reset();
      expect(await exec(contents)).toEqual(seeded);
      const after = await exec(versions);
      const written = tables.filter((_, i) => JSON.stringify(after[i]) !== JSON.stringify(before[i]));
      expect(written).toEqual(tables.filter((name) => name !== 'orders' && rewritten.split(' ').includes(name)));
    }
  });
});

async function connect(url: string): Promise<Client> {
  const client = new Client(url).on('error', () => {});
  await client.connect();
  onTestFinished(() => client.end());
  return client;
}

test('a transaction that is open at the recording leaves no seed rows, although a younger one does', async () => {
  const { exec, reset, close, url } = await onServer(ownerUrl);
  onTestFinished(close);
  await exec('CREATE TABLE t (n int); INSERT INTO t VALUES (1)');
  const early = await connect(url);
  await early.query('BEGIN; UPDATE t SET n = 9');
  await exec('INSERT INTO t VALUES (2)');
  await reset();
  await early.query('COMMIT');
  await reset();
  expect(await exec('TABLE t ORDER BY n')).toEqual([[{ n: 1 }, { n: 2 }]]);
});

test("an old transaction in another of the server's databases makes no table count as changed, or as unchanged", async () => {
  await (await connect(admin.url)).query('BEGIN; SELECT txid_current()');
  const { exec, reset } = await migrated('CREATE TABLE t (n int); INSERT INTO t VALUES (1)');
  for (const _ of [1, 2]) {
    const before = await exec('SELECT xmin, n FROM t');
    await exec('INSERT INTO t VALUES (2)').then(reset);
    expect(await exec('SELECT xmin, n FROM t')).toEqual(before);
    await exec('UPDATE t SET n = 3').then(reset);
    expect(await exec('TABLE t')).toEqual([[{ n: 1 }]]);
  }
});

test('a write that commits while a reset waits for its lock is undone, also under a serializable default', async () => {
  const { exec, reset, url } = await migrated(
    `CREATE TABLE t AS SELECT 1 n; CREATE FUNCTION pause() RETURNS event_trigger
    AS $$ BEGIN PERFORM pg_advisory_xact_lock(1); END $$ LANGUAGE plpgsql; CREATE EVENT TRIGGER pause ON sql_drop EXECUTE FUNCTION pause();
    DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET default_transaction_isolation = serializable', current_database()); END $$`,
    admin.url,
  );
  const worker = await connect(url);
  // The bed's own connection gets the new default only when it is replaced.
  const others = 'FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()';
  await worker.query(`SELECT pg_terminate_backend(pid) ${others}`);
  await until(async () => (await worker.query(`SELECT ${others}`)).rowCount === 0);
  const waitsFor = (type: string) =>
    until(
      async () => (await admin.query(`SELECT FROM pg_locks WHERE NOT granted AND locktype = '${type}'`)).rowCount === 1,
    );
  // Dropping this table pauses the reset after it has ended the open transactions.
  await exec('CREATE TABLE newer ()');
  await worker.query('SELECT pg_advisory_lock(1)');
  const resetting = reset();
  await waitsFor('advisory');
  await worker.query('BEGIN; UPDATE t SET n = 2; SELECT pg_advisory_unlock(1)');
  await waitsFor('relation');
  await worker.query('COMMIT');
  await resetting;
  expect(await exec('TABLE t')).toEqual([[{ n: 1 }]]);
});

test('a statement that a lost connection begins during a reset does not block it', async () => {
  const bed = createTestBed({ postgres: ownerUrl });
  onTestFinished(bed.close);
  const pool = await bed.database();
  await pool.query('CREATE TABLE t (n int)').then(bed.reset);
  const [open, late] = [await pool.connect(), await pool.connect()];
  // The reset waits a moment for this transaction, and meanwhile the other statement begins.
  await open.query('BEGIN');
  const resetting = bed.reset();
  const hasBegun = `SELECT FROM pg_stat_activity WHERE datname = '${new URL(pool.url).pathname.slice(1)}' AND query ~ 'pg_terminate_backend' AND xact_start IS NOT NULL`;
  let isOver = false;
  void resetting.catch(() => {}).then(() => (isOver = true));
  await until(async () => isOver || (await admin.query(hasBegun)).rowCount === 1);
  await expect(late.query('INSERT INTO t SELECT 1 FROM pg_sleep(600)')).rejects.toThrow();
  await resetting;
  expect((await pool.query('TABLE t')).rows).toEqual([]);
});

test('a reset that has failed leaves the next one able to restore', async () => {
  const { exec, reset } = await migrated('CREATE TABLE t AS SELECT 1 n');
  await exec('UPDATE t SET n = 2; ALTER TABLE t ADD CONSTRAINT two CHECK (n = 2)');
  await expect(reset()).rejects.toMatchObject({ code: 'TEST_BED' });
  await exec('ALTER TABLE t DROP CONSTRAINT two').then(reset);
  expect(await exec('TABLE t')).toEqual([[{ n: 1 }]]);
});

const linked = `CREATE SCHEMA s; CREATE TABLE s.parent (id int PRIMARY KEY); CREATE TABLE s.child (id int REFERENCES s.parent);
  INSERT INTO s.parent SELECT generate_series(1, 300); INSERT INTO s.child TABLE s.parent;`;

test.each([
  ['may read only single columns', 'REVOKE SELECT ON s.child FROM owner; GRANT SELECT (id) ON s.child TO owner'],
  ['may create no index', 'REVOKE CREATE ON SCHEMA s FROM owner'],
])('a reset restores the rows of a role that %s', async (_, revoke) => {
  const { exec, reset } = await migrated(linked + revoke);
  for (const _ of [1, 2]) {
    await exec('DELETE FROM s.child WHERE id = 1; DELETE FROM s.parent WHERE id = 1').then(reset);
    expect(await exec('SELECT count(id)::int FROM s.child')).toEqual([[{ count: 300 }]]);
  }
});

test.each([
  ['seed rows', 'DELETE FROM s.child WHERE id = 1; DELETE FROM s.parent WHERE id = 1'],
  ['new rows', 'INSERT INTO s.parent SELECT generate_series(301, 600)'],
])('deleting %s does not scan the table that refers to them once for each', async (_, change) => {
  const { exec, reset } =
    await migrated(`${linked} INSERT INTO s.child SELECT 2 + n % 299 FROM generate_series(1, 5000) n;
    CREATE MATERIALIZED VIEW scans AS SELECT pg_stat_get_xact_numscans('s.child'::regclass)::int n`);
  // The reset refreshes the view in its own transaction, whose scans the view therefore counts.
  await exec(change).then(reset);
  const [[scans]] = (await exec('TABLE scans')) as [[{ n: number }]];
  expect(scans.n).toBeGreaterThan(0);
  expect(scans.n).toBeLessThan(50);
});

const objects = {
  extensions:
    'CREATE EXTENSION pg_trgm; CREATE EXTENSION citext SCHEMA pg_catalog; CREATE TABLE u (c citext, t text); CREATE INDEX ON u USING gin (t gin_trgm_ops)',
  'an extension in a new schema': 'CREATE SCHEMA x; CREATE EXTENSION pg_trgm SCHEMA x',
  'a collation': 'CREATE COLLATION "My Order" FROM "C"; CREATE TABLE u (t text COLLATE "My Order")',
  'a conversion': "CREATE CONVERSION c FOR 'LATIN1' TO 'UTF8' FROM iso8859_1_to_utf8",
  publications: 'CREATE PUBLICATION everything FOR ALL TABLES; CREATE PUBLICATION "It\'s $$" FOR TABLE t',
  operators: `CREATE OPERATOR === (FUNCTION = int4eq, LEFTARG = int, RIGHTARG = int); CREATE OPERATOR !!! (FUNCTION = int4um, RIGHTARG = int);
    CREATE OPERATOR CLASS c FOR TYPE int USING hash AS OPERATOR 1 ===, FUNCTION 1 hashint4(int); CREATE OPERATOR FAMILY f USING btree`,
  'text search objects': `CREATE TEXT SEARCH TEMPLATE t (LEXIZE = dsimple_lexize); CREATE TEXT SEARCH DICTIONARY d (TEMPLATE = t);
    CREATE TEXT SEARCH PARSER p (START = prsd_start, GETTOKEN = prsd_nexttoken, END = prsd_end, LEXTYPES = prsd_lextype);
    CREATE TEXT SEARCH CONFIGURATION c (PARSER = p); ALTER TEXT SEARCH CONFIGURATION c ADD MAPPING FOR word WITH d`,
  'foreign data': `CREATE FOREIGN DATA WRAPPER w; CREATE SERVER s FOREIGN DATA WRAPPER w; CREATE FOREIGN TABLE f () SERVER s;
    CREATE USER MAPPING FOR current_user SERVER s; CREATE USER MAPPING FOR public SERVER s`,
  'a user mapping of an older server': 'CREATE USER MAPPING FOR public SERVER older',
  casts:
    "CREATE CAST (point AS int) WITH INOUT; CREATE TYPE mood AS ENUM ('ok'); CREATE CAST (text AS mood) WITH INOUT",
  'a range type': 'CREATE TYPE span AS RANGE (subtype = float8)',
  statistics: 'CREATE STATISTICS s ON n, m FROM t',
  'a language and a transform': `CREATE LANGUAGE l HANDLER plpgsql_call_handler;
    CREATE TRANSFORM FOR int LANGUAGE sql (FROM SQL WITH FUNCTION prsd_lextype(internal))`,
  'an access method': 'CREATE ACCESS METHOD a TYPE TABLE HANDLER heap_tableam_handler; CREATE TABLE u () USING a',
  'an event trigger that refuses every drop':
    'CREATE TABLE u (); CREATE EVENT TRIGGER e ON ddl_command_start EXECUTE FUNCTION refuse()',
  'a large object': 'SELECT lo_create(42)',
  'a temporary table': 'CREATE TEMP TABLE u (n serial)',
};

describe.each(['a superuser', 'PGlite'] as const)('as %s, a reset keeps older objects, and removes', (name) => {
  const place = shared(
    places[name],
    `CREATE TABLE t AS SELECT 1 n, 2 m; CREATE COLLATION older FROM "C"; CREATE FOREIGN DATA WRAPPER older; SELECT lo_create(7);
    CREATE SERVER older FOREIGN DATA WRAPPER older; CREATE FUNCTION refuse() RETURNS event_trigger AS $$ BEGIN RAISE 'no'; END $$ LANGUAGE plpgsql`,
  );
  const everything = `SELECT DISTINCT pg_describe_object(classid, objid, 0) FROM pg_depend WHERE objid >= 16384 ORDER BY 1;
    SELECT fdwname FROM pg_foreign_data_wrapper; SELECT pubname FROM pg_publication; SELECT oid FROM pg_largeobject_metadata; TABLE t`;

  test.each(Object.entries(objects))('%s', async (_, migration) => {
    const { exec, reset } = place();
    const before = await exec(everything);
    for (const _ of [1, 2]) {
      await exec('CREATE TABLE applied (n int)');
      await exec(`UPDATE t SET n = 5; ${migration}`);
      await exec('INSERT INTO applied VALUES (1)').then(reset);
      expect(await exec(everything)).toEqual(before);
    }
  });
});

test.each(Object.entries(places))("as %s, a nested beforeAll's extension stays, as in 0.11.0", async (_, open) => {
  const { exec, reset, close } = await open();
  onTestFinished(close);
  await reset();
  const ownTable = 'CREATE TABLE mine AS SELECT 1 n';
  await exec(ownTable);
  await exec('CREATE EXTENSION pg_trgm');
  // The reset may come only after the first test, whose client has created its tables.
  await exec('CREATE SCHEMA sendonce; CREATE TABLE sendonce.sendonce_outbox AS SELECT 1 n');
  for (const _ of [1, 2]) {
    await reset();
    expect(await exec(`${ownTable}; SELECT similarity('a', 'a') AS same`)).toEqual([[], [{ same: 1 }]]);
  }
});

test.each(Object.entries(places))(
  "as %s, a nested beforeAll's extension outlasts the tables that use it",
  async (_, open) => {
    const { exec, reset, close } = await open();
    onTestFinished(close);
    await reset();
    await exec('CREATE EXTENSION citext');
    // This suite resets after each test, so the first reset finds a newer table.
    for (const _ of [1, 2]) {
      await exec('CREATE TABLE mine (name citext)');
      expect(await exec("INSERT INTO mine VALUES ('A') RETURNING name = 'a' AS same")).toEqual([[{ same: true }]]);
      await reset();
    }
  },
);

test("a nested beforeAll's extension stays, although a client then writes to tables with names of its own", async () => {
  const bed = createTestBed({ postgres: admin.url, topics: { orders: {} } });
  onTestFinished(bed.close);
  const postgres = await bed.database();
  const client = await bed.client({ postgres, outbox: { table: 'events' }, store: { table: 'handled' } });
  await client.consume({ groupId: 'billing', topics: ['orders'], handle() {} });
  await postgres.query('CREATE EXTENSION pg_trgm');
  await client.publish({ topic: 'orders', value: 'x' });
  await bed.idle();
  await bed.reset();
  expect((await postgres.query("SELECT similarity('a', 'a') AS same")).rows).toEqual([{ same: 1 }]);
});

test('a reset of many linked rows builds no index that an event trigger would record', async () => {
  const { exec, reset } = await migrated(
    `CREATE TABLE changes (tag text); CREATE TABLE parent (id int PRIMARY KEY); CREATE TABLE child (id int REFERENCES parent);
    CREATE FUNCTION note() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO changes VALUES (tg_tag); END';
    CREATE EVENT TRIGGER audit ON ddl_command_end EXECUTE FUNCTION note()`,
    admin.url,
  );
  await exec('INSERT INTO parent SELECT generate_series(1, 50); INSERT INTO child TABLE parent').then(reset);
  expect(await exec('TABLE changes; TABLE parent')).toEqual([[], []]);
});

test("on PGlite, a nested beforeAll's temporary table stays, as in 0.11.0", async () => {
  const { exec, reset, close } = await inPGlite();
  onTestFinished(close);
  await reset();
  await exec('CREATE TEMP TABLE shared AS SELECT 1 n').then(reset);
  expect(await exec('TABLE shared')).toEqual([[{ n: 1 }]]);
});

test("an owner's new extension is removed, but one that an administrator has added stays", async () => {
  const { exec, reset, url } = await migrated('CREATE EXTENSION hstore');
  const administrator = await connect(Object.assign(new URL(admin.url), { pathname: new URL(url).pathname }).href);
  await administrator.query('CREATE EXTENSION pg_buffercache');
  await exec('CREATE EXTENSION pg_trgm; CREATE TABLE applied ()').then(reset);
  expect(await exec("SELECT string_agg(extname, ' ' ORDER BY extname) AS names FROM pg_extension")).toEqual([
    [{ names: 'hstore pg_buffercache plpgsql' }],
  ]);
});

test("a new extension stays while an older table's column needs it", async () => {
  const { exec, reset } = await migrated("CREATE TABLE t AS SELECT 'Ann' AS name");
  await exec('CREATE EXTENSION citext; ALTER TABLE t ALTER name TYPE citext; CREATE TABLE applied ()').then(reset);
  expect(await exec("SELECT name FROM t WHERE name = 'ann'")).toEqual([[{ name: 'Ann' }]]);
});

describe('a reset restores published tables without a replica identity', () => {
  const published = `CREATE TABLE parent (id int PRIMARY KEY); CREATE TABLE t (n int REFERENCES parent ON DELETE SET NULL); CREATE TABLE u (id int PRIMARY KEY);
    ALTER TABLE u REPLICA IDENTITY NOTHING; INSERT INTO parent VALUES (1); INSERT INTO t VALUES (1);`;
  const state = `TABLE parent; TABLE t; TABLE u; TABLE pg_publication; SELECT relreplident FROM pg_class WHERE relname IN ('t', 'u') ORDER BY relname`;

  async function check({ exec, reset }: Place): Promise<void> {
    const before = await exec(state);
    for (const change of [
      'INSERT INTO parent VALUES (2); INSERT INTO t VALUES (2); INSERT INTO u VALUES (2)',
      'TRUNCATE t',
    ]) {
      await exec(change).then(reset);
      expect(await exec(state)).toEqual(before);
    }
  }

  describe.each(['a superuser', 'PGlite'] as const)('as %s', (name) => {
    const place = shared(
      places[name],
      `${published} CREATE PUBLICATION p FOR ALL TABLES; CREATE PUBLICATION q FOR TABLE t WITH (publish = 'delete')`,
    );
    test('under a publication for all tables', () => check(place()));
  });

  test("under an administrator's publication", async () => {
    const place = await migrated(published);
    const url = Object.assign(new URL(admin.url), { pathname: new URL(place.url).pathname }).href;
    await (await connect(url)).query('CREATE PUBLICATION p FOR ALL TABLES');
    await check(place);
  });

  test('under a row filter on a column outside the identity', async ({ skip }) => {
    skip(
      (await admin.query('SHOW server_version_num')).rows[0].server_version_num < 150000,
      'Row filters need Postgres 15.',
    );
    const { exec, reset } = await migrated(
      'CREATE TABLE t (id int PRIMARY KEY, n int); CREATE PUBLICATION p FOR TABLE t WHERE (n > 0)',
    );
    await exec('INSERT INTO t VALUES (1, 1)').then(reset);
    expect(await exec('TABLE t')).toEqual([[]]);
  });
});
