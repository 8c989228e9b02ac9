/**
 * SQL expressions that look up objects in the system catalog by their quoted, schema-qualified names. They need no privilege. Unlike
 * `to_regclass` they read the statement's snapshot, so they see objects that were created while the transaction waited for a lock, and
 * never see half of an installation.
 */
import { bare, unquoted } from './names.ts';

/** Returns SQL for the OID of a schema. `name` is the schema's name, or the qualified name of an object in it. */
export function schemaOid(name: string): string {
  return `(SELECT oid FROM pg_namespace WHERE nspname = '${unquoted(name).split('.')[0]}')`;
}

/** Returns SQL for a `pg_class` column of a table, view, sequence or index. Its value is NULL if there is no such object. */
export function relation(name: string, column = 'oid'): string {
  return `(SELECT ${column} FROM pg_class WHERE relnamespace = ${schemaOid(name)} AND relname = '${bare(name)}')`;
}

/** Returns SQL for an array of a table's column names. `table` is a SQL expression for the table's OID. */
export function columnNames(table: string): string {
  return `ARRAY(SELECT attname::text FROM pg_attribute WHERE attrelid = ${table} AND NOT attisdropped)`;
}
