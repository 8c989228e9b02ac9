// Reads and changes call records for the `sendonce` command. A change takes the event's advisory lock, as the store's writes do, and
// alters the hashes of its rows, so a run that has read the former rows is fenced off: see `call-statements.ts`.

import type { CallChange, CallInspector, CallScan, InspectedEvent } from '../model/call-inspection.ts';
import { statePrefix } from '../model/call-rows.ts';
import type { EventId } from '../model/event-id.ts';
import { callStatementsFor } from './call-statements.ts';
import { lockIdOf } from './call-table.ts';
import { eventNamespaceOf, handledMark, isUnsettledState, showsHandled, untilSettled } from './kept-calls.ts';
import { type TableNames, tableNames, useSafeSearchPath } from './names.ts';
import { commitDurably } from './offsets.ts';

interface Queryable {
  query(sql: string, values?: unknown[]): Promise<{ readonly rows: readonly unknown[] }>;
}

/** The part of `pg`'s pool that is used. */
interface InspectedPool extends Queryable {
  connect(): Promise<
    Queryable & { on(event: 'error', listener: () => void): unknown; release(isBroken: boolean): void }
  >;
}

interface EventRow extends EventId {
  readonly json: string;
  readonly hasKey: boolean | null;
  readonly topic: string | null;
  readonly partition: number | null;
  readonly offset: string | null;
}

/** Advisory locks share a table, which by default has room for several thousand. */
const eventsPerChange = 250;
/** Ends the transaction, and frees the handlers that wait for its locks, if the command is suspended or its host is gone. */
const idleLimitMs = 5_000;
const givenEvents = 'SELECT DISTINCT * FROM unnest($1::bytea[], $2::text[]) AS given (key, namespace)';

export class PostgresCallInspector implements CallInspector {
  readonly #pool: InspectedPool;
  readonly #names: TableNames;

  /** `table` is the store's option. Its table of calls must exist. */
  constructor(pool: InspectedPool, table: string) {
    this.#pool = pool;
    this.#names = tableNames(table);
  }

  async *pages({ onlyHandled, pageSize }: CallScan): AsyncGenerator<InspectedEvent[]> {
    const { calls, view } = this.#names;
    const isHandled = `(starts_with(result, '${handledMark}') OR EXISTS (SELECT FROM ${view} WHERE key = c.key AND namespace = c.namespace OFFSET 0))`;
    // The rows of rate limits have no namespace.
    const page = `SELECT DISTINCT * FROM (SELECT key, namespace FROM ${calls} c
WHERE (key, namespace) > ($1::bytea, $2::text) AND namespace <> '' AND ${onlyHandled ? isHandled : 'true'}
ORDER BY key, namespace LIMIT $3) AS page`;
    for (let last: EventId | undefined = { key: Buffer.alloc(0), namespace: '' }; last !== undefined;) {
      const events = await this.#select(this.#pool, page, [last.key, last.namespace, pageSize], false);
      if (events.length > 0) yield events;
      last = events.at(-1);
    }
  }

  read(events: readonly EventId[]): Promise<InspectedEvent[]> {
    return this.#select(this.#pool, givenEvents, columnsOf(events));
  }

  async readKeys(keys: readonly Buffer[]): Promise<InspectedEvent[]> {
    const events = `SELECT DISTINCT key, namespace FROM ${this.#names.calls} WHERE key = ANY ($1::bytea[]) AND namespace <> ''`;
    const found = await this.#select(this.#pool, events, [keys]);
    return found.filter(({ namespace, eventNamespace }) => namespace === eventNamespace);
  }

  async change(events: readonly EventId[], change: CallChange): Promise<void> {
    const client = await this.#pool.connect();
    client.on('error', () => {});
    try {
      for (let from = 0; from < events.length; from += eventsPerChange)
        await this.#changeTogether(client, events.slice(from, from + eventsPerChange), change);
    } finally {
      // Closing the connection ends a transaction that has failed.
      client.release(true);
    }
  }

  async #changeTogether(client: Queryable, ids: readonly EventId[], change: CallChange): Promise<void> {
    const { calls } = this.#names;
    await client.query(
      `BEGIN ISOLATION LEVEL READ COMMITTED; ${useSafeSearchPath}; SET LOCAL enable_seqscan = off; SET LOCAL jit = off;
SET LOCAL idle_in_transaction_session_timeout = ${idleLimitMs}; ${commitDurably}`,
    );
    // The store takes its locks in this order too, so the two cannot deadlock.
    const lockIds = ids.map(lockIdOf).sort((a, b) => Number(a - b));
    await client.query(callStatementsFor(this.#names).lock, [lockIds.map(String)]);
    const changes = (await this.#select(client, givenEvents, columnsOf(ids))).flatMap((event) => {
      const rows = change(event);
      return rows === null ? [] : { event, rows };
    });
    const removed = changes.flatMap(({ event, rows }) =>
      event.rows.filter((old) => !rows.some(({ name }) => name === old.name)).map(({ name }) => ({ ...event, name })),
    );
    const written = changes.flatMap(({ event, rows }) =>
      rows
        .filter(({ name, result }) => !event.rows.some((old) => old.name === name && old.result === result))
        .map((row) => ({ ...event, ...row })),
    );
    if (removed.length > 0)
      await client.query(
        `DELETE FROM ${calls} WHERE (key, namespace, name) IN (SELECT * FROM unnest($1::bytea[], $2::text[], $3::text[]))`,
        [...columnsOf(removed), removed.map(({ name }) => name)],
      );
    // How long a state is kept depends on whether its call has a result, which a statement does not see if it writes both.
    for (const areStates of [false, true]) {
      const rows = written.filter(({ name }) => name.startsWith(statePrefix) === areStates);
      if (rows.length === 0) continue;
      await client.query(
        `INSERT INTO ${calls} (key, namespace, name, result, recorded_at)
SELECT *, CASE WHEN ${isUnsettledState(calls, 'given')} THEN ${untilSettled} ELSE clock_timestamp() END
FROM unnest($1::bytea[], $2::text[], $3::text[], $4::text[]) AS given (key, namespace, name, result)
ON CONFLICT (key, namespace, name) DO UPDATE SET result = excluded.result, recorded_at = excluded.recorded_at`,
        [...columnsOf(rows), rows.map(({ name }) => name), rows.map(({ result }) => result)],
      );
    }
    await client.query('COMMIT');
  }

  /** Reads rows and keys in one statement, or a handler that commits between two would look as if it had left its calls unsettled. */
  async #select(from: Queryable, events: string, values: unknown[], withResults = true): Promise<InspectedEvent[]> {
    const { calls, view } = this.#names;
    const ofEvent = 'key = e.key AND namespace = e.namespace';
    const result = withResults ? 'result' : `CASE WHEN ascii(name) = ${statePrefix.charCodeAt(0)} THEN result END`;
    const row = `json_build_object('name', name, 'result', ${result}, 'recordedAtMs', floor(date_part('epoch', recorded_at) * 1000))`;
    const found = await from.query(
      `SELECT e.key, e.namespace, (SELECT coalesce(json_agg(${row} ORDER BY name), '[]')::text FROM ${calls} WHERE ${ofEvent}) AS json, k.*
FROM (${events}) AS e LEFT JOIN LATERAL (
  SELECT true AS "hasKey", topic, partition, "offset"::text FROM ${view} WHERE ${ofEvent} LIMIT 1) AS k ON true
ORDER BY e.key, e.namespace COLLATE "C"`,
      values,
    );
    return (found.rows as readonly EventRow[]).map(eventOf).filter(({ rows }) => rows.length > 0);
  }
}

function eventOf({ key, namespace, json, hasKey, topic, partition, offset }: EventRow): InspectedEvent {
  const rows: InspectedEvent['rows'] = JSON.parse(json);
  const states = rows.filter(({ name }) => name.startsWith(statePrefix));
  // A state without the mark is that of a later run, as after a rewind.
  const isHandled = hasKey || (states.length > 0 && states.every(showsHandled));
  const handled = isHandled ? { topic, partition, offset: offset === null ? null : BigInt(offset) } : null;
  return { key, namespace, eventNamespace: eventNamespaceOf(namespace), rows, handled };
}

function columnsOf(events: readonly EventId[]): [keys: Buffer[], namespaces: string[]] {
  return [events.map(({ key }) => key), events.map(({ namespace }) => namespace)];
}
