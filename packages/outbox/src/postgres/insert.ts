/** How new rows get into a transaction: with the COMMIT of one that we own, or at once in any other. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { randomUUID } from 'node:crypto';
import {
  type ForeignQuery,
  type HandlerCall,
  handlerCalls,
  intercept,
  noTransactionError,
  type OutboxClient,
  queryOf,
  type SessionHost,
  type SessionUse,
  sessionOf,
  type Writer,
  watchTable,
} from '@sendonce/postgres';
import { notMigratedError, unconfirmedError, writeError } from '../model/errors.ts';
import type { NewRow } from '../model/record.ts';
import {
  cancelInSession,
  cancelSql,
  recordColumns,
  scheduleInSession,
  scheduleSql,
  splitByDelay,
  untilSettled,
} from './delayed-writes.ts';
import type { TableNames } from './names.ts';

/** `owner` is the handler call whose transaction the rows are written in, if any. */
type RowsFor = (owner: HandlerCall | undefined) => readonly NewRow[];

/** The last unfinished insert of each client, which the next must not overtake. */
const unfinished = new WeakMap<OutboxClient, Promise<unknown>>();

const setting = `'sendonce.add_' || pg_catalog.left($1::text, 2)`;
/** Lasts until the transaction ends, or its savepoint is rolled back. 256 settings share the marks, so that each stays short. */
const setMark = `pg_catalog.set_config(${setting}, pg_catalog.concat(pg_catalog.current_setting(${setting}, true), $1::text), true)`;
const hasMark = `pg_catalog.strpos(pg_catalog.current_setting(${setting}, true), $1::text) > 0`;
/** Only inside a transaction does a statement begin with an ID already assigned. */
const hasWritten = 'pg_catalog.pg_current_xact_id_if_assigned() IS NOT NULL';

export class Inserts {
  readonly #names: TableNames;
  /** By database, since the role decides which applies. */
  #writers = new WeakMap<object, Writer<NewRow>>();

  constructor(names: TableNames) {
    this.#names = names;
    watchTable(names.label.split('.')[1]!);
  }

  /** Writes nothing and rejects if the client is in no transaction. With our own client, the rows have their turn before this returns. */
  add(client: OutboxClient, rowsFor: RowsFor, namesMessage: boolean): Promise<void> {
    const use = sessionOf(client);
    if (use !== undefined) return this.#defer(use, rowsFor(handlerCalls.of(client)));
    return inTurn(client, this.#insert(client, rowsFor, namesMessage, unfinished.get(client)));
  }

  /** Removes a delayed row, and resolves to whether there was one. It takes its turn among the calls of `add`. */
  async cancel(client: OutboxClient, digest: string): Promise<boolean> {
    const use = sessionOf(client);
    const outcome = await (use === undefined
      ? inTurn(client, this.#cancel(client, digest, unfinished.get(client)))
      : cancelInSession(this.#names, use, digest));
    if (outcome === 'cancelled' || outcome === 'absent') return outcome === 'cancelled';
    throw outcome === 'refused' ? noTransactionError() : unconfirmedError();
  }

  /** Finds the transaction by a mark, as `#insert` does. */
  async #cancel(client: OutboxClient, digest: string, earlier: Promise<unknown> | undefined): Promise<unknown> {
    const query = explainedQueryOf(client);
    const values = [randomUUID()];
    let own: Promise<unknown> | undefined;
    await intercept(
      values[0]!,
      () => query(`SELECT ${setMark} AS mark`, [...values]),
      async (use) => {
        own = cancelInSession(this.#names, use, digest);
        await own.catch(() => {});
      },
    );
    if (own !== undefined) return own;
    await earlier;
    const sql = cancelSql(this.#names, digest, values, hasMark);
    return untilSettled(() => query(sql, values));
  }

  async #defer(use: SessionUse, given: readonly NewRow[]): Promise<void> {
    const [rows, delayed] = splitByDelay(given);
    if (delayed.length > 0)
      return void (await Promise.all([scheduleInSession(this.#names, use, delayed), this.#defer(use, rows)]));
    const { session, sender } = use;
    let bytes = 0;
    for (const { key, value, headers } of rows) bytes += (key?.length ?? 0) + (value?.length ?? 0) + headers.length;
    if (rows.length > 0)
      await session.defer(sender, (host) => this.#writers.get(host.database) ?? this.#newWriter(host), rows, bytes);
  }

  /** A row that gets its ID with its INSERT needs no trigger. That takes a privilege which earlier releases did not ask for. */
  async #newWriter(host: SessionHost): Promise<Writer<NewRow>> {
    const { rows: table, ids } = this.#names;
    const explain = (error: unknown): unknown => {
      this.#writers = new WeakMap();
      return writeError(error);
    };
    const sql = `SELECT '${table}'::pg_catalog.regclass, pg_catalog.has_sequence_privilege('${ids}', 'USAGE') AS may_number`;
    const [found] = await host.query({ sql }).catch((error: unknown) => Promise.reject(explain(error)));
    // The common case. Postgres plans VALUES in half the time of a SELECT.
    const insertOne = `INSERT INTO ${table} (${recordColumns}, id, created_at)
VALUES ($1, pg_catalog.decode($2, 'base64'), pg_catalog.decode($3, 'base64'), $4, $5, $6, ${numberingOf(ids)})`;
    const writer: Writer<NewRow> = {
      explain,
      statementFor: (rows, isLast) => {
        const assignsIds = isLast && found!.may_number === true;
        const { topic, key, value, headers, partition = null, timestamp = null } = rows[0]!;
        if (!assignsIds || rows.length > 1) return insertOf(this.#names, rows, [], assignsIds, null);
        return { sql: insertOne, values: [topic, key, value, headers, partition, timestamp] };
      },
    };
    this.#writers.set(host.database, writer);
    return writer;
  }

  /**
   * The server decides whether there is a transaction. After any write, one statement suffices. Otherwise, and behind an unfinished insert, the
   * first statement leaves a mark, and the second inserts only where that still is. If the first reaches one of our own transactions, the
   * client is an ORM's in it.
   */
  async #insert(
    client: OutboxClient,
    rowsFor: RowsFor,
    namesMessage: boolean,
    earlier: Promise<unknown> | undefined,
  ): Promise<void> {
    const query = explainedQueryOf(client);
    const owner = handlerCalls.of(client);
    // The keys depend on whether this is the handler's transaction.
    const mustWait = owner === undefined && (handlerCalls.current()?.hasTransaction ?? namesMessage);
    let rows = mustWait ? null : rowsFor(owner);
    if (rows?.length === 0) return;
    const mark = randomUUID();
    const insertIf = (condition: string, more = ''): Promise<unknown> => {
      const [plain, delayed] = splitByDelay(rows!);
      const values = [mark];
      const inserts = [
        ...(plain.length > 0 ? [insertOf(this.#names, plain, values, false, condition).sql] : []),
        ...(delayed.length > 0 ? [scheduleSql(this.#names, delayed, values, condition)] : []),
      ];
      const steps = inserts.map((sql, index) => `added${index} AS (${sql} RETURNING 1)`);
      const all = inserts.length === 1 ? 'added0' : '(TABLE added0 UNION ALL TABLE added1) added';
      return query(
        `WITH ${steps.join()} SELECT (pg_catalog.count(*) = ${plain.length + delayed.length})::int::text AS added${more} FROM ${all}`,
        values,
      );
    };
    const inCallersContext = AsyncLocalStorage.snapshot();
    let deferred: Promise<void> | undefined;
    const defer = async (use: SessionUse): Promise<void> =>
      this.#defer(use, rows ?? rowsFor(handlerCalls.of(use.session)));
    let added = await intercept(
      mark,
      () =>
        rows === null || earlier !== undefined
          ? query(`SELECT '0'::text AS added, ${setMark} AS mark`, [mark])
          : insertIf(hasWritten, `, CASE WHEN pg_catalog.count(*) = 0 THEN ${setMark} END AS mark`),
      (use) => {
        deferred = inCallersContext(defer, use);
        // The ORM would wrap the error.
        return deferred.catch(() => {});
      },
    );
    if (deferred !== undefined) return deferred;
    rows ??= rowsFor(undefined);
    if (rows.length === 0) return;
    if (added === '0') {
      await earlier;
      added = await insertIf(hasMark);
    }
    if (added !== '1') throw added === '0' ? noTransactionError() : unconfirmedError();
  }
}

/** Makes `writing` the client's last unfinished write. */
function inTurn<T>(client: OutboxClient, writing: Promise<T>): Promise<T> {
  const ended = Promise.allSettled([unfinished.get(client), writing]).then(() => {
    if (unfinished.get(client) === ended) unfinished.delete(client);
  });
  unfinished.set(client, ended);
  return writing.finally(() => ended);
}

function explainedQueryOf(client: OutboxClient): ForeignQuery {
  const send = queryOf(client);
  return (sql, parameters) =>
    send(sql, parameters).catch((error: unknown) => Promise.reject(notMigratedError(error) ?? error));
}

const numberingOf = (ids: string): string => `pg_catalog.nextval('${ids}'), pg_catalog.clock_timestamp()`;
const fields = 'topic text, key text, value text, headers text, partition integer, "timestamp" bigint';

/** `values` begins with those of the condition. Postgres plans the statement at every call, which for one row takes longer with JSON than the insert does. */
function insertOf(
  { rows: table, ids }: TableNames,
  rows: readonly NewRow[],
  values: string[],
  assignsIds: boolean,
  condition: string | null,
): { sql: string; values: string[] } {
  const [only] = rows.length === 1 ? rows : [];
  const field = (name: keyof NewRow): string => {
    if (only === undefined) return `"${name}"`;
    return (only[name] ?? null) === null ? 'NULL' : `$${values.push(String(only[name]))}::pg_catalog.text`;
  };
  const bytes = (name: keyof NewRow): string => `pg_catalog.decode(${field(name)}, 'base64')`;
  const [more, numbering] = assignsIds ? [', id, created_at', `, ${numberingOf(ids)}`] : ['', ''];
  const selected = `${field('topic')}, ${bytes('key')}, ${bytes('value')}, ${field('headers')}, ${field('partition')}::integer, ${field('timestamp')}::bigint`;
  const source = only
    ? ''
    : ` FROM pg_catalog.json_to_recordset($${values.push(JSON.stringify(rows))}::text::json) AS given (${fields})`;
  // A subquery is evaluated once, before the first row is inserted.
  const where = condition === null ? '' : ` WHERE (SELECT ${condition})`;
  return {
    sql: `INSERT INTO ${table} (${recordColumns}${more}) SELECT ${selected}${numbering}${source}${where}`,
    values,
  };
}
