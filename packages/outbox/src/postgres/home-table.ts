import { platformRuntime, type Runtime } from '@sendonce/foundation';
import {
  homeColumns,
  homeIdSql,
  isCopySql,
  placeColumns,
  placeSql,
  relation,
  textLiteral,
  unquoted,
} from '@sendonce/postgres';
import type { Home, KafkaCluster } from '../model/home.ts';
import type { TableNames } from './names.ts';
import type { Row, RunStatements } from './run-statements.ts';

const leasePollMs = 250;
/** A holder renews its lease after a third of its term, and notices within this time that the renewal is due. */
const renewalDelayMs = 2_000;
const maxLeaseWatchMs = 30_000;

interface LeaseWatch {
  readonly runtime?: Runtime;
  readonly isBrief?: boolean;
  isAborted(): boolean;
}

/** Adds the home table. Every role that may publish or relay may use it, so an upgrade needs no new grants. */
export function createHomeSql({ rows, home }: TableNames): string {
  return `CREATE TABLE ${home} (${homeColumns}, cluster_id text, address text, is_local boolean);
EXECUTE 'ALTER TABLE ${home} OWNER TO ' || ${relation(rows, 'relowner')}::regrole;
EXECUTE (SELECT coalesce(string_agg(format('GRANT SELECT, INSERT, UPDATE ON ${home} TO %s;',
  CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END), ''), '')
  FROM aclexplode(${relation(rows, 'relacl')}) WHERE privilege_type IN ('INSERT', 'DELETE'));`;
}

const orNull = (text: string | null): string => (text === null ? 'NULL' : textLiteral(text));
const valuesOf = ({ id, address, isLocal }: KafkaCluster): string => `${orNull(id)}, ${orNull(address)}, ${isLocal}`;
const isSame = ({ id, cluster }: Home): string =>
  `id = ${textLiteral(id)} AND cluster_id IS NOT DISTINCT FROM ${orNull(cluster?.id ?? null)}`;

const homeFields = `id, ${isCopySql}::text AS is_copy, database_name, cluster_id, address, is_local::text`;

function homeOf(row: Row | undefined): Home | null {
  if (row === undefined) return null;
  const { id, is_copy, database_name, cluster_id = null, address = null, is_local } = row;
  const cluster = cluster_id === null ? null : { id: cluster_id, address, isLocal: is_local === 'true' };
  return { id: id!, isCopy: is_copy === 'true', database: database_name!, cluster };
}

/** The table whose single row says where an outbox lives, and to which Kafka cluster its events go. */
export class HomeTable {
  readonly #run: RunStatements;
  readonly #names: TableNames;

  constructor(database: RunStatements, names: TableNames) {
    this.#run = database;
    this.#names = names;
  }

  get label(): string {
    return this.#names.label;
  }

  /** The home table's own name, without quotes. */
  get name(): string {
    return unquoted(this.#names.home);
  }

  /** Returns a query that finds a row unless the outbox has moved, or its home is no longer `home`. */
  unchangedSql(home: Home): string {
    return `SELECT 1 FROM ${this.#names.home} WHERE ${isSame(home)} AND NOT ${isCopySql}`;
  }

  /** Resolves to `null` if no process has used the outbox yet, or its tables were emptied. */
  async read(): Promise<Home | null> {
    return homeOf(await this.#first(`SELECT ${homeFields} FROM ${this.#names.home}`));
  }

  /**
   * Writes the row unless it exists, and resolves to it. The migration does not write it, since a logical subscriber must get it from its
   * publisher.
   */
  async create(cluster: KafkaCluster): Promise<Home | null> {
    const { home } = this.#names;
    const written = await this.#first(`INSERT INTO ${home} (id, ${placeColumns}, cluster_id, address, is_local)
      VALUES (${homeIdSql()}, ${placeSql(home)}, ${valuesOf(cluster)}) ON CONFLICT DO NOTHING RETURNING ${homeFields}`);
    return homeOf(written) ?? this.read();
  }

  /** Records the present place and `cluster`, unless another process has changed the row since it was `home`. Resolves to the row. */
  async record(home: Home, cluster: KafkaCluster, isAnew: boolean): Promise<Home | null> {
    return (
      homeOf(await this.#first(`${this.#recordSql(home, cluster, isAnew)} RETURNING ${homeFields}`)) ?? this.read()
    );
  }

  /**
   * Records the present place and `cluster` for an operator. With `isCopy`, the same transaction gives the outbox a new ID, and deletes the
   * unsent and kept events of the original. If another process has changed the row since it was `home`, this does nothing, and resolves to
   * false: the events may then be the copy's own.
   */
  async adopt(home: Home, cluster: KafkaCluster, isCopy: boolean): Promise<boolean> {
    const { rows, delayed, sent } = this.#names;
    const ifRecorded = `WHERE EXISTS (SELECT FROM ${this.#names.home} WHERE xmin = pg_current_xact_id()::xid)`;
    const deletes = [
      `DELETE FROM ${delayed} ${ifRecorded}`,
      `DELETE FROM ${rows} ${ifRecorded}`,
      `DO $$ BEGIN IF ${relation(sent)} IS NOT NULL THEN DELETE FROM ${sent} ${ifRecorded}; END IF; END $$`,
    ];
    const record = `${this.#recordSql(home, cluster, isCopy)} AND (${isCopySql}) = ${home.isCopy} RETURNING id`;
    const [recorded] = await this.#run(null, record, ...(isCopy ? deletes : []));
    return recorded!.length > 0;
  }

  /** Each table has its own request, since holding one table's lock while waiting for another's could deadlock with a TRUNCATE. */
  async hasEvents(): Promise<boolean> {
    // Delayed rows only move to the outbox, so this order misses none.
    for (const table of [this.#names.delayed, this.#names.rows])
      if (await this.#first(`SELECT 1 FROM ${table} LIMIT 1`)) return true;
    return false;
  }

  /**
   * Whether a relay runs. A crashed relay, and a dump, leave a lease behind, so this watches the lease until it is renewed or has expired.
   * With `isBrief`, an overdue renewal counts as expiry, although the relay may only be slow. It resolves to true if it is aborted.
   */
  async isLeaseRenewed({ runtime = platformRuntime, isAborted, isBrief = false }: LeaseWatch): Promise<boolean> {
    const read = (): Promise<Row | undefined> =>
      this.#first(`SELECT expires_at::text AS until, (extract(epoch FROM expires_at - clock_timestamp()) * 1000)::text AS left_ms
        FROM ${this.#names.lease} WHERE singleton AND holder IS NOT NULL AND expires_at > clock_timestamp()`);
    const first = await read();
    if (first === undefined) return false;
    const endMs = runtime.monotonicMs() + Math.min(Number(first.left_ms) / 3 + renewalDelayMs, maxLeaseWatchMs);
    while (!isAborted()) {
      await new Promise<void>((resolve) => runtime.schedule(leasePollMs, resolve));
      const isOverdue = isBrief && runtime.monotonicMs() >= endMs;
      const lease = await read();
      if (lease === undefined || lease.until !== first.until) return lease !== undefined;
      if (isOverdue) return false;
    }
    return true;
  }

  #recordSql(home: Home, cluster: KafkaCluster, isAnew: boolean): string {
    const table = this.#names.home;
    const ofCluster = cluster.id === null ? '' : `, (cluster_id, address, is_local) = (${valuesOf(cluster)})`;
    return `UPDATE ${table} SET id = ${isAnew ? homeIdSql() : 'id'}, (${placeColumns}) = (${placeSql(table)})${ofCluster} WHERE ${isSame(home)}`;
  }

  async #first(statement: string): Promise<Row | undefined> {
    const [rows] = await this.#run('home', statement);
    return rows![0];
  }
}
