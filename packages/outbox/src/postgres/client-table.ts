import type { TableNames } from './names.ts';
import { type RunStatements, textLiteral } from './run-statements.ts';

/** Another client's row, with another cluster. */
export interface Rival {
  readonly clusterId: string;
  /** Changes whenever that client confirms its row. */
  readonly stamp: string;
}

export interface Registration {
  readonly clusterId: string;
  /** `asked`: a client of another cluster waits for a confirmation. `due`: the last one was a minute ago. */
  readonly state: 'confirmed' | 'asked' | 'due';
}

export interface Removals {
  /** Rivals that were asked, and have not confirmed. */
  readonly silent: readonly Rival[];
  /** Rows that were due long ago. Only a starting client removes them: after a database outage, all rows look like that. */
  readonly abandoned: boolean;
}

const stamp = "id || ' ' || extract(epoch FROM confirmed_at)";

/** The rows of the clients that use an outbox. They all name the same Kafka cluster. */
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

  /** Writes the client's row, unless it has rivals. Then it removes its row, asks them to confirm theirs, and resolves to them. */
  async register(id: string, clusterId: string, { silent, abandoned }: Removals): Promise<Rival[]> {
    const table = this.#table;
    const cluster = textLiteral(clusterId);
    const removed = [
      `id = '${id}'`,
      ...silent.map((rival) => `${stamp} = ${textLiteral(rival.stamp)}`),
      ...(abandoned ? ["confirmed_at < now() - interval '3 min'"] : []),
    ];
    const rivals = `FROM ${table} WHERE cluster_id <> ${cluster}`;
    const results = await this.#run(
      'clients',
      `SELECT pg_advisory_xact_lock(hashtextextended('${table}', 0))`,
      `DELETE FROM ${table} WHERE ${removed.join(' OR ')}`,
      `UPDATE ${table} SET is_asked = true WHERE cluster_id <> ${cluster} AND NOT is_asked`,
      `INSERT INTO ${table} (id, cluster_id) SELECT '${id}', ${cluster} WHERE NOT EXISTS (SELECT ${rivals})`,
      `SELECT cluster_id, ${stamp} AS stamp ${rivals}`,
    );
    return results.at(-1)!.map((row) => ({ clusterId: row.cluster_id!, stamp: row.stamp! }));
  }

  async remove(id: string): Promise<void> {
    await this.#run('clients', `DELETE FROM ${this.#table} WHERE id = '${id}'`);
  }
}
