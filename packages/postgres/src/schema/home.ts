/**
 * SQL for a home table, whose single row identifies a set of sendonce's tables and records where they were created. A dump or a logical
 * replica carries that row to a place that it does not describe, and so shows itself as a copy. A standby, a physical restore, `pg_upgrade`
 * and a renamed database keep the place. Released migrations contain this text.
 */

export const homeColumns =
  'singleton boolean PRIMARY KEY DEFAULT true CHECK (singleton), id text NOT NULL, table_oid oid NOT NULL, database_oid oid NOT NULL, database_name text NOT NULL';

const databaseOid = '(SELECT oid FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database())';

export const placeColumns = 'table_oid, database_oid, database_name';

/** Returns the values for {@link placeColumns} that describe where the home table is now. */
export const placeSql = (home: string): string =>
  `'${home}'::pg_catalog.regclass::pg_catalog.oid, ${databaseOid}, pg_catalog.current_database()::text`;

/** A condition on a home table's row. A database made from a template keeps the table's OID, and differs in its own OID and name. */
export const isCopySql: string = `(table_oid <> tableoid OR (database_oid <> ${databaseOid} AND database_name <> pg_catalog.current_database()))`;

/** Returns SQL for an ID of twelve hex digits that is derived from `text`, which is SQL too. By default, the ID is random. */
export const homeIdSql = (text = 'pg_catalog.gen_random_uuid()::text'): string =>
  `pg_catalog.left(pg_catalog.encode(pg_catalog.sha256(pg_catalog.convert_to(${text}, 'UTF8')), 'hex'), 12)`;
