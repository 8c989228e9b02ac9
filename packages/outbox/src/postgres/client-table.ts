import { textLiteral } from '@sendonce/postgres';
import type { TableNames } from './names.ts';
import type { RunStatements } from './run-statements.ts';

/** Another client of the same outbox that is registered with a different Kafka cluster. */
export interface ConflictingClient {
  readonly clusterId: string;
  /** That client's ID and the time of its last confirmation. The value therefore changes whenever it confirms its row. */
  readonly stamp: string;
  /** Whether this row is that client's slow mark, and has not expired. A mark shows that the client runs, but confirms no cluster. */
  readonly isSlowMark: boolean;
}

export interface Registration {
  readonly clusterId: string;
  /**
   * Whether the client must confirm its row again. `asked`: yes, because a client of another cluster is waiting for that. `due`: yes,
   * because the last confirmation was over a minute ago.
   */
  readonly state: 'confirmed' | 'asked' | 'due';
}

/** Selects which rows of other clients `register` deletes, because those clients seem to have crashed. */
export interface Removals {
  /** The conflicting clients that were asked to confirm their rows, and have not done so. */
  readonly silent: readonly ConflictingClient[];
  /**
   * Whether to delete rows that have not been confirmed for three minutes. Only a starting client sets this. If running clients did, they
   * would delete each other's rows after a database outage, when all rows are that old.
   */
  readonly abandoned: boolean;
}

const stamp = "id || ' ' || extract(epoch FROM confirmed_at)";
/** A running client rewrites its rows after a minute. The other two minutes are for its statements, which may take 30 s each. */
const isAbandoned = "confirmed_at < now() - interval '3 min'";
const markSuffix = ' slow';
const rowsOf = (id: string): string => `id IN ('${id}', '${id}${markSuffix}')`;

/**
 * The table with one row for each running sendonce client that uses an outbox. All rows name the same Kafka cluster; see
 * `relay/cluster-guard.ts`. A slow client has a second row, its slow mark.
 */
export class ClientTable {
  readonly #run: RunStatements;
  readonly #table: string;
  readonly #lock: string;

  constructor(database: RunStatements, { clients }: TableNames) {
    this.#run = database;
    this.#table = clients;
    this.#lock = `SELECT pg_advisory_xact_lock(hashtextextended('${clients}', 0))`;
  }

  async read(id: string): Promise<Registration | null> {
    const [rows] = await this.#run(
      'clients',
      (
        parameter,
      ) => `SELECT cluster_id, CASE WHEN is_asked THEN 'asked' WHEN confirmed_at < now() - interval '1 min' THEN 'due' ELSE 'confirmed' END AS state
      FROM ${this.#table} WHERE id = ${parameter(id)}::text`,
    );
    const [row] = rows!;
    return row === undefined ? null : { clusterId: row.cluster_id!, state: row.state as Registration['state'] };
  }

  /**
   * Writes or confirms the row of the client `id`, unless clients of another Kafka cluster are registered. In that case it deletes the row
   * of `id`, asks the other clients to confirm their rows, and resolves to those clients. `isSlow` says whether the client has a slow mark
   * afterwards.
   */
  async register(
    id: string,
    clusterId: string,
    { silent, abandoned }: Removals,
    isSlow = false,
  ): Promise<ConflictingClient[]> {
    const table = this.#table;
    const cluster = textLiteral(clusterId);
    const removed = [
      rowsOf(id),
      ...silent.map((other) => `${stamp} = ${textLiteral(other.stamp)}`),
      ...(abandoned ? [isAbandoned] : []),
    ];
    const conflicting = `FROM ${table} WHERE cluster_id <> ${cluster}`;
    const results = await this.#run(
      'clients',
      this.#lock,
      `DELETE FROM ${table} WHERE ${removed.join(' OR ')}`,
      `UPDATE ${table} SET is_asked = true WHERE cluster_id <> ${cluster} AND NOT is_asked`,
      `INSERT INTO ${table} (id, cluster_id) SELECT '${id}', ${cluster} WHERE NOT EXISTS (SELECT ${conflicting})`,
      this.#mark(id, String(isSlow)),
      `SELECT cluster_id, ${stamp} AS stamp, (id LIKE '%${markSuffix}' AND NOT ${isAbandoned})::text AS is_slow_mark ${conflicting}`,
    );
    return results
      .at(-1)!
      .map((row) => ({ clusterId: row.cluster_id!, stamp: row.stamp!, isSlowMark: row.is_slow_mark === 'true' }));
  }

  /** If the client `id` was asked to confirm its row, writes or renews its slow mark, and resolves to true. */
  async postpone(id: string): Promise<boolean> {
    const results = await this.#run('clients', this.#lock, this.#mark(id, 'is_asked'));
    return results.at(-1)!.length > 0;
  }

  async remove(id: string): Promise<void> {
    // Without the lock, deleting two rows could deadlock with a client that flags them.
    await this.#run('clients', this.#lock, `DELETE FROM ${this.#table} WHERE ${rowsOf(id)}`);
  }

  /** The mark is copied from the client's row, so a client whose row was deleted gets none. */
  #mark(id: string, condition: string): string {
    return `INSERT INTO ${this.#table} (id, cluster_id) SELECT id || '${markSuffix}', cluster_id FROM ${this.#table} WHERE id = '${id}' AND ${condition}
      ON CONFLICT (id) DO UPDATE SET confirmed_at = excluded.confirmed_at RETURNING id`;
  }
}
