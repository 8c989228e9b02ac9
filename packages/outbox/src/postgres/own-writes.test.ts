/** `add` and `cancel` in a transaction that sendonce commits. */
import { PGlite, type Transaction } from '@electric-sql/pglite';
import { pgliteStore } from '@sendonce/consumer-dedup/postgres';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import type { OutboxRecord } from '../model/delay.ts';
import { createOutbox, type Outbox } from '../outbox.ts';

type Client = Pick<Transaction, 'query'>;

const db = new PGlite();
const store = pgliteStore({ db });
const table = 'own_events';
const delayed = `${table}_v4_delayed`;
let outbox: Outbox;

beforeAll(async () => {
  await createOutbox({ db, table }).ensureSchema();
  await db.exec(`CREATE ROLE writer; GRANT ALL ON ${table}, ${delayed} TO writer`);
});
beforeEach(async () => {
  outbox = createOutbox({ db, table });
  await db.exec(
    `RESET ROLE; DELETE FROM ${table}; DELETE FROM ${delayed}; REVOKE ALL ON ${table}_commit_seq FROM writer`,
  );
});
afterAll(() => db.close());

const transaction = <T>(work: (client: Client) => Promise<T>): Promise<T> => store.withTransaction!(work);
const publish = (records: OutboxRecord | OutboxRecord[]) => transaction((client) => outbox.add(client, records));
const event = (value: string): OutboxRecord => ({ topic: 'orders', key: 'k', value });
const later = (name: string, value = name): OutboxRecord => ({
  ...event(value),
  headers: { 'idempotency-key': name },
  delayMs: 60_000,
});
const select = async (sql: string, client: Client = db) => (await client.query<Record<string, unknown>>(sql)).rows;
const valuesIn = async (rest: string) =>
  (await select(`SELECT encode(value, 'escape') AS value FROM ${rest}`)).map(({ value }) => value);
/** The events that have their final IDs, in the order in which a relay sends them. */
const events = () => valuesIn(`${table} WHERE id > 0 ORDER BY id`);
const waiting = () => valuesIn(`${delayed} ORDER BY due_at, position`);
/** A statement that names the outbox has the waiting rows written first. */
const writeEarly = (client: Client) => select(`SELECT id > 0 AS is_final FROM ${table}`, client);

async function hide(name: string): Promise<void> {
  await db.exec(`ALTER TABLE ${name} RENAME TO hidden`);
  onTestFinished(async () => void (await db.exec(`ALTER TABLE hidden RENAME TO ${name}`)));
}

describe('an event keeps every field and byte', () => {
  const bytes = Uint8Array.of(0, 0xff, 0xfe, 0x5c);
  const headers = { 'idempotency-key': 'é' };
  const cases = [
    { key: bytes, value: bytes.toReversed(), partition: 2, timestamp: 1_700_000_000_001 },
    { key: new Uint8Array(), value: null, partition: 0, timestamp: 0 },
    { key: null, value: new Uint8Array(), partition: undefined, timestamp: undefined },
  ];
  const records = cases.map((fields) => ({ topic: 'orders', headers, ...fields }));
  const oneByOne = async (write: (record: OutboxRecord) => Promise<unknown>) => {
    for (const record of records) await write(record);
  };

  it.each<[string, () => Promise<unknown>]>([
    ['alone', () => oneByOne(publish)],
    ['with others', () => publish(records)],
    [
      'if it is written ahead of the COMMIT',
      () => oneByOne((record) => transaction((client) => outbox.add(client, record).then(() => writeEarly(client)))),
    ],
    ['if it is delayed', () => oneByOne((record) => publish({ ...record, delayMs: 1 }).then(outbox.makeDue))],
  ])('%s', async (_, write) => {
    await write();
    const rows = await select(`SELECT topic, key, value, partition, timestamp_ms, headers FROM ${table} ORDER BY id`);
    expect(rows).toEqual(
      cases.map(({ key, value, partition = null, timestamp = null }) => ({
        ...{ topic: 'orders', key, value, partition, timestamp_ms: timestamp },
        headers: '[["idempotency-key","\\u00e9"]]',
      })),
    );
  });
});

describe('O3: final IDs', () => {
  it.each([1, 2])(
    'are not given to %i events that are written ahead of the COMMIT, or to later ones',
    async (count) => {
      const early = ['a', 'b'].slice(0, count);
      await transaction(async (client) => {
        await outbox.add(client, early.map(event));
        expect(await writeEarly(client)).toEqual(early.map(() => ({ is_final: false })));
        await outbox.add(client, event('last'));
      });
      expect(await events()).toEqual([...early, 'last']);
    },
  );

  it('follow the order of calls that are not awaited, also behind a delayed event', async () => {
    await transaction((client) =>
      Promise.all([
        outbox.add(client, [later('x'), event('a'), event('b')]),
        outbox.add(client, event('c')),
        outbox.add(client, []),
        outbox.add(client, [event('d'), later('y')]),
      ]),
    );
    expect([await events(), await waiting()]).toEqual([[...'abcd'], [...'xy']]);
  });

  it('come from the INSERT itself if the role may use the sequence', async () => {
    await db.exec(`ALTER TABLE ${table} DISABLE TRIGGER USER`);
    onTestFinished(() => outbox.ensureSchema());
    await publish(event('a'));
    await publish([event('b'), event('c')]);
    expect(await events()).toEqual([...'abc']);
  });

  it('come from the trigger once the role has lost that privilege, and one transaction has failed for it', async () => {
    await db.exec(`GRANT SELECT, USAGE ON ${table}_commit_seq TO writer; SET ROLE writer`);
    await publish(event('a'));
    await db.exec(`RESET ROLE; REVOKE USAGE ON ${table}_commit_seq FROM writer; SET ROLE writer`);
    await expect(publish(event('refused'))).rejects.toThrow('permission denied');
    await publish(event('b'));
    await publish([event('c'), event('d')]);
    expect(await events()).toEqual([...'abcd']);
  });
});

it('O1: a rollback undoes events, delayed events and cancellations, and so does one to a savepoint', async () => {
  await publish(later('kept'));
  const change = async (client: Client) => {
    await outbox.add(client, [event('undone'), later('undone')]);
    expect(await outbox.cancel(client, 'kept')).toBe(true);
  };
  await expect(transaction((client) => change(client).then(() => Promise.reject('undo')))).rejects.toBe('undo');
  await transaction(async (client) => {
    await outbox.add(client, event('a'));
    await client.query('SAVEPOINT s');
    await change(client);
    await client.query('ROLLBACK TO s');
  });
  expect([await events(), await waiting()]).toEqual([['a'], ['kept']]);
});

it('a transaction with an empty list of events commits, and needs no outbox', async () => {
  await hide(table);
  await expect(publish([])).resolves.toBeUndefined();
});

it.each<[string, (text: string) => Partial<OutboxRecord>]>([
  ['keys', (key) => ({ key })],
  ['values', (value) => ({ value })],
  ['headers', (note) => ({ headers: { note } })],
])('events wait in memory for the COMMIT, unless their %s exceed a megabyte', async (_, field) => {
  const hasWritten = async (client: Client) =>
    (await select('SELECT pg_current_xact_id_if_assigned() IS NOT NULL AS it', client))[0]!.it;
  await transaction(async (client) => {
    await outbox.add(client, event('small'));
    expect(await hasWritten(client)).toBe(false);
    const large = { ...event('large'), ...field('x'.repeat(530_000)) };
    await outbox.add(client, [large, large]);
    expect(await hasWritten(client)).toBe(true);
  });
  expect((await outbox.stats()).backlog).toBe(3);
});

describe('O6: a delayed event', () => {
  it('is replaced and cancelled in the order of the calls, and only by its own key', async () => {
    await publish([later('a'), later('b'), later('c')]);
    const results = await transaction((client) =>
      Promise.all([
        outbox.add(client, later('d')),
        outbox.cancel(client, 'd'),
        outbox.cancel(client, 'a'),
        outbox.cancel(client, 'a'),
        outbox.add(client, later('a', 'a again')),
        outbox.add(client, later('b', 'b replaced')),
      ]),
    );
    expect(results.slice(1, 4)).toEqual([true, true, false]);
    expect([await events(), await waiting()]).toEqual([[], ['c', 'a again', 'b replaced']]);
  });

  it('is due at its time to the millisecond, which a replacement changes too', async () => {
    const at = Date.UTC(2100, 0, 1) + 999;
    await publish(later('a'));
    await publish({ ...later('a'), delayMs: undefined, at });
    expect(await select(`SELECT due_at FROM ${delayed}`)).toEqual([{ due_at: new Date(at) }]);
    const now = async () => Number((await select('SELECT clock_timestamp() AS now'))[0]!.now);
    const beforeMs = await now();
    await publish(later('a'));
    const writtenAtMs = Number((await select(`SELECT due_at FROM ${delayed}`))[0]!.due_at) - 60_000;
    expect(writtenAtMs).toBeGreaterThanOrEqual(beforeMs);
    expect(writtenAtMs).toBeLessThanOrEqual(await now());
  });

  it('is cancelled although the first DELETE misses its row, as it does if another transaction replaces that', async () => {
    await publish(later('a'));
    await db.exec(`CREATE SEQUENCE deletes;
      CREATE FUNCTION miss_once() RETURNS trigger LANGUAGE plpgsql
        AS $$ BEGIN IF nextval('deletes') = 1 THEN RETURN NULL; END IF; RETURN OLD; END $$;
      CREATE TRIGGER miss_once BEFORE DELETE ON ${delayed} FOR EACH ROW EXECUTE FUNCTION miss_once()`);
    onTestFinished(async () => void (await db.exec('DROP FUNCTION miss_once CASCADE; DROP SEQUENCE deletes')));
    expect([await transaction((client) => outbox.cancel(client, 'a')), await waiting()]).toEqual([true, []]);
  });
});

describe('a missing table is named, and nothing commits,', () => {
  const notMigrated = { code: 'OUTBOX_NOT_MIGRATED' };

  it.each<[string, string, (client: Client) => Promise<unknown>]>([
    ['for an event', table, (client) => outbox.add(client, event('a'))],
    ['for an event beside a delayed one', table, (client) => outbox.add(client, [later('a'), event('b')])],
    ['for a delayed event', delayed, (client) => outbox.add(client, [later('a'), event('b')])],
    ['for a cancellation', delayed, (client) => outbox.cancel(client, 'a')],
  ])('%s', async (_, missing, call) => {
    await hide(missing);
    let outcome: unknown;
    const committing = transaction(async (client) => {
      outcome = await call(client).catch((error: unknown) => error);
    });
    await expect(committing).rejects.toThrow();
    expect(outcome).toMatchObject(notMigrated);
    expect(await (missing === table ? waiting() : events())).toEqual([]);
  });

  it.each([1, 2])('if that shows only at the COMMIT of %i events', async (count) => {
    await publish(event('a'));
    await hide(table);
    await expect(publish(Array(count).fill(event('b')))).rejects.toMatchObject(notMigrated);
  });
});

describe('O3: a database function’s events keep their place among those of add', () => {
  const insert = `INSERT INTO ${table} (topic, key, value) VALUES ('orders', 'k', convert_to(name, 'utf8'))`;

  it.each([
    ['PL/pgSQL', `LANGUAGE plpgsql AS $$ BEGIN ${insert}; END $$`],
    ['standard SQL', `BEGIN ATOMIC ${insert}; END`],
  ])('in %s', async (_, body) => {
    await db.exec(`CREATE FUNCTION announce(name text) RETURNS void ${body}`);
    onTestFinished(async () => void (await db.exec('DROP FUNCTION announce')));
    await transaction(async (client) => {
      const announce = (name: string) => client.query('SELECT announce($1)', [name]);
      await announce('1');
      await outbox.add(client, event('2'));
      await announce('3');
      await Promise.all([outbox.add(client, [event('4'), event('5')]), announce('6'), outbox.add(client, event('7'))]);
    });
    expect(await events()).toEqual([...'1234567']);
  });

  /** Each step is an event of the function (`f`) or of add (`a`), or a statement that names the outbox (`w`). */
  async function runSteps(steps: string): Promise<number> {
    let runs = 0;
    await transaction(async (client) => {
      runs++;
      for (const [index, step] of [...steps].entries()) {
        if (step === 'f') await client.query('SELECT announce($1)', [`${index}`]);
        else if (step === 'a') await outbox.add(client, event(`${index}`));
        else await client.query(`SELECT '${table}'`);
      }
    });
    return runs;
  }
  const inOrder = (steps: string): string[] => [...steps].flatMap((step, index) => (step === 'w' ? [] : `${index}`));
  const byName = `LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN ${insert}; END $$`;
  const computed = `LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN
    EXECUTE format('INSERT INTO own_%s (topic, value) VALUES (%L, %L)', 'events', 'orders', name); END $$`;

  describe.each([
    ['is created after the first add', byName, 'RESET ROLE'],
    ['computes the table’s name', computed, 'RESET ROLE'],
    ['is new, and called at serializable', byName, `SET default_transaction_isolation = 'serializable'`],
    ['is new, and called by a role that may not use the sequence', byName, 'SET ROLE writer'],
  ])('if it %s', (_, body, setting) => {
    it.each(['fa', 'af', 'afa', 'afw', 'waf', 'awaf'])('in the steps %s, with one repeat at most', async (steps) => {
      onTestFinished(async () => void (await db.exec('RESET ROLE; RESET ALL; DROP FUNCTION announce')));
      await db.exec(setting);
      await publish(event('first'));
      await db.exec(`RESET ROLE; CREATE FUNCTION announce(name text) RETURNS void ${body}; ${setting}`);
      expect(await runSteps(steps)).toBeLessThanOrEqual(2);
      expect(await runSteps(steps)).toBe(1);
      expect(await events()).toEqual(['first', ...inOrder(steps), ...inOrder(steps)]);
    });
  });

  it.each(['a', 'aw', 'wa', 'awawa'])('and without one, the steps %s are never repeated', async (steps) => {
    expect([await runSteps(steps), await events()]).toEqual([1, inOrder(steps)]);
  });

  it('and a read-only inner transaction can follow an event that must precede the next statement', async () => {
    await db.exec('SET ROLE writer');
    await transaction(async (client) => {
      await outbox.add(client, event('1'));
      for (const sql of ['BEGIN READ ONLY', 'SELECT 1', 'COMMIT']) await client.query(sql);
      await outbox.add(client, event('2'));
      for (const sql of ['SAVEPOINT s', 'SELECT 1', 'ROLLBACK TO s']) await client.query(sql);
    });
    expect(await events()).toEqual(['1', '2']);
  });

  it('and without such a function, rows still wait for the COMMIT', async () => {
    await createOutbox({ db, table: `${table}_2`, keepSentMs: 3_600_000 }).ensureSchema();
    await transaction(async (client) => {
      await outbox.add(client, event('1'));
      expect(await select('SELECT pg_current_xact_id_if_assigned() AS id', client)).toEqual([{ id: null }]);
    });
  });
});
