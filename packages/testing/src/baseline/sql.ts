import type { Run } from '../database.ts';

export type Rows = Awaited<ReturnType<Run>>;

export const schemas = `SELECT oid, quote_ident(nspname) AS name FROM pg_namespace WHERE nspname !~ '^(pg_|information_schema$)'`;

/** The tables and sequences, except those of extensions. */
export const relations = `
  SELECT c.oid, s.name || '.' || quote_ident(relname) AS name, relkind::text AS kind, relforcerowsecurity,
    (SELECT string_agg(quote_ident(attname), ', ') FROM pg_attribute
      WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND attgenerated = '') AS columns
  FROM pg_class c JOIN (${schemas}) s ON s.oid = relnamespace
  WHERE relkind IN ('r', 'S')
    AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')`;

export const literal = (text: string): string => `E'${text.replace(/['\\]/g, '$&$&')}'`;

export const scriptOf = (rows: Rows): string => rows.map(({ sql }) => sql).join('');
