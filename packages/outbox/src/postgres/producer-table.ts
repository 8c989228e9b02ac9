/**
 * Keeps the relay's producer ID and epoch for each topic, so that the next holder of the lease can fence the former one (rule O7).
 *
 * No epoch may be handed out twice: Kafka would take the second user's batches for duplicates and acknowledge them, and the relay would
 * delete their rows. So an ID is continued only if its row is certainly the latest that was ever written for it:
 *
 * - The table is unlogged. A crash empties it, and no standby, physical backup or logical subscriber has its rows.
 * - A row names the server's run and the database, which differ in a copy of the files, and in a database made from a template.
 * - A row names the transaction that wrote it. One that was restored from a dump, even into the same table, has another `xmin`.
 *
 * Any other row is replaced, with a new producer ID. That is always safe, and only leaves the former holder unfenced.
 */
import { randomInt } from 'node:crypto';
import { relation, serverRunSql, sqlState, textLiteral } from '@sendonce/postgres';
import { lastEpoch, type ProducerIdentity } from '@sendonce/producer-core/transport';
import { withdrawnError } from '../model/errors.ts';
import type { TableNames } from './names.ts';
import type { RunStatements } from './run-statements.ts';

/** The relay that asks for an epoch, and the topic that it is for. */
export interface EpochOwner {
  readonly holder: string;
  readonly topic: string;
  /** The IDs of the Kafka cluster and of the topic. */
  readonly incarnation: string;
}

/** The classes of error that mean that the table is missing, forbidden or changed. Trying again would not help. */
const unusable = /^(0A|22|23|42|P000)/;

const originSql = (transactionId: string): string =>
  `concat_ws(' ', ${serverRunSql}, (SELECT oid FROM pg_database WHERE datname = current_database()), ${transactionId})`;
const ownOrigin = originSql('pg_current_xact_id()::xid');

/** Adds the table. Each role gets the privileges that it has on the lease. */
export function createProducersSql({ rows, lease, producer }: TableNames): string {
  return `CREATE UNLOGGED TABLE ${producer} (
  topic text PRIMARY KEY,
  incarnation text NOT NULL,
  producer_id bigint NOT NULL,
  epoch integer NOT NULL,
  origin text NOT NULL
);
EXECUTE 'ALTER TABLE ${producer} OWNER TO ' || ${relation(rows, 'relowner')}::regrole;
EXECUTE (SELECT coalesce(string_agg(format('GRANT %s ON ${producer} TO %s;', privilege_type,
  CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END), ''), '') FROM aclexplode(${relation(lease, 'relacl')}));`;
}

/** Runs the statements on the table of producer IDs. Each rejects unless the relay is the lease's holder. */
export class ProducerTable {
  readonly #run: RunStatements;
  readonly #names: TableNames;

  constructor(database: RunStatements, names: TableNames) {
    this.#run = database;
    this.#names = names;
  }

  /** Resolves to the topic's producer ID with its next epoch, or to `null` if there is none that may be continued. */
  next({ holder, topic, incarnation }: EpochOwner): Promise<ProducerIdentity | null> {
    return this.#write(
      holder,
      (isHolder) => `UPDATE ${this.#names.producer} SET epoch = epoch + 1, origin = ${ownOrigin}
      WHERE topic = (SELECT ${textLiteral(topic)}) AND incarnation = ${textLiteral(incarnation)}
        AND origin = ${originSql('xmin')} AND epoch < ${lastEpoch} AND ${isHolder}`,
    );
  }

  /**
   * Stores a new producer ID for the topic, and resolves to it with its first epoch, or to `null` if the table is unusable. That epoch is
   * high and random, because a restored Kafka may issue the ID again, to a producer that starts at 0 or to another outbox's relay.
   *
   * @limit Outbox: If Kafka's disks or the running machine of Postgres are reverted to a snapshot, a relay may continue a producer ID that
   * is no longer its own. It can then fence another producer, or Kafka can take its events for duplicates. A snapshot leaves no trace in
   * either server. Before you start the service again, truncate the outbox's `_v7_producer` table.
   */
  begin({ holder, topic, incarnation }: EpochOwner, producerId: bigint): Promise<ProducerIdentity | null> {
    return this.#write(
      holder,
      (isHolder) => `INSERT INTO ${this.#names.producer} (topic, incarnation, producer_id, epoch, origin)
      SELECT ${textLiteral(topic)}, ${textLiteral(incarnation)}, ${producerId}, ${randomInt(2 ** 13, 2 ** 14)}, ${ownOrigin} WHERE ${isHolder}
      ON CONFLICT (topic) DO UPDATE
      SET incarnation = excluded.incarnation, producer_id = excluded.producer_id, epoch = excluded.epoch, origin = excluded.origin`,
    );
  }

  /** The lease's row is locked, or a successor could take the lease and an epoch in between, and this relay would get a higher one. */
  async #write(holder: string, statement: (isHolder: string) => string): Promise<ProducerIdentity | null> {
    const { lease, producer } = this.#names;
    const selectHolder = `SELECT holder FROM ${lease} WHERE singleton AND holder = '${holder}'`;
    const results = await this.#run(
      'lease',
      `LOCK ${producer} IN ROW EXCLUSIVE MODE`,
      // TRUNCATE and DROP lock tables in any order, so waiting here could deadlock.
      `LOCK ${lease} IN ROW SHARE MODE NOWAIT`,
      `${selectHolder} FOR SHARE`,
      `${statement(`EXISTS (${selectHolder})`)} RETURNING producer_id::text, epoch::text`,
    ).catch((error: Error) => {
      if (unusable.test(sqlState(error.cause) ?? '')) return null;
      throw error;
    });
    if (results === null) return null;
    if (results.at(-2)!.length === 0) throw withdrawnError();
    const [row] = results.at(-1)!;
    return row === undefined ? null : { producerId: BigInt(row.producer_id!), epoch: Number(row.epoch) };
  }
}
