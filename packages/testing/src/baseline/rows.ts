/**
 * Records the seed rows, and restores only the tables that have changed.
 *
 * Every row version carries the ID of the transaction that wrote it, its `xmin`, and keeps it through VACUUM and CLUSTER. So a row is a seed
 * row if that transaction had committed at the recording. If a table still has as many of those, and the same columns, none of them has been
 * updated or deleted, and deleting its other rows is enough. Otherwise the whole table is rewritten, since it may have no key by which to
 * find a changed row. Deleting its rows would cascade or be refused, so the seeded tables that refer to it are rewritten with it.
 *
 * Triggers could note the changes without a scan, but tests would see them, and can turn them off. Postgres's statistics arrive late.
 *
 * If a test updates or deletes a seed row, the reset rewrites all seed rows of that table, and of the tables that refer to it. That is slow
 * only with very many seed rows.
 */
import type { Run } from '../database.ts';
import { literal, type Rows, relations } from './sql.ts';

interface Seed {
  /** Inserts the rows. */
  readonly insert: string;
  readonly count: number;
  /** The table's ID and columns. ALTER TABLE can change a row's values without writing the row. */
  readonly shape: string;
  /** The condition that only these rows meet. */
  readonly isSeed: string;
}

/** The tables that have seed rows, by their names. */
export type Seeds = ReadonlyMap<string, Seed>;

interface Table {
  readonly name: string;
  readonly columns: string;
  readonly shape: string;
  /** Whether `xmin` decides. A table without that is rewritten at each reset. */
  readonly isTracked: boolean;
}

/**
 * Privileges on single columns do not cover `xmin`. Under a domain's NOT VALID constraint, a seed row may be impossible to insert again, and
 * the first restore should report that, instead of one after whichever test changes the table.
 */
const described = `
  SELECT name, columns, concat(r.oid, a.shape) AS shape, (has_table_privilege(r.oid, 'SELECT') AND NOT a.unsure)::text AS tracked
  FROM (${relations}) r, LATERAL (
    SELECT array_agg((attnum, attname, atttypid) ORDER BY attnum) AS shape,
      coalesce(bool_or(atttypid IN (SELECT contypid FROM pg_constraint WHERE NOT convalidated)), false) AS unsure
    FROM pg_attribute WHERE attrelid = r.oid AND attnum > 0 AND NOT attisdropped) a
  WHERE kind = 'r'`;

const tablesOf = (rows: Rows): Table[] =>
  rows.map(({ name, columns, shape, tracked }) => ({
    name: name!,
    columns: columns ?? '',
    shape: shape!,
    isTracked: tracked === 'true',
  }));

/** Every transaction before this one has ended. */
const horizon = '(txid_snapshot_xmin(txid_current_snapshot()) % 4294967296)::text::xid';

/** An aggregate that gives the condition for a table's present rows. Later transactions are listed, since one between them may still be open. */
const isSeedOf = ({ isTracked }: Table): string =>
  isTracked
    ? `format('(age(xmin) > (SELECT age(%L::xid)) OR xmin = ANY (%L::xid[]))', ${horizon},
        coalesce(array_agg(DISTINCT t.xmin::text) FILTER (WHERE age(t.xmin) <= (SELECT age(${horizon}))), '{}'))`
    : `'false'`;

export async function recordRows(run: Run): Promise<Seeds> {
  const seeds = new Map<string, Seed>();
  for (const table of tablesOf(await run(described))) {
    const { name, columns, shape } = table;
    const [row] = await run(
      `SELECT array_agg(t.*)::text AS rows, count(*)::text, ${isSeedOf(table)} AS condition FROM ONLY ${name} t HAVING count(*) > 0`,
    );
    if (row === undefined) continue;
    const insert = `INSERT INTO ${name} ${columns && `(${columns})`} OVERRIDING SYSTEM VALUE SELECT ${columns} FROM unnest(${literal(row.rows!)}::${name}[])`;
    seeds.set(name, { insert, count: Number(row.count), shape, isSeed: row.condition! });
  }
  return seeds;
}

/** Foreign keys are checked at the end of a statement, so within one the order of the tables does not matter. */
function atOnce(changes: readonly string[]): string {
  return changes.length === 0 ? '' : `WITH ${changes.map((change, i) => `c${i} AS (${change})`).join()} SELECT;`;
}

const locking = (names: readonly string[]): string =>
  names.length === 0 ? '' : `LOCK ${names.map((name) => `ONLY ${name}`).join()} IN EXCLUSIVE MODE;`;

export const emptying = (names: readonly string[]): string =>
  locking(names) + atOnce(names.map((name) => `DELETE FROM ONLY ${name}`));

interface Counts {
  readonly all: number;
  /** The rows that are still as they were recorded. */
  readonly seeds: number;
}

/** Scans each table once. */
async function count(run: Run, tables: readonly Table[], seeds: Seeds): Promise<Map<string, Counts>> {
  if (tables.length === 0) return new Map();
  const scans = tables.map(({ name, shape, isTracked }) => {
    const seed = seeds.get(name);
    const isSeed = isTracked && seed?.shape === shape ? seed.isSeed : 'false';
    return `(${literal(name)}, (SELECT ARRAY[count(*), count(*) FILTER (WHERE ${isSeed})] FROM ONLY ${name}))`;
  });
  const rows = await run(
    `SELECT name, n[1]::text AS all, n[2]::text AS seeds FROM (VALUES ${scans.join()}) v (name, n)`,
  );
  return new Map(rows.map((row) => [row.name!, { all: Number(row.all), seeds: Number(row.seeds) }]));
}

/**
 * The foreign keys, between any partitions of their tables. `columns` is set if no index serves the key, the role may create one, and no
 * event trigger could record or refuse that.
 */
const foreignKeys = `
  WITH r AS (SELECT oid, name, coalesce(pg_partition_root(oid), oid) AS root FROM (${relations}) r WHERE kind = 'r'),
  keys AS (
    SELECT DISTINCT coalesce(pg_partition_root(conrelid), conrelid) AS child, coalesce(pg_partition_root(confrelid), confrelid) AS parent,
      ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = conrelid AND attnum = ANY (conkey) AND convalidated) AS names
    FROM pg_constraint WHERE contype = 'f')
  SELECT c.name AS child, p.name AS parent, relnamespace::regnamespace::text AS schema,
    (SELECT string_agg(quote_ident(attname), ', ') FROM pg_attribute WHERE attrelid = c.oid AND attname = ANY (names)
      HAVING NOT EXISTS (SELECT FROM pg_event_trigger WHERE evtenabled <> 'D')
      AND pg_has_role(relowner, 'USAGE') AND has_schema_privilege(relnamespace, 'CREATE') AND NOT EXISTS (
        SELECT FROM pg_index WHERE indrelid = c.oid AND indisvalid AND indpred IS NULL AND (indkey::int2[])[:cardinality(names) - 1] @> array_agg(attnum)
      )) AS columns
  FROM keys JOIN r c ON c.root = keys.child JOIN r p ON p.root = keys.parent JOIN pg_class ON pg_class.oid = c.oid`;

/** Without an index, each deleted row scans the tables that refer to it. Above this many rows on both sides, building one is quicker. */
const maxScans = 20;

/** Decides which tables to rewrite, and which foreign keys need an index meanwhile. */
function plan(
  seeds: Seeds,
  counts: ReadonlyMap<string, Counts>,
  keys: Rows,
): { rewritten: Set<string>; indexed: Rows } {
  const rewritten = new Set([...seeds.keys()].filter((name) => counts.get(name)?.seeds !== seeds.get(name)!.count));
  for (const name of rewritten)
    for (const { child, parent } of keys) if (parent === name && seeds.has(child!)) rewritten.add(child!);
  const deletedOf = (name: string): number =>
    counts.get(name)!.all - (rewritten.has(name) ? 0 : counts.get(name)!.seeds);
  const slow = keys.filter(
    ({ child, parent, columns }) => columns && deletedOf(parent!) > maxScans && counts.get(child!)!.all > maxScans,
  );
  return { rewritten, indexed: [...new Map(slow.map((key) => [`${key.child} ${key.columns}`, key])).values()] };
}

/** Restores the rows within the caller's transaction. The result replaces `seeds` once that has committed. */
export async function restoreRows(run: Run, names: readonly string[], seeds: Seeds): Promise<Seeds> {
  // The locks keep a suite's background work from writing between the count and the restore.
  const tables = tablesOf(await run(locking(names) + described));
  const counts = await count(run, tables, seeds);
  const needsKeys =
    [...seeds].some(([name, seed]) => counts.get(name)?.seeds !== seed.count) ||
    [...counts.values()].some((each) => each.all - each.seeds > maxScans);
  const { rewritten, indexed } = plan(seeds, counts, needsKeys ? await run(foreignKeys) : []);

  const deletes = [...counts].flatMap(([name, each]) => {
    const kept = rewritten.has(name) ? 0 : each.seeds;
    return each.all === kept
      ? []
      : `DELETE FROM ONLY ${name} WHERE NOT ${kept === 0 ? 'false' : seeds.get(name)!.isSeed}`;
  });
  const script = [
    ...indexed.map(({ child, columns }, i) => `CREATE INDEX sendonce_reset_${i} ON ${child} (${columns});`),
    atOnce(deletes),
    ...indexed.map(({ schema }, i) => `DROP INDEX ${schema}.sendonce_reset_${i};`),
    atOnce(Array.from(rewritten, (name) => seeds.get(name)!.insert)),
  ].join('');
  if (script !== '') await run(script);

  const next = new Map(seeds);
  for (const table of tables.filter(({ name }) => rewritten.has(name))) {
    const [row] = await run(`SELECT ${isSeedOf(table)} AS condition FROM ONLY ${table.name} t HAVING true`);
    next.set(table.name, { ...seeds.get(table.name)!, shape: table.shape, isSeed: row!.condition! });
  }
  return next;
}
