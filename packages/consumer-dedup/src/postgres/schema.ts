import { claimFunction, claimTypes } from './claim-function.ts';
import { epochPhases } from './generations.ts';
import { safeSearchPath, type TableNames } from './names.ts';
import { promisePerRetention } from './retention.ts';
import { ownRefusal } from './sql-state.ts';

/** Stored beside the data, so that a newer package can tell what it finds. */
export const schemaVersion = 1;

/**
 * Everything the store needs, for PostgreSQL 13 and later. Can be run again without harm.
 *
 * The key comes first in its index: it tells rows apart, and nearly all comparisons end with it. Generations are only inserted into and truncated, so vacuuming them would find nothing to do.
 */
export function schemaSql(names: TableNames): string {
  const { keys, view, state, retentions, epochs, offsets } = names;
  return `${trustedOnly(names)}
${keys
  .map(
    (table) => `CREATE TABLE IF NOT EXISTS ${table} (
  namespace pg_catalog.text COLLATE pg_catalog."C" NOT NULL,
  key pg_catalog.bytea NOT NULL,
  fingerprint pg_catalog.bytea,
  topic pg_catalog.text,
  partition integer,
  "offset" bigint,
  processed_at timestamp with time zone NOT NULL DEFAULT pg_catalog.now(),
  note pg_catalog.text,
  result pg_catalog.text,
  PRIMARY KEY (key, namespace)
) WITH (autovacuum_enabled = false, toast.autovacuum_enabled = false);
`,
  )
  .join('\n')}
${epochs.map((table) => `CREATE TABLE IF NOT EXISTS ${table} ();\n`).join('')}
CREATE TABLE IF NOT EXISTS ${state} (
  only_row boolean PRIMARY KEY DEFAULT true CHECK (only_row),
  schema_version integer NOT NULL,
  epoch bigint NOT NULL,
  spare_dirty boolean NOT NULL,
  rotated_at timestamp with time zone NOT NULL,
  retention_ms bigint NOT NULL
);

INSERT INTO ${state} (schema_version, epoch, spare_dirty, rotated_at, retention_ms)
VALUES (${schemaVersion}, 0, false, pg_catalog.clock_timestamp(), 0)
ON CONFLICT DO NOTHING;

CREATE TABLE IF NOT EXISTS ${retentions} (
  retention_ms bigint PRIMARY KEY,
  promised_until timestamp with time zone NOT NULL
);

-- Before this table was there, nobody wrote down who had asked for what is in force.
${pinned(`  INSERT INTO ${retentions}
  SELECT retention_ms, clock_timestamp() + ${promisePerRetention} * retention_ms * interval '1 ms' FROM ${state}
  WHERE retention_ms > 0 AND NOT EXISTS (SELECT FROM ${retentions});`)}
CREATE TABLE IF NOT EXISTS ${offsets} (
  namespace pg_catalog.text COLLATE pg_catalog."C" NOT NULL,
  topic pg_catalog.text COLLATE pg_catalog."C" NOT NULL,
  partition integer NOT NULL,
  next_offset bigint NOT NULL,
  updated_at timestamp with time zone NOT NULL DEFAULT pg_catalog.now(),
  topic_id pg_catalog.text,
  reader pg_catalog.text,
  PRIMARY KEY (namespace, topic, partition)
) WITH (fillfactor = 50);

-- Tables of before offsets had a topic's id, or a reader. Asked first, since ALTER TABLE would wait for every transaction that uses the table.
${pinned(`  IF NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = '${offsets}'::regclass AND attname = 'topic_id') THEN
    ALTER TABLE ${offsets} ADD COLUMN topic_id text;
  END IF;
  IF NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = '${offsets}'::regclass AND attname = 'reader') THEN
    ALTER TABLE ${offsets} ADD COLUMN reader text;
  END IF;`)}

CREATE OR REPLACE VIEW ${view} AS
${keys.map((table) => `SELECT namespace, key, fingerprint, topic, partition, "offset", processed_at, note, result FROM ${table}`).join('\nUNION ALL\n')};

${Array.from({ length: epochPhases }, (_, phase) => claimFunction(names, phase)).join('\n')}`;
}

/**
 * Refuses tables and functions that somebody put there first, where everybody may create some: their owner could have them do anything, with the rights
 * of the consumer. And those that earlier versions found by search_path, elsewhere: beside new and empty ones, all of their keys would be forgotten.
 */
function trustedOnly({
  keys,
  view,
  state,
  retentions,
  epochs,
  offsets,
  claims,
  schema,
  unqualifiedState,
}: TableNames): string {
  const relations = [...keys, view, state, retentions, ...epochs, offsets].map((name) => `'${name}'`).join(', ');
  const functions = claims.map((name) => `'${name}(${claimTypes.join(', ')})'`).join(', ');
  const elsewhere = unqualifiedState === null ? 'NULL' : `pg_catalog.to_regclass('${unqualifiedState}')`;
  return pinned(
    `  IF elsewhere IS NOT NULL AND elsewhere IS DISTINCT FROM to_regclass('${state}') THEN
    RAISE EXCEPTION USING ERRCODE = '${ownRefusal}', MESSAGE = format('there is %s already, and without a schema the tables are looked for in public now; write the schema into the option table', elsewhere);
  END IF;
  SELECT name, rolname INTO stranger
  FROM (
    SELECT name, relowner AS owner FROM unnest(ARRAY[${relations}]) AS name JOIN pg_class ON pg_class.oid = to_regclass(name)
    UNION ALL
    SELECT name, proowner FROM unnest(ARRAY[${functions}]) AS name JOIN pg_proc ON pg_proc.oid = to_regprocedure(name)
  ) AS there JOIN pg_roles ON pg_roles.oid = owner
  WHERE NOT rolsuper AND rolname <> current_user
    AND owner <> (SELECT datdba FROM pg_database WHERE datname = current_database())
    AND owner <> (SELECT nspowner FROM pg_namespace WHERE oid = '${schema}'::regnamespace)
    AND ((SELECT rolsuper FROM pg_roles WHERE rolname = current_user) OR NOT pg_has_role(owner, 'USAGE'))
  LIMIT 1;
  IF FOUND THEN
    RAISE EXCEPTION USING ERRCODE = '${ownRefusal}', MESSAGE = format('%s belongs to %s, who could change what it does; drop it, or run this as that role if it is meant to own the tables', stranger.name, stranger.rolname);
  END IF;`,
    `  elsewhere pg_catalog.regclass := ${elsewhere};
  stranger pg_catalog.record;
`,
  );
}

/** Runs statements that find nothing but PostgreSQL's own functions, operators and types, wherever others may create some. */
function pinned(statements: string, declarations = ''): string {
  return `DO $pinned$
DECLARE
  search_path_before pg_catalog.text := pg_catalog.current_setting('search_path');
${declarations}BEGIN
  PERFORM pg_catalog.set_config('search_path', '${safeSearchPath}', true);
${statements}
  PERFORM set_config('search_path', search_path_before, true);
END
$pinned$;
`;
}
