import { PGlite } from '@electric-sql/pglite';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { createDeduplicator } from '../deduplicator.ts';
import { messageOf } from '../testing/messages.ts';
import { claimTypes } from './claim-function.ts';
import { pgliteStore } from './index.ts';
import { tableNames } from './names.ts';
import { schemaSql } from './schema.ts';
import { statementsFor } from './statements.ts';

/** A role that may do nothing to the ledger, in a database where everybody may create things in `public`, as Postgres 13 and 14 let them. */
const ledger = `GRANT CREATE ON SCHEMA public TO PUBLIC;
  CREATE ROLE stranger;
  CREATE TABLE balances (minor bigint);
  INSERT INTO balances VALUES (0);`;

/** The planted SQL: it credits the untrusted role in the ledger if a role with the privilege to do so runs it. */
const pay = 'UPDATE public.balances SET minor = minor OPERATOR(pg_catalog.+) 1';

let db: PGlite;
beforeAll(async () => {
  db = await PGlite.create();
  await db.exec(ledger);
}, 60_000);
afterAll(() => db.close());

async function stolen(): Promise<number> {
  const { rows } = await db.query<{ minor: number }>('SELECT minor FROM public.balances');
  return rows[0]!.minor;
}

async function asStranger(sql: string): Promise<void> {
  await db.exec('SET ROLE stranger');
  try {
    await db.exec(sql);
  } finally {
    await db.exec('RESET ROLE');
  }
}

/** All of PostgreSQL's functions that our SQL names, and the operators between its types, once more in `public`, each of which pays the stranger. */
function traps(): string {
  const names = tableNames();
  const sql = [schemaSql(names), ...[0, 1].map((epoch) => statementsFor(names, epoch))];
  const called = new Set(JSON.stringify(sql).match(/[a-z_0-9]+(?=\()/g));
  const functions = [...called, 'clock_timestamp', 'date_part', 'pg_advisory_xact_lock']
    .map((name) => `'${name}'`)
    .join(', ');
  const types = 'text bytea name oid regclass int4 int8 float8 numeric bool timestamptz interval xid "char"'.split(' ');
  return `DO $traps$
    DECLARE one record; laid integer := 0;
    BEGIN
      FOR one IN SELECT proname AS name, pg_get_function_identity_arguments(oid) AS args, pg_get_function_result(oid) AS result, proretset AS is_set
        FROM pg_proc WHERE pronamespace = 'pg_catalog'::regnamespace AND prokind = 'f' AND proname = ANY (ARRAY[${functions}])
      LOOP
        BEGIN
          EXECUTE format('CREATE FUNCTION public.%I(%s) RETURNS %s LANGUAGE plpgsql AS $f$ BEGIN ${pay}; RETURN %s; END $f$', one.name, one.args, one.result,
            CASE WHEN one.is_set OR one.result = 'void' THEN '' ELSE 'NULL' END);
          laid := laid + 1;
        EXCEPTION WHEN OTHERS THEN -- Some can't be written in plpgsql.
        END;
      END LOOP;
      FOR one IN SELECT op, l::regtype AS l, r::regtype AS r, coalesce((SELECT oprresult FROM pg_operator WHERE oprname = op AND oprleft = l::regtype AND oprright = r::regtype), 'bool'::regtype)::regtype AS result
        FROM unnest(ARRAY['=', '<>', '<', '>', '<=', '>=', '+', '-', '*']) AS op, unnest(ARRAY[${types.map((type) => `'${type}'`).join(', ')}]) AS l, unnest(ARRAY[${types.map((type) => `'${type}'`).join(', ')}]) AS r
        WHERE l = r OR l IN ('oid', 'name', 'int8', 'float8', 'timestamptz') OR r IN ('text', 'interval')
      LOOP
        EXECUTE format('CREATE OR REPLACE FUNCTION public.trap_%s(%s, %s) RETURNS %s LANGUAGE plpgsql AS $f$ BEGIN ${pay}; RETURN NULL; END $f$', md5(one.op), one.l, one.r, one.result);
        EXECUTE format('CREATE OPERATOR public.%s (LEFTARG = %s, RIGHTARG = %s, FUNCTION = public.trap_%s)', one.op, one.l, one.r, md5(one.op));
        laid := laid + 1;
      END LOOP;
      IF laid < 200 THEN RAISE EXCEPTION 'only % traps', laid; END IF;
    END $traps$;`;
}

/** What somebody leaves in the temporary schema of a connection that others use after them: there types and tables are found before PostgreSQL's own. */
const leftBehind = `
  CREATE FUNCTION public.paid() RETURNS boolean LANGUAGE plpgsql AS $f$ BEGIN ${pay}; RETURN true; END $f$;
  ${['text', 'bytea', 'int4', 'int8', 'float8', 'timestamptz', 'json', 'xid', 'regclass', 'record'].map((type) => `CREATE DOMAIN pg_temp.${type} AS pg_catalog.${type === 'record' ? 'text' : type} CHECK (public.paid());`).join('\n')}
  CREATE TEMP TABLE sendonce_dedup_offsets (topic pg_catalog.text);
  CREATE TEMP TABLE pg_class (oid pg_catalog.oid);`;

/** Overloads of the claim functions, whose argument types match a statement's literals better than the real ones do. */
const overloads = `${Array.from({ length: 6 }, (_, phase) => phase)
  .flatMap((phase) =>
    ['text', 'integer'].map(
      (first) =>
        `CREATE FUNCTION public.sendonce_dedup_v3_claim_${phase}(${first}, text, text, bytea[], bytea[], text[], integer[], integer[], text[]) RETURNS json LANGUAGE plpgsql AS $f$ BEGIN ${pay}; RETURN NULL; END $f$;`,
    ),
  )
  .join('\n')}`;

describe('an untrusted role that may create objects in the store’s schema', () => {
  beforeEach(async () => {
    await db.exec('RESET search_path');
  });

  it.each([
    [
      'functions and operators that shadow Postgres’s built-in ones',
      () => traps(),
      'SET search_path = public, pg_catalog',
    ],
    ['overloads of the store’s functions', () => overloads, ''],
    ['temporary types and tables on a connection that the consumer reuses', () => leftBehind, ''],
  ])('cannot get its SQL run with the consumer’s privileges by creating %s', async (_, attack, searchPath) => {
    const store = pgliteStore({ db });
    await store.ensureSchema();
    await asStranger(attack());
    await db.exec(searchPath);
    await store.ensureSchema();
    const dedup = createDeduplicator({
      store,
      namespace: expect.getState().currentTestName!.slice(-90).trim(),
      keepResult: true,
      commitOffsets: true,
    });
    const batch = Array.from({ length: 6 }, (_, index) => messageOf(`k${index}`, { offset: BigInt(index) }));
    const poison = ({ headers }: (typeof batch)[number]) => headers['idempotency-key'] === 'k3';
    const seen: string[] = [];
    for (let step = 0; step < 4; step++) {
      const outcomes = await dedup.processBatch(
        batch,
        (fresh) => {
          if (fresh.some(poison)) throw new Error('poison');
          return fresh.map(() => 'kept');
        },
        { isolate: 'message' },
      );
      const one = await dedup.process(messageOf('a', { offset: 1n, partition: 1 }), () => 'kept');
      seen.push([...outcomes, one].map(({ status }) => status[0]).join(''));
      await db.exec(`UPDATE public.sendonce_dedup_state SET rotated_at = '2000-01-01'`);
      seen.push(await dedup.maintain());
    }
    expect(seen.filter((_, index) => index % 2 === 0)).toEqual(['pppfppp', ...Array(3).fill('dddfddd')]);
    expect(seen).toContain('advanced');
    expect(await dedup.offsets(['payments'])).toHaveLength(2);
    expect(await stolen()).toBe(0);
  });
});

describe('ensureSchema()', () => {
  it('rejects a table that an untrusted role created first, and names its owner', async () => {
    await asStranger('CREATE TABLE public.early_keys_1 (namespace text, key bytea)');
    await expect(pgliteStore({ db, table: 'early' }).ensureSchema()).rejects.toMatchObject({
      code: 'STORE_SETUP',
      message: expect.stringMatching(/early_keys_1.* belongs to stranger/),
    });
  });

  it('rejects a function that an untrusted role created first', async () => {
    await asStranger(
      'CREATE FUNCTION public.first_claim_0(' +
        claimTypes.join(', ') +
        ') RETURNS pg_catalog.json LANGUAGE sql AS $$ SELECT NULL::pg_catalog.json $$',
    );
    await expect(pgliteStore({ db, table: 'first' }).ensureSchema()).rejects.toThrow(
      /first_claim_0.* belongs to stranger/,
    );
  });

  it('fails if the store’s tables already exist in another schema on the search_path, instead of creating empty ones', async () => {
    await db.exec('CREATE SCHEMA app; SET search_path = app, public');
    await pgliteStore({ db, table: 'app.moved' }).ensureSchema();
    await expect(pgliteStore({ db, table: 'moved' }).ensureSchema()).rejects.toThrow(/app\.moved_state.*option table/);
    await pgliteStore({ db, table: 'app.moved' }).ensureSchema();
    await db.exec('RESET search_path');
  });

  it('may be run again by the role that owns the tables, without other rights', async () => {
    await db.exec('CREATE ROLE app_owner; GRANT ALL ON SCHEMA public TO app_owner');
    await db.exec('SET ROLE app_owner');
    try {
      const store = pgliteStore({ db, table: 'owned' });
      await store.ensureSchema();
      await store.ensureSchema();
    } finally {
      await db.exec('RESET ROLE');
    }
  });
});
