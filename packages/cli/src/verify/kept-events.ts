import type { HeaderPairs } from '@sendonce/kafka-protocol/record-batch';
import { decodeHeaders, type SentStatements, sentStatementsOf } from '@sendonce/outbox/internal';
import type { Pool, PoolClient, QueryConfig, QueryResult, QueryResultRow } from 'pg';
import { businessKeyOf } from '../kafka/matching.ts';
import type { Coverage, KeptId, KeptIds, KeptTopic, OutboxEvent } from './evidence.ts';

const rowsPerRequest = 2_000;
/** A statement on millions of rows takes longer than `--timeout`, and than a `statement_timeout` that suits a handler. */
const statementTimeoutMs = 3_600_000;

/** One consistent view of an outbox. It holds a transaction, and so also works behind PgBouncer. */
export interface Snapshot {
  readonly coverage: Coverage;
  /** Yields the kept and the waiting events, in the order of their IDs. */
  pages(): AsyncGenerator<OutboxEvent[]>;
  events(ids: readonly KeptId[]): Promise<OutboxEvent[]>;
}

/** Reads and resends the events that an outbox has kept since a time. */
export class KeptEvents {
  readonly #pool: Pool;
  readonly #sql: SentStatements;
  readonly #wanted: unknown[];

  constructor(pool: Pool, table: string, sinceMs = 0, topics: readonly string[] | null = null) {
    this.#pool = pool;
    this.#sql = sentStatementsOf(table);
    this.#wanted = [new Date(sinceMs).toISOString(), topics];
  }

  async topics(): Promise<KeptTopic[]> {
    const { rows } = await this.#scan((client) => query(client, this.#sql.topics, this.#wanted));
    return rows.map((row) => ({ ...row, lastSentAtUs: Number(row.lastSentAtUs) }));
  }

  inSnapshot<T>(read: (snapshot: Snapshot) => Promise<T>): Promise<T> {
    return this.#scan(async (client) =>
      read({
        coverage: (await query(client, this.#sql.coverage)).rows[0],
        pages: () => this.#pages(client),
        events: async (ids) => (await query(client, this.#sql.lookUp, columnsOf(ids))).rows.map(eventOf),
      }),
    );
  }

  /** Returns the events to the outbox in one commit, and counts them. */
  resend({ ids, timesUs }: KeptIds, onProgress: (count: number) => void): Promise<number> {
    return this.#inTransaction('READ COMMITTED', async (client) => {
      let count = 0;
      await query(client, this.#sql.beforeResend);
      for (let at = 0; at < ids.length; at += rowsPerRequest) {
        onProgress(at);
        const batch = [ids, timesUs].map((column) => [...column.view.subarray(at, at + rowsPerRequest)]);
        count += (await query(client, this.#sql.resend, batch)).rowCount!;
      }
      // In one request, a frozen command cannot keep the relay's lease locked.
      await query(client, `${this.#sql.afterResend}; COMMIT AND CHAIN`);
      return count;
    });
  }

  async *#pages(client: PoolClient): AsyncGenerator<OutboxEvent[]> {
    await query(client, `DECLARE events NO SCROLL CURSOR FOR ${this.#sql.rows}`, this.#wanted);
    for (;;) {
      const { rows } = await query(client, `FETCH ${rowsPerRequest} FROM events`);
      if (rows.length === 0) return;
      yield rows.map(eventOf);
    }
  }

  #scan<T>(read: (client: PoolClient) => Promise<T>): Promise<T> {
    return this.#inTransaction('REPEATABLE READ', async (client) => {
      await query(client, `SET LOCAL statement_timeout = ${statementTimeoutMs}`);
      return read(client);
    });
  }

  async #inTransaction<T>(isolation: string, work: (client: PoolClient) => Promise<T>): Promise<T> {
    const client = (await this.#pool.connect()).on('error', () => {});
    try {
      await query(client, `BEGIN ISOLATION LEVEL ${isolation}; SET LOCAL search_path = pg_catalog, pg_temp`);
      const result = await work(client);
      await query(client, 'COMMIT');
      return result;
    } finally {
      client.release(true);
    }
  }
}

const query = (client: PoolClient, text: string, values: unknown[] = []): Promise<QueryResult> =>
  client.query({ text, values, query_timeout: statementTimeoutMs } as QueryConfig);

const columnsOf = (ids: readonly KeptId[]): number[][] => [
  ids.map(({ id }) => id),
  ids.map(({ sentAtUs }) => sentAtUs),
];

function eventOf({ id, topic, key, partition, headers, digest, earliestMs, sentAtUs }: QueryResultRow): OutboxEvent {
  const idempotencyKey = idempotencyKeyIn(headers);
  return {
    id: Number(id),
    topic,
    key,
    partition,
    idempotencyKey,
    digest,
    earliestMs,
    sentAtUs: sentAtUs && Number(sentAtUs),
  };
}

function idempotencyKeyIn(headers: string): Buffer | null {
  try {
    const pairs = decodeHeaders(headers) as HeaderPairs;
    return businessKeyOf({ headers: pairs.map(([name, value]) => [name, value === null ? null : Buffer.from(value)]) });
  } catch {
    // A waiting row that was inserted by hand can have malformed headers.
    return null;
  }
}
