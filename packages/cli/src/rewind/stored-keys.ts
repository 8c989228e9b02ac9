import { hasNoteOfGiveUp, type StoreHome, storeHomeOf } from '@sendonce/consumer-dedup/internal';
import { postgresStore } from '@sendonce/consumer-dedup/postgres';
import { longestTimerMs } from '@sendonce/foundation/option-reader';
import type { PoolClient, QueryConfig } from 'pg';
import { hasTable, type InspectedDatabase, quoted } from '../databases/inspected-database.ts';
import { announcedGroups } from '../databases/keys.ts';
import { nameOf } from '../kafka/cluster.ts';
import { NumberList } from '../model/number-list.ts';
import type { Session } from '../model/session.ts';
import type { KeyPositions, Partition, StoredOffset } from './evidence.ts';
import type { Deletion, Start } from './plan.ts';
import type { RewindRequest } from './request.ts';

const columns = ['offsets', 'handledMs', 'sharedOffsets'] as const;
type Chunk = Partition & Record<(typeof columns)[number], number[] | null> & { readonly lastMs: number };

/** Positions arrive as arrays, since an object for each would make the heap grow. */
const offsetsPerChunk = 512;
const chunksPerFetch = 32;

const startsIn = (parameter: string): string =>
  `json_to_recordset(${parameter}) AS s (topic text, partition int, "from" bigint)`;
const msOf = (time: string): string => `round(date_part('epoch', date_trunc('milliseconds', ${time})) * 1000)`;

/** The role's limits suit a handler, not a scan. Statistics never cover the last hour, so the planner would expect one row, and nest loops. */
const scanSettings = `SELECT set_config(name, '0', true) FROM pg_catalog.pg_settings WHERE name IN
  ('statement_timeout', 'lock_timeout', 'idle_in_transaction_session_timeout', 'transaction_timeout', 'enable_nestloop', 'jit')`;

/** The idempotency keys of one namespace, in a transaction that only `commit` keeps. No index has their times, so each method scans. */
export class StoredKeys implements Disposable {
  readonly announcedGroups: readonly string[];
  readonly home: StoreHome | null;
  readonly #client: PoolClient;
  readonly #table: string;
  readonly #request: RewindRequest;
  readonly #since: string;

  private constructor(
    client: PoolClient,
    table: string,
    request: RewindRequest,
    groups: readonly string[],
    home: StoreHome | null,
  ) {
    // A lost connection also fails the next query, which reports it.
    this.#client = client.on('error', () => {});
    this.#table = table;
    this.#request = request;
    this.#since = new Date(request.sinceMs).toISOString();
    this.announcedGroups = groups;
    this.home = home;
  }

  /** Returns `null` if the database has no tables of idempotency keys. */
  static async open(database: InspectedDatabase, request: RewindRequest): Promise<StoredKeys | null> {
    const { pool } = database;
    const table = (await database.tables()).keys;
    if (!(await hasTable(pool, `${table}_keys`))) return null;
    const groups = (await announcedGroups(pool, table))(request.namespace);
    const home = await storeHomeOf(postgresStore({ pool, table }));
    return new StoredKeys(await pool.connect(), table, request, groups, home);
  }

  async begin(): Promise<void> {
    await this.#query(`BEGIN ISOLATION LEVEL READ COMMITTED; ${scanSettings}`);
  }

  /** Waits for any other rewind, whose offsets this one could otherwise move forward again. */
  async lock(): Promise<void> {
    await this.#query("SELECT pg_advisory_xact_lock(hashtextextended('sendonce rewind ' || $1, 0))", [
      this.#request.namespace,
    ]);
  }

  /** Reads the positions of the idempotency keys that were stored since the period began, by `topic-partition`. */
  recent(session: Session): Promise<Map<string, KeyPositions>> {
    return this.#positions('WHERE processed_at >= $2 AND (topic, partition, "offset") IS NOT NULL', [], session);
  }

  /** Reads those from before the period that are at or after `starts`. */
  older(starts: readonly Start[], session: Session): Promise<Map<string, KeyPositions>> {
    const filter = `JOIN ${startsIn('$3')} USING (topic, partition) WHERE processed_at < $2 AND "offset" >= "from"`;
    return this.#positions(filter, [JSON.stringify(starts)], session);
  }

  offsets(): Promise<StoredOffset[]> {
    return this.#query(
      `SELECT topic, partition, next_offset::float8 AS next, updated_at >= $2 AS "isRecent", topic_id AS "topicId",
        substring(reader FROM ' (.*)') AS "groupId" FROM ${this.#named('offsets')} WHERE namespace = $1`,
      [this.#request.namespace, this.#since],
    );
  }

  async retentionMs(): Promise<number | null> {
    const [state] = await this.#query<{ ms: number }>(`SELECT retention_ms::float8 AS ms FROM ${this.#named('state')}`);
    return state?.ms || null;
  }

  async lowerOffsets(starts: readonly Start[]): Promise<void> {
    if (starts.length === 0) return;
    await this.#query(
      `UPDATE ${this.#named('offsets')} AS o SET next_offset = "from" FROM ${startsIn('$2')}
      WHERE namespace = $1 AND o.topic = s.topic AND o.partition = s.partition AND reader IS NULL AND next_offset > "from"`,
      [this.#request.namespace, JSON.stringify(starts)],
    );
  }

  /** Keeps the keys that `onGiveUp` has stored, since the handler could otherwise pay after the refund. */
  async delete(deletions: readonly Deletion[]): Promise<void> {
    if (deletions.length === 0) return;
    const { namespace, untilMs } = this.#request;
    const positions = JSON.stringify(deletions, (_, value) =>
      value instanceof NumberList ? Array.from(value.view) : value,
    );
    const deleteFrom = (generation: number): string => `DELETE FROM ${this.#named(`keys_${generation}`)}
      WHERE namespace = $1 AND processed_at >= $2 AND processed_at < $3 AND (topic, partition, "offset") IN (TABLE positions)
        AND NOT ${hasNoteOfGiveUp}`;
    await this.#query(
      `WITH positions AS (SELECT topic, partition, unnest(offsets) FROM json_to_recordset($4) AS p (topic text, partition int, offsets bigint[])),
        first AS (${deleteFrom(0)}), second AS (${deleteFrom(1)}) ${deleteFrom(2)}`,
      [namespace, this.#since, new Date(untilMs!).toISOString(), positions],
    );
  }

  async commit(): Promise<void> {
    await this.#query('COMMIT');
  }

  /** An idempotency key is in two tables while they rotate, so the rows are grouped by position. */
  async #positions(
    filter: string,
    values: readonly unknown[],
    { onProgress }: Session,
  ): Promise<Map<string, KeyPositions>> {
    onProgress('Searching the idempotency keys');
    await this.#query(
      `DECLARE positions NO SCROLL CURSOR FOR
      SELECT topic, partition, json_agg("offset" ORDER BY "offset") AS offsets, json_agg(${msOf('earliest')} ORDER BY "offset") AS "handledMs",
        json_agg("offset" ORDER BY "offset") FILTER (WHERE earliest < latest) AS "sharedOffsets", ${msOf('max(latest)')} AS "lastMs"
      FROM (SELECT topic, partition, "offset", min(processed_at) AS earliest, max(processed_at) AS latest
        FROM ${this.#named('keys')} ${filter} AND namespace = $1 GROUP BY 1, 2, 3) AS found
      GROUP BY "offset" / ${offsetsPerChunk}, partition, topic ORDER BY "offset" / ${offsetsPerChunk}`,
      [this.#request.namespace, this.#since, ...values],
    );
    const all = new Map<string, KeyPositions>();
    let count = 0;
    let chunks: Chunk[];
    do {
      chunks = await this.#query(`FETCH ${chunksPerFetch} FROM positions`);
      for (const chunk of chunks) {
        all.set(nameOf(chunk), withChunk(all.get(nameOf(chunk)), chunk));
        count += chunk.offsets!.length;
      }
      onProgress(`Reading the idempotency keys: ${count} so far`);
    } while (chunks.length === chunksPerFetch);
    await this.#query('CLOSE positions');
    return all;
  }

  #named(suffix: string): string {
    return quoted(`${this.#table}_${suffix}`);
  }

  /** A scan may take far longer than `--timeout`. */
  async #query<Row>(text: string, values?: unknown[]): Promise<Row[]> {
    return (await this.#client.query({ text, values, query_timeout: longestTimerMs } as QueryConfig)).rows;
  }

  /** Closing the connection rolls back whatever is not committed. */
  [Symbol.dispose](): void {
    this.#client.release(true);
  }
}

function withChunk(earlier: KeyPositions | undefined, chunk: Chunk): KeyPositions {
  const keys = earlier ?? {
    ...chunk,
    offsets: new NumberList(),
    handledMs: new NumberList(),
    sharedOffsets: new NumberList(),
  };
  for (const name of columns) for (const value of chunk[name] ?? []) keys[name].push(value);
  return { ...keys, lastMs: Math.max(keys.lastMs, chunk.lastMs) };
}
