/**
 * Each kind of writer is paused at each of its steps. Meanwhile another transaction commits, and the relay moves its cursor as far as it
 * can. The writer's events must still be sent, and before the next event of their key.
 */
import { join } from 'node:path';
import { createDeduplicator } from '@sendonce/consumer-dedup';
import { postgresStore } from '@sendonce/consumer-dedup/postgres';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import {
  expectFoundByPausing,
  pausable,
  type Race,
  type Round,
  rewriteSql,
  startRaces,
} from '@sendonce/test-services/postgres-races';
import { checkOutRelease, lastRelease, type Release } from '@sendonce/test-services/releases';
import type pg from 'pg';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { createOutbox, type Outbox } from '../src/index.ts';
import { objectsOfMigration1 } from '../src/postgres/migrations.ts';
import { tableNames } from '../src/postgres/names.ts';
import { sentStatementsOf } from '../src/postgres/sent-statements.ts';
import type { OutboxTable } from '../src/postgres/table.ts';
import { moveDue, patientTable, startSteppedRelay, testPool } from './races.testkit.ts';
import { begin, inTransaction, openPool, setUp } from './setup.testkit.ts';

let service: PostgresService;
let pool: pg.Pool;
let release: Release;
/** Parts of the last release. */
let earlier: {
  createOutbox: typeof createOutbox;
  postgresStore: typeof postgresStore;
  OutboxTable: typeof OutboxTable;
};

beforeAll(async () => {
  service = await startPostgres({
    settings: { max_prepared_transactions: '2', fsync: 'off', checkpoint_timeout: '1d' },
  });
  pool = openPool(service.url);
  await pool.query('CREATE TABLE business (); GRANT INSERT ON business TO PUBLIC');
  release = checkOutRelease(lastRelease);
  const load = (path: string) => import(join(release.tree, 'packages', path));
  earlier = {
    ...(await load('outbox/src/index.ts')),
    ...(await load('outbox/src/postgres/table.ts')),
    ...(await load('consumer-dedup/src/postgres/index.ts')),
  };
});

afterAll(async () => {
  await pool.end();
  await service.close();
  release.remove();
});

interface Event {
  readonly topic: string;
  readonly key: string;
  readonly value: string;
  readonly headers?: Record<string, string>;
}

/** What a writer works with. The sessions of `paused`, which `outbox` uses too, stop at each step. */
interface Place {
  readonly table: string;
  readonly paused: pg.Pool;
  readonly outbox: Outbox;
}

interface Writer {
  /** The number of events that it writes, if that is not 1. */
  readonly events?: number;
  /** Whether its role may not use the sequence, so that the trigger numbers its rows. */
  readonly lacksSequence?: true;
  /** Whether it writes rows with old IDs, which a relay finds only because the lease's revision changes. */
  readonly reusesIds?: true;
  /** Runs before each round, without pauses. */
  prepare?(table: string, events: Event[]): Promise<unknown>;
  write(place: Place, events: Event[]): Promise<unknown>;
}

const write = 'INSERT INTO business DEFAULT VALUES';
const immediate = 'SET CONSTRAINTS ALL IMMEDIATE';

/** Publishes in a transaction that sendonce commits, after running `before` in it. */
const own =
  (before?: string): Writer['write'] =>
  ({ paused, outbox }, events) =>
    postgresStore({ pool: paused }).withTransaction!(async (client) => {
      if (before !== undefined) await client.query(before);
      await outbox.add(client, events);
    });

/** Publishes in the application's own transaction, between two scripts. */
const foreign =
  (before: string, after = 'COMMIT'): Writer['write'] =>
  async ({ paused, outbox }, events) => {
    const client = await paused.connect();
    try {
      await client.query(before);
      await outbox.add(client, events);
      await client.query(after);
    } finally {
      client.release();
    }
  };

const ofEarlierRelease: Writer['write'] = ({ paused, table }, events) =>
  earlier.postgresStore({ pool: paused }).withTransaction!((client) =>
    earlier.createOutbox({ pool: paused, table }).add(client, events),
  );

const schedule =
  (delayMs: number): NonNullable<Writer['prepare']> =>
  (table, events) =>
    inTransaction(pool, (client) =>
      createOutbox({ pool, table }).add(
        client,
        events.map((event) => ({ ...event, delayMs })),
      ),
    );

const move: Writer['write'] = ({ paused, table }) => moveDue(paused, table);

const writers = {
  'publish alone': { write: own() },
  'publish of two events': { events: 2, write: own() },
  'publish after a write': { write: own(write) },
  'publish in a savepoint': { write: own('SAVEPOINT one') },
  'publish without the privilege on the sequence': { lacksSequence: true, write: own() },
  'publish whose rows are written before the commit': {
    events: 2,
    write: ({ paused, outbox, table }, [first, second]) =>
      postgresStore({ pool: paused }).withTransaction!(async (client) => {
        await outbox.add(client, first!);
        await client.query(`SELECT FROM ${table}`);
        await outbox.add(client, second!);
      }),
  },
  'a handler': {
    prepare: (table) => postgresStore({ pool, table: `${table}_dedup` }).ensureSchema(),
    async write({ paused, outbox, table }, events) {
      const store = postgresStore({ pool: paused, table: `${table}_dedup` });
      await using deduplicator = createDeduplicator({ store, namespace: 'n' });
      const headers = { 'idempotency-key': events[0]!.key };
      const message = { topic: 'in', partition: 0, offset: 0n, key: null, value: null, headers };
      await deduplicator.process(message, (_, { client }) => outbox.add(client, events));
    },
  },
  'publish of the last release': { write: ofEarlierRelease },
  'publish of two events by the last release': { events: 2, write: ofEarlierRelease },
  'add in a transaction that has not written': { write: foreign('BEGIN') },
  'add of two events after a write': { events: 2, write: foreign(`BEGIN; ${write}`) },
  'add of two events under serializable': { events: 2, write: foreign(`BEGIN ISOLATION LEVEL SERIALIZABLE; ${write}`) },
  'add that is numbered early in a savepoint': {
    write: foreign(`BEGIN; ${write}; SAVEPOINT one`, `${immediate}; ${immediate}; RELEASE one; COMMIT`),
  },
  'add in a prepared transaction': {
    async write(place, events) {
      await foreign(`BEGIN; ${write}`, "PREPARE TRANSACTION 'events'")(place, events);
      // This statement has steps, so the writer also pauses while its transaction is prepared.
      await place.paused.query(`DELETE FROM ${place.table} WHERE false`);
      await place.paused.query("COMMIT PREPARED 'events'");
    },
  },
  'add with the trigger of schema version 1': {
    prepare: (table) =>
      pool.query(objectsOfMigration1(tableNames(table)).assignIdFunction.replace('CREATE', 'CREATE OR REPLACE')),
    write: foreign(`BEGIN; ${write}`),
  },
  'an INSERT by hand': {
    write: ({ paused, table }, [event]) =>
      paused.query(`INSERT INTO ${table} (topic, key, value) VALUES ('a', '${event!.key}', '${event!.value}')`),
  },
  'the move of due rows': { events: 2, prepare: schedule(0), write: move },
  'the move without the privilege on the sequence': { lacksSequence: true, prepare: schedule(0), write: move },
  makeDue: { events: 2, prepare: schedule(3_600_000), write: ({ outbox }) => outbox.makeDue() },
  'the retry of a failed row': {
    reusesIds: true,
    prepare: (table, [event]) =>
      pool.query(`INSERT INTO ${table} (id, topic, key, value, failed_at)
        VALUES (nextval('${table}_commit_seq'), 'a', '${event!.key}', '${event!.value}', now())`),
    write: ({ outbox }) => outbox.retry(),
  },
  'the resend of a kept row': {
    reusesIds: true,
    async prepare(table, [event]) {
      await createOutbox({ pool, table, keepSentMs: 3_600_000 }).ensureSchema();
      await pool.query(`INSERT INTO ${table}_v5_sent (sent_at, id, created_at, topic, key, value, headers)
        VALUES (now(), nextval('${table}_commit_seq'), now(), 'a', '${event!.key}', '${event!.value}', '[]')`);
    },
    write: ({ paused, table }, [event]) =>
      inTransaction(paused, async (client) => {
        const { beforeResend, resend, afterResend, table: kept } = sentStatementsOf(table);
        const { rows } = await client.query(
          `SELECT id, (extract(epoch FROM sent_at) * 1000000)::bigint AS us FROM ${kept} WHERE key = '${event!.key}'`,
        );
        await client.query(beforeResend);
        await client.query(resend, [[rows[0].id], [rows[0].us]]);
        await client.query(afterResend);
      }),
  },
} satisfies Record<string, Writer>;

type Name = keyof typeof writers;
const names = Object.keys(writers) as Name[];

interface Variant {
  readonly Table?: typeof OutboxTable;
  /**
   * A planted race. With `overlooked`, the relay sees no running transaction. With `early revision`, the lease's revision changes before
   * the writer's transaction instead of in it.
   */
  readonly planted?: 'overlooked' | 'early revision';
}

/** Resolves to the rounds in which the writer's key arrived incomplete or out of order. The pauses end with the first of them. */
async function spoiltRounds(name: Name, { Table, planted }: Variant = {}): Promise<Round<unknown>[]> {
  const writer: Writer = writers[name];
  const { table, commit, producer, cluster } = await setUp(pool);
  const races = await startRaces(service.url);
  await races.watch(table, `${table}_v4_delayed`, `${table}_lease`);
  if (writer.lacksSequence)
    await pool.query(`CREATE ROLE ${table}; GRANT ALL ON ${table}, ${table}_v4_delayed, ${table}_lease TO ${table}`);
  const paused = testPool(service.url, {
    options: `${pausable.options}${writer.lacksSequence ? ` -c role=${table}` : ''}`,
  });
  const relaying = testPool(service.url);
  if (planted === 'overlooked') rewriteSql(relaying, 'FROM pg_locks WHERE', '$& false AND');
  if (planted === 'early revision') {
    rewriteSql(paused, /UPDATE \S+ SET revision = revision \+ 1/, 'SELECT');
    await pool.query(`DROP TRIGGER ${table}_release ON ${table}`);
  }
  // The relay leaves due rows alone, so that the paused writer is the one that moves them.
  rewriteSql(relaying, /due_at <= statement_timestamp\(\)/g, 'false');
  const relay = await startSteppedRelay(patientTable(relaying, table, Table), await producer({ lingerMs: 0 }));
  const place = { table, paused, outbox: createOutbox({ pool: paused, table }) };
  const arrivalsOf = (key: string): string[] =>
    cluster.records('a').flatMap((record) => (String(record.key) === key ? [String(record.value)] : []));
  const values = ['first', 'second'].slice(0, writer.events ?? 1);
  const isSpoilt = (arrivals: string): boolean => arrivals !== [...values, 'next'].join();

  const scenario = async (race: Race, round: number): Promise<string> => {
    const key = `key ${round}`;
    const events = values.map((value) => ({ topic: 'a', key, value }));
    await writer.prepare?.(table, events);
    // Every 32nd `nextval`, and the first after a checkpoint, gives its transaction an ID. That must not be the writer's call.
    const ids = `${table}_commit_seq`;
    await pool.query(`SELECT nextval('${ids}') FROM ${ids}, generate_series(0, log_cnt) WHERE log_cnt < 8`);
    if (planted === 'early revision') await pool.query(`UPDATE ${table}_lease SET revision = revision + 1`);
    await race(
      () => writer.write(place, events),
      async (start) => {
        await commit({ topic: 'a', key: `other ${round}`, value: 'other' });
        // The relay waits for a writer that has locked the lease's row. No other writer may hold it up.
        if (writer.reusesIds) return start(relay.catchUp);
        await relay.catchUp();
        expect(arrivalsOf(`other ${round}`)).toEqual(['other']);
      },
    );
    await commit({ topic: 'a', key, value: 'next' });
    await relay.catchUp();
    const { rows } = await pool.query(`SELECT last_value::int FROM ${ids}`);
    expect(relay.doneUpTo()).toBe(rows[0].last_value);
    return arrivalsOf(key).join();
  };
  const rounds = await races.atEachStep(scenario, isSpoilt);
  return rounds.filter(({ result }) => isSpoilt(result));
}

describe('O3: a key keeps its order wherever its writer pauses', () => {
  it.each(names)('%s', async (name) => {
    expect(await spoiltRounds(name)).toEqual([]);
  });

  it.each<Name>(['publish alone', 'publish of two events', 'publish in a savepoint', 'the move of due rows'])(
    '%s, under a relay of the last release',
    async (name) => {
      expect(await spoiltRounds(name, { Table: earlier.OutboxTable })).toEqual([]);
    },
  );
});

describe('the races find', () => {
  it.each(names)('a race that is planted for %s, and only by pausing', async (name) => {
    const planted = 'reusesIds' in writers[name] ? 'early revision' : 'overlooked';
    expectFoundByPausing(await spoiltRounds(name, { planted }));
  });
});

it.each([
  ['has read pg_sequences', () => 'SELECT last_value FROM pg_sequences'],
  ['has locked the outbox for writing', (table: string) => `DELETE FROM ${table} WHERE false`],
])('the cursor passes an open transaction that %s, and has taken no ID', async (_, sql) => {
  const { table, commit, producer } = await setUp(pool);
  const relay = await startSteppedRelay(patientTable(pool, table), await producer());
  await begin(pool, `BEGIN; ${sql(table)}`);
  await commit({ topic: 'a', value: '' });
  await relay.catchUp();
  expect(relay.doneUpTo()).toBe(1);
});
