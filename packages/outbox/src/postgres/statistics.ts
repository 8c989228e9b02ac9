import type { FailedRow, OutboxStats } from '../model/rows.ts';
import { boundedCountSql, countOf, countSql, isCountExact, maxCounted } from './delayed-rows.ts';
import type { TableNames } from './names.ts';
import type { Row, RunStatements } from './run-statements.ts';

/** For `health`, the keys of failed rows are left out, since they are private, and so is the slow count of the rows that they hold back. */
export type StatsUse = 'operator' | 'health';

const failedShown = 100;
const keyBytesShown = 256;
/** A condition that every row meets, and that leads through the primary key. The table's file keeps the size of its largest backlog. */
const anyId = `id >= ${Number.MIN_SAFE_INTEGER}`;
const totalColumns = `count(*)::text AS backlog, count(failed_at)::text AS failed,
  greatest(0, round(extract(epoch FROM clock_timestamp() - min(created_at)) * 1000))::text AS age`;

/** A column with the server's time for the request so far, in ms. Columns are evaluated in order, so it must be the last. */
export const tookColumn = `round(extract(epoch FROM clock_timestamp() - statement_timestamp()) * 1000)::text AS took`;

/** A result, and how long the server has worked on it. Waits for the pool, the network or the event loop are not included. */
export interface Timed<T> {
  readonly result: T;
  readonly serverMs: number;
}

/** Counts an outbox's rows, and lists the failed ones. */
export class Statistics {
  readonly #run: RunStatements;
  readonly #names: TableNames;
  /** Whether the last request found no failed row and few delayed ones, so that a single SELECT is likely to be enough for the next. */
  #wereUsual = false;

  constructor(database: RunStatements, names: TableNames) {
    this.#run = database;
    this.#names = names;
  }

  async read(use: StatsUse): Promise<Timed<OutboxStats>> {
    const usual = use === 'health' && this.#wereUsual ? await this.#readUsual() : null;
    if (usual !== null) return usual;
    const { rows } = this.#names;
    const details = `, encode(substr(key, 1, ${keyBytesShown + 1}), 'hex') AS key, coalesce(held_back, 0)::text AS held_back`;
    const heldBack = `LEFT JOIN (SELECT topic, key, count(*) AS held_back FROM ${rows}
      WHERE ${anyId} AND failed_at IS NULL AND (topic, key) IN (SELECT topic, key FROM failed) GROUP BY 1, 2) behind USING (topic, key)`;
    const isDetailed = use === 'operator';
    const [locked, totals, failed, ...delayed] = await this.#run(
      isDetailed ? null : 'stats',
      // This statement only locks the table, so that a wait for the lock is not taken for work.
      `SELECT (SELECT 1 FROM ${rows} LIMIT 0) AS nothing, ${tookColumn}`,
      `SELECT ${totalColumns} FROM ${rows} WHERE ${anyId}`,
      `WITH failed AS (SELECT * FROM (SELECT * FROM ${rows} WHERE failed_at IS NOT NULL OFFSET 0) f ORDER BY id LIMIT ${failedShown})
      SELECT id::text, topic, error_code, error_message, round(extract(epoch FROM failed_at) * 1000)::text AS since
        ${isDetailed ? `${details} FROM failed ${heldBack}` : 'FROM failed'} ORDER BY failed.id`,
      ...countSql(this.#names),
      `SELECT ${tookColumn}`,
    );
    const { took } = delayed.pop()![0]!;
    const { backlog, failed: failedRows, age } = totals![0]!;
    this.#wereUsual = failedRows === '0' && isCountExact(delayed);
    const result = {
      backlog: Number(backlog),
      oldestAgeMs: Number(age),
      delayed: countOf(delayed),
      failedRows: Number(failedRows),
      failed: failed!.map(failedRow),
    };
    return { result, serverMs: Number(took) - Number(locked![0]!.took) };
  }

  /** Counts with one statement that can be prepared. Resolves to `null` if that is refused, or is not enough. */
  async #readUsual(): Promise<Timed<OutboxStats> | null> {
    const names = this.#names;
    const rows = await this.#run.tryRead?.(
      'stats',
      () => `SELECT ${totalColumns}, ${boundedCountSql(names)}::text AS delayed, ${tookColumn}
        FROM ${names.rows} WHERE ${anyId}`,
    );
    const { backlog, failed, age, delayed, took } = rows?.[0] ?? {};
    this.#wereUsual = failed === '0' && Number(delayed) < maxCounted;
    if (!this.#wereUsual) return null;
    const totals = { backlog: Number(backlog), oldestAgeMs: Number(age), delayed: Number(delayed) };
    return { result: { ...totals, failedRows: 0, failed: [] }, serverMs: Number(took) };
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
