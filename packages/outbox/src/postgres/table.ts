import { codeOf, reasonOf } from '../model/errors.ts';
import {
  beforeAllIds,
  type Committers,
  type FailedRow,
  type IdRange,
  type OutboxStats,
  type Outcomes,
  type ReadRequest,
  type RowSelector,
  type StoredRow,
  type TopicKey,
} from '../model/rows.ts';
import { type Database, type Row, textLiteral } from './database.ts';
import { schemaSql } from './migrations.ts';
import type { TableNames } from './names.ts';
import { conditionsFor, packedRow, stampOfRow, storedRow } from './stored-rows.ts';

export interface ReadResult {
  /** Changes when rows that were skipped may be due: the lease changed hands, or rows were retried or discarded. */
  readonly revision: string;
  readonly rows: readonly StoredRow[];
}

const failedShown = 100;
const keyBytesShown = 256;

/** The statements of relays and operators. */
export class OutboxTable {
  readonly names: TableNames;
  readonly #run: Database;
  /** A condition on `r`: neither it nor another row of its key has failed. */
  readonly #isDue: string;

  constructor(database: Database, names: TableNames) {
    this.names = names;
    this.#run = database;
    const failed = `SELECT FROM ${names.rows} f WHERE f.failed_at IS NOT NULL`;
    this.#isDue = `r.failed_at IS NULL AND (NOT EXISTS (${failed})
      OR NOT EXISTS (${failed} AND f.topic = r.topic AND sha256(f.key) = sha256(r.key) OFFSET 0))`;
  }

  async migrate(): Promise<void> {
    await this.#run(schemaSql(this.names));
  }

  /** Takes or renews the lease, by the database's clock. Resolves to whether `holder` has it. */
  async lease(holder: string, leaseMs: number): Promise<boolean> {
    const { lease } = this.names;
    const [, rows] = await this.#run(
      `INSERT INTO ${lease} DEFAULT VALUES ON CONFLICT DO NOTHING`,
      `UPDATE ${lease}
      SET holder = '${holder}', expires_at = clock_timestamp() + interval '1 millisecond' * ${leaseMs},
        revision = revision + (holder IS DISTINCT FROM '${holder}')::int
      WHERE holder = '${holder}' OR expires_at <= clock_timestamp() RETURNING holder`,
    );
    return rows!.length > 0;
  }

  async release(holder: string): Promise<void> {
    await this.#run(
      `UPDATE ${this.names.lease} SET holder = NULL, expires_at = '-infinity' WHERE holder = '${holder}'`,
    );
  }

  /** `nextval` locks its sequence until the transaction ends, so the locks show who may still commit an id above `settledId`. */
  async committers(settledId: number): Promise<Committers> {
    const { ids } = this.names;
    const [last, holders] = await this.#run(
      `SELECT (CASE WHEN is_called THEN last_value ELSE last_value - 1 END)::text AS id FROM ${ids}`,
      `WITH locks AS MATERIALIZED (SELECT * FROM pg_locks WHERE (SELECT last_value > ${settledId} FROM ${ids}))
      SELECT transactionid::text AS xid FROM locks WHERE locktype = 'transactionid' AND granted AND virtualtransaction IN (
        SELECT virtualtransaction FROM locks WHERE relation = '${ids}'::regclass AND mode = 'RowExclusiveLock'
          AND database = (SELECT oid FROM pg_database WHERE datname = current_database()))`,
    );
    return { lastId: Number(last![0]!.id), transactions: holders!.map(({ xid }) => xid!) };
  }

  /** Reads the rows and the revision in one snapshot. `null` if `holder` has lost the lease. */
  async read(holder: string, request: ReadRequest): Promise<ReadResult | null> {
    const { afterId, maxRows, maxBytes, exceptIds, exceptTopics, exceptKeys, onlyKey } = request;
    const conditions = [
      `r.id > ${afterId}`,
      ...(exceptIds.length > 0 ? [`r.id NOT IN (SELECT unnest('{${exceptIds.join()}}'::bigint[]))`] : []),
      ...exceptTopics.map((topic) => `r.topic <> (SELECT ${textLiteral(topic)})`),
      ...exceptKeys.map((key) => `${hasKey(key)} IS NOT TRUE`),
      ...(onlyKey === null ? [] : [hasKey(onlyKey)]),
      this.#isDue,
    ];
    const [rows] = await this.#run(`SELECT topic, ${packedRow} AS packed FROM (
        SELECT *, sum(bytes) OVER (ORDER BY id ROWS UNBOUNDED PRECEDING) - bytes AS before FROM (
          SELECT r.*, coalesce(octet_length(key), 0) + coalesce(octet_length(value), 0) + octet_length(headers) AS bytes
          FROM ${this.names.rows} r WHERE ${conditions.join(' AND ')} ORDER BY r.id LIMIT ${maxRows}
        ) due
      ) next WHERE before < ${maxBytes}
      UNION ALL SELECT NULL, revision::text FROM ${this.names.lease} WHERE holder = '${holder}'`);
    // Only the lease's row has no topic.
    const lease = rows!.find(({ topic }) => topic === null);
    if (lease === undefined) return null;
    const stored = rows!.filter((row) => row !== lease).map(storedRow);
    return { revision: lease.packed!, rows: stored.sort((a, b) => a.id - b.id) };
  }

  /** Any relay may remove a row that Kafka has acknowledged. Only the active one may mark a row as failed. */
  async write(holder: string, { acknowledged, refused }: Outcomes): Promise<void> {
    const { rows, lease } = this.names;
    await this.#run(
      ...conditionsFor(acknowledged).map((condition) => `DELETE FROM ${rows} WHERE ${condition}`),
      ...refused.map(
        ({ row, error }) => `UPDATE ${rows}
        SET failed_at = clock_timestamp(), error_code = ${textLiteral(codeOf(error))}, error_message = ${textLiteral(inAscii(reasonOf(error)))}
        WHERE id = ${row.id} AND ${stampOfRow} = ${row.stamp} AND failed_at IS NULL AND EXISTS (SELECT FROM ${lease} WHERE holder = '${holder}')`,
      ),
    );
  }

  async stats(): Promise<OutboxStats> {
    const { rows } = this.names;
    const [, totals, failed] = await this.#run(
      'SET LOCAL enable_seqscan = on',
      `SELECT count(*)::text AS backlog, count(failed_at)::text AS failed,
        greatest(0, round(extract(epoch FROM clock_timestamp() - min(created_at)) * 1000))::text AS age FROM ${rows}`,
      `SELECT id::text, topic, error_code, error_message, round(extract(epoch FROM failed_at) * 1000)::text AS since,
        encode(substr(key, 1, ${keyBytesShown + 1}), 'hex') AS key
      FROM (SELECT * FROM ${rows} WHERE failed_at IS NOT NULL OFFSET 0) f ORDER BY f.id LIMIT ${failedShown}`,
    );
    const { backlog, failed: failedRows, age } = totals![0]!;
    return {
      backlog: Number(backlog),
      oldestAgeMs: Number(age),
      failedRows: Number(failedRows),
      failed: failed!.map(failedRow),
    };
  }

  async idRange(): Promise<IdRange> {
    const { rows } = this.names;
    const [ids] =
      await this.#run(`SELECT (SELECT min(id) FROM ${rows})::text AS first, (SELECT max(id) FROM ${rows})::text AS last,
      (SELECT id FROM ${rows} r WHERE ${this.#isDue} ORDER BY id LIMIT 1)::text AS due`);
    const { first, due, last } = ids![0]!;
    const none = Number.POSITIVE_INFINITY;
    return { firstId: Number(first ?? none), firstDueId: Number(due ?? none), lastId: Number(last ?? beforeAllIds) };
  }

  async countUpTo(id: number): Promise<number> {
    const [counts] = await this.#run(`SELECT count(*)::text AS count FROM ${this.names.rows} WHERE id <= ${id}`);
    return Number(counts![0]!.count);
  }

  /** Whether a row that is due has an id up to `id`. */
  async hasDueRowUpTo(id: number): Promise<boolean> {
    const [rows] = await this.#run(
      `SELECT id::text FROM ${this.names.rows} r WHERE r.id <= ${id} AND ${this.#isDue} LIMIT 1`,
    );
    return rows!.length > 0;
  }

  retry(selector: RowSelector | undefined): Promise<number> {
    return this.#change(`UPDATE ${this.names.rows} SET failed_at = NULL, error_code = NULL, error_message = NULL
      WHERE failed_at IS NOT NULL AND ${selector === undefined ? 'true' : selects(selector)}`);
  }

  discard(selector: RowSelector): Promise<number> {
    return this.#change(`DELETE FROM ${this.names.rows} WHERE ${selects(selector)}`);
  }

  /** The new revision also makes the active relay drop its copies of the rows. */
  async #change(statement: string): Promise<number> {
    const [counts] = await this.#run(
      `WITH changed AS (${statement} RETURNING 1) SELECT count(*)::text AS count FROM changed`,
      `UPDATE ${this.names.lease} SET revision = revision + 1`,
    );
    return Number(counts![0]!.count);
  }
}

function selects(selector: RowSelector): string {
  return 'id' in selector ? `id = ${BigInt(selector.id)}` : `topic = (SELECT ${textLiteral(selector.topic)})`;
}

function hasKey({ topic, key }: TopicKey): string {
  return `(r.topic = (SELECT ${textLiteral(topic)}) AND r.key = decode('${key}', 'base64'))`;
}

/** The database's encoding may lack any other character. */
function inAscii(text: string): string {
  return text.replaceAll('’', "'").replace(/[^ -~]/gu, '?');
}

function keyAsText(hex: string): string {
  const bytes = Buffer.from(hex, 'hex');
  const shown = bytes.subarray(0, keyBytesShown);
  const rest = bytes.length > shown.length ? '…' : '';
  try {
    // As a stream, it accepts a character that was cut in two.
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(shown, { stream: rest !== '' }) + rest;
  } catch {
    return `0x${shown.toString('hex')}${rest}`;
  }
}

function failedRow({ id, topic, key, error_code, error_message, since }: Row): FailedRow {
  return {
    id: id!,
    topic: topic!,
    key: key === null ? null : keyAsText(key!),
    code: error_code ?? '',
    reason: error_message ?? '',
    since: new Date(Number(since)).toISOString(),
  };
}
