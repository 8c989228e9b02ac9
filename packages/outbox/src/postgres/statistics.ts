import type { FailedRow, OutboxStats } from '../model/rows.ts';
import { countOf, countSql } from './delayed-rows.ts';
import type { TableNames } from './names.ts';
import type { Row, RunStatements } from './run-statements.ts';

/** For `health`, the keys of failed rows are left out, since they are private, and so is the slow count of the rows that they hold back. */
export type StatsUse = 'operator' | 'health';

const failedShown = 100;
const keyBytesShown = 256;
/** A condition that every row meets, and that leads through the primary key. The table's file keeps the size of its largest backlog. */
const anyId = `id >= ${Number.MIN_SAFE_INTEGER}`;

/** Counts an outbox's rows, and lists the failed ones. */
export class Statistics {
  readonly #run: RunStatements;
  readonly #names: TableNames;

  constructor(database: RunStatements, names: TableNames) {
    this.#run = database;
    this.#names = names;
  }

  async read(use: StatsUse): Promise<OutboxStats> {
    const { rows } = this.#names;
    const details = `, encode(substr(key, 1, ${keyBytesShown + 1}), 'hex') AS key, coalesce(held_back, 0)::text AS held_back`;
    const heldBack = `LEFT JOIN (SELECT topic, key, count(*) AS held_back FROM ${rows}
      WHERE ${anyId} AND failed_at IS NULL AND (topic, key) IN (SELECT topic, key FROM failed) GROUP BY 1, 2) behind USING (topic, key)`;
    const isDetailed = use === 'operator';
    const [totals, failed, ...delayed] = await this.#run(
      isDetailed ? null : 'stats',
      `SELECT count(*)::text AS backlog, count(failed_at)::text AS failed,
        greatest(0, round(extract(epoch FROM clock_timestamp() - min(created_at)) * 1000))::text AS age FROM ${rows} WHERE ${anyId}`,
      `WITH failed AS (SELECT * FROM (SELECT * FROM ${rows} WHERE failed_at IS NOT NULL OFFSET 0) f ORDER BY id LIMIT ${failedShown})
      SELECT id::text, topic, error_code, error_message, round(extract(epoch FROM failed_at) * 1000)::text AS since
        ${isDetailed ? `${details} FROM failed ${heldBack}` : 'FROM failed'} ORDER BY failed.id`,
      ...countSql(this.#names),
    );
    const { backlog, failed: failedRows, age } = totals![0]!;
    return {
      backlog: Number(backlog),
      oldestAgeMs: Number(age),
      delayed: countOf(delayed),
      failedRows: Number(failedRows),
      failed: failed!.map(failedRow),
    };
  }
}

function keyAsText(hex: string): string {
  const bytes = Buffer.from(hex, 'hex');
  const shown = bytes.subarray(0, keyBytesShown);
  const rest = bytes.length > shown.length ? '…' : '';
  try {
    // With `stream`, the decoder accepts a last character that the truncation has cut in two.
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(shown, { stream: rest !== '' }) + rest;
  } catch {
    return `0x${shown.toString('hex')}${rest}`;
  }
}

function failedRow({ id, topic, key, held_back, error_code, error_message, since }: Row): FailedRow {
  return {
    id: id!,
    topic: topic!,
    ...(key !== undefined && { key: key === null ? null : keyAsText(key), heldBackRows: Number(held_back) }),
    code: error_code ?? '',
    reason: error_message ?? '',
    since: new Date(Number(since)).toISOString(),
  };
}
