import type { TableNames } from './names.ts';
import { type RunStatements, textLiteral } from './run-statements.ts';

/** Another client of the same outbox that is registered with a different Kafka cluster. */
export interface ConflictingClient {
  readonly clusterId: string;
  /** That client's ID and the time of its last confirmation. The value therefore changes whenever it confirms its row. */
  readonly stamp: string;
  /** Whether that client is running, but still waits for its cluster ID from Kafka. */
  readonly isPostponed: boolean;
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

/**
 * The table with one row for each running sendonce client that uses an outbox. All rows name the same Kafka cluster; see
 * `relay/cluster-guard.ts`.
 */
export class ClientTable {
  readonly #run: RunStatements;
  readonly #table: string;

  constructor(database: RunStatements, { clients }: TableNames) {
    this.#run = database;
    this.#table = clients;
  }

  async read(id: string): Promise<Registration | null> {
    const [rows] = await this.#run(
      'clients',
      `SELECT cluster_id, CASE WHEN is_asked THEN 'asked' WHEN confirmed_at < now() - interval '1 min' THEN 'due' ELSE 'confirmed' END AS state
      FROM ${this.#table} WHERE id = '${id}'`,
    );
    const [row] = rows!;
    return row === undefined ? null : { clusterId: row.cluster_id!, state: row.state as Registration['state'] };
  }

  /**
   * Writes or confirms the row of the client `id`, unless clients of another Kafka cluster are registered. In that case it deletes the row
   * of `id`, asks the other clients to confirm their rows, and resolves to those clients.
   */
  async register(id: string, clusterId: string, { silent, abandoned }: Removals): Promise<ConflictingClient[]> {
    const table = this.#table;
    const cluster = textLiteral(clusterId);
    const removed = [
      `id = '${id}'`,
      ...silent.map((other) => `${stamp} = ${textLiteral(other.stamp)}`),
      ...(abandoned ? ["confirmed_at < now() - interval '3 min'"] : []),
    ];
    const conflicting = `FROM ${table} WHERE cluster_id <> ${cluster}`;
    const results = await this.#run(
      'clients',
      `SELECT pg_advisory_xact_lock(hashtextextended('${table}', 0))`,
      `DELETE FROM ${table} WHERE ${removed.join(' OR ')}`,
      `UPDATE ${table} SET is_asked = true WHERE cluster_id <> ${cluster} AND NOT is_asked`,
      `INSERT INTO ${table} (id, cluster_id) SELECT '${id}', ${cluster} WHERE NOT EXISTS (SELECT ${conflicting})`,
      `SELECT cluster_id, ${stamp} AS stamp, (confirmed_at > clock_timestamp() + interval '1 min')::text AS is_postponed ${conflicting}`,
    );
    return results
      .at(-1)!
      .map((row) => ({ clusterId: row.cluster_id!, stamp: row.stamp!, isPostponed: row.is_postponed === 'true' }));
  }

  /**
   * If the client `id` was asked to confirm its row, notes that its confirmation will come later, and resolves to true. The note is a time
   * in the future, which clients of earlier releases take for a confirmation.
   */
  async postpone(id: string): Promise<boolean> {
    const [rows] = await this.#run(
      'clients',
      `UPDATE ${this.#table} SET confirmed_at = now() + interval '3 min' WHERE id = '${id}' AND is_asked RETURNING id`,
    );
    return rows!.length > 0;
  }

  async remove(id: string): Promise<void> {
    await this.#run('clients', `DELETE FROM ${this.#table} WHERE id = '${id}'`);
  }
}
