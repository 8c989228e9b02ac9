/**
 * Finds and drops the objects that are newer than the baseline.
 *
 * Schemas, tables, views, sequences, types and functions always go. An extension, a collation, a temporary table or another object may be
 * a nested `beforeAll`'s, on which released suites rely. It may also be a migration's, which runs again once the reset has dropped the
 * list of applied migrations. That list is created before a migration and written after it, so such an object goes only if a new table was
 * created with it, or created before it and written with it or after it. Otherwise it joins the baseline.
 *
 * Without `environment()`, a reset removes a new extension, collation or similar object only if a new table could be the list of migrations
 * that records it. Create one that several tests share before the first reset or client, and drop a single test's yourself.
 */
import type { Run } from '../database.ts';
import { literal, type Rows, relations, schemas, scriptOf } from './sql.ts';

/** The catalogs of the objects that need not be in a schema, and whose identity fits a DROP statement. */
const catalogs = [
  'extension',
  'event_trigger',
  'publication',
  'cast',
  'language',
  'am',
  'foreign_server',
  'foreign_data_wrapper',
];
/** Lower IDs are those of Postgres's own objects. */
const firstUserOid = 16384;

/**
 * A statement that drops each schema and object, except the parts of another object. A partition that a foreign key refers to is also
 * detached, or its drop would cascade to the whole foreign key. PGlite's one session is the tests' too, so its temporary objects count.
 */
const drops = `
  WITH s AS (${schemas}), parts AS (SELECT classid, objid FROM pg_depend WHERE deptype IN ('e', 'i') AND objsubid = 0 AND objid >= ${firstUserOid}),
  objects AS (
    SELECT classid, objid, name, pg_depend.xmin AS xid FROM pg_depend JOIN (TABLE s UNION ALL SELECT pg_my_temp_schema(), NULL) n
      ON refclassid = 'pg_namespace'::regclass AND refobjid = n.oid WHERE deptype = 'n' AND classid <> 'pg_extension'::regclass
    ${catalogs.map((name) => `UNION ALL SELECT tableoid, oid, NULL, xmin FROM pg_${name} WHERE oid >= ${firstUserOid}`).join(' ')})
  SELECT 'schema' AS kind, name AS schema, format('DROP SCHEMA IF EXISTS %s CASCADE;', name) AS sql, NULL AS xid
  FROM s WHERE ('pg_namespace'::regclass, oid) NOT IN (TABLE parts)
  UNION ALL SELECT CASE WHEN cascades THEN 'object' WHEN o.type = 'event trigger' THEN o.type ELSE 'other' END, objects.name,
    format('DROP %s IF EXISTS %s%s;', CASE o.type WHEN 'statistics object' THEN 'statistics' ELSE replace(o.type, '-', ' ') END,
      o.identity, CASE WHEN cascades THEN ' CASCADE' END), CASE WHEN NOT cascades OR objects.name IS NULL THEN xid::text END
  FROM objects, pg_identify_object(classid, objid, 0) o,
    LATERAL (SELECT o.type IN ('table', 'view', 'materialized view', 'sequence', 'type', 'function', 'procedure', 'aggregate') AS cascades) c
  WHERE (classid, objid) NOT IN (TABLE parts)
  UNION ALL SELECT 'other', NULL, format('DROP USER MAPPING IF EXISTS FOR %I SERVER %I;', usename, srvname), d.xmin::text
  FROM pg_user_mappings JOIN pg_depend d ON classid = 'pg_user_mapping'::regclass AND objid = umid
  UNION ALL SELECT 'other', NULL, format('DROP TRANSFORM IF EXISTS FOR %s LANGUAGE %I;', trftype::regtype, lanname), t.xmin::text
  FROM pg_transform t JOIN pg_language l ON l.oid = trflang
  UNION ALL SELECT 'other', NULL, format('SELECT lo_unlink(%s);', oid), xmin::text FROM pg_largeobject_metadata
  UNION ALL SELECT 'partition', NULL, format('ALTER TABLE %s DETACH PARTITION %s;', inhparent::regclass, inhrelid::regclass), NULL
  FROM pg_inherits WHERE inhrelid IN (SELECT confrelid FROM pg_constraint WHERE conparentid <> 0)`;

/**
 * Drops what can be dropped without CASCADE, which could take a column from an older table. The objects may depend on each other, so each
 * round tries those that are left, until one drops nothing.
 */
function unlessNeeded(objects: Rows): string {
  if (objects.length === 0) return '';
  const block = `DECLARE pending text[] := ARRAY[${objects.map(({ sql }) => literal(sql!)).join()}]; tried text[]; sql text; BEGIN
    WHILE pending IS DISTINCT FROM tried LOOP
      tried := pending; pending := '{}';
      FOREACH sql IN ARRAY tried LOOP
        BEGIN EXECUTE sql;
        EXCEPTION WHEN dependent_objects_still_exist THEN pending := pending || sql; WHEN insufficient_privilege THEN NULL;
        END;
      END LOOP;
    END LOOP; END`;
  return `DO ${literal(block)};`;
}

/** The scripts that remove the newer objects, in their order. One is empty if it has nothing to do. */
export interface Removal {
  /** Event triggers go first, since they could refuse or record the other statements. */
  readonly eventTriggers: string;
  /** It needs empty tables, since a partition cannot be detached while rows refer to it. */
  readonly partitions: string;
  readonly rest: string;
}

/**
 * The application's tables, with the ID of the transaction that created each. That of `pg_class` would change with ALTER TABLE. A client
 * writes to its own tables until a reset closes it. They may have any prefix, which the outbox's sequence or the store's first epoch shows.
 */
const tables = `SELECT name, d.xmin::text AS xid, has_table_privilege(c.oid, 'SELECT')::text AS is_readable
  FROM (${relations}) r JOIN pg_class c USING (oid)
    JOIN pg_depend d ON classid = 'pg_class'::regclass AND objid = c.oid AND refclassid = 'pg_namespace'::regclass
  WHERE kind = 'r' AND relname !~ '^sendonce_' AND NOT EXISTS (
    SELECT FROM pg_class own WHERE own.relnamespace = c.relnamespace AND own.relname ~ '_(commit_seq|epoch_0)$'
      AND starts_with(c.relname || '_', regexp_replace(own.relname, '(commit_seq|epoch_0)$', '')))`;

/** Returns a function that tells whether a transaction lies between the creation of one of these tables and the last write to it. */
async function spansOf(run: Run, newTables: Rows): Promise<(xid: number) => boolean> {
  const reads = newTables.map(({ name, xid, is_readable }) => {
    const written = is_readable === 'true' ? `(SELECT max(xmin::text::bigint) FROM ${name})` : 'NULL';
    return `SELECT ${xid}::text AS first, greatest(${xid}, ${written})::text AS last`;
  });
  const spans = reads.length === 0 ? [] : await run(reads.join(' UNION ALL '));
  return (xid) => spans.some(({ first, last }) => Number(first) <= xid && xid <= Number(last));
}

/**
 * Records which objects exist. The result plans the removal of all others, which include sendonce's own. With `keepsSetUp`, it spares those
 * that no migration can have created.
 */
export async function recordObjects(run: Run): Promise<(keepsSetUp: boolean) => Promise<Removal>> {
  const known = new Set((await run(drops)).map(({ sql }) => sql));
  const knownTables = new Set((await run(tables)).map(({ name }) => name));
  return async (keepsSetUp) => {
    const found = (await run(drops)).filter(({ sql }) => !known.has(sql));
    if (keepsSetUp && found.some(({ xid }) => xid !== null)) {
      const newTables = (await run(tables)).filter(({ name }) => !knownTables.has(name));
      const mayBeRecorded = await spansOf(run, newTables);
      for (const { sql, xid } of found) if (xid !== null && !mayBeRecorded(Number(xid))) known.add(sql);
    }
    const newer = found.filter(({ sql }) => !known.has(sql));
    const newSchemas = newer.filter(({ kind }) => kind === 'schema');
    const newerOf = (kind: string): Rows =>
      newer.filter((row) => row.kind === kind && !newSchemas.some(({ schema }) => schema === row.schema));
    return {
      eventTriggers: unlessNeeded(newerOf('event trigger')),
      partitions: scriptOf(newerOf('partition')),
      rest: scriptOf([...newSchemas, ...newerOf('object')]) + unlessNeeded(newerOf('other')),
    };
  };
}
