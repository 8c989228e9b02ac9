import { AsyncLocalStorage } from 'node:async_hooks';
import { randomUUID } from 'node:crypto';
import {
  Attempt,
  type Claim,
  type ForeignQuery,
  intercept,
  noTransactionError,
  type OutboxClient,
  queryOf,
  reportEscape,
  type SessionUse,
} from '@sendonce/postgres';
import { notMigratedError, unconfirmedError } from '../model/errors.ts';
import { type NewRow, splitByDelay } from '../model/record.ts';
import type { TableNames } from './names.ts';
import type { OwnWrites } from './own-writes.ts';
import { cancelSql, insertSql, scheduleSql, untilSettled } from './write-statements.ts';

/** `owner` is the claim of the handler whose transaction the rows are written in, if any. */
type RowsFor = (owner: Claim | null) => readonly NewRow[];

/** The last unfinished insert of each client, which the next must not overtake. */
const unfinished = new WeakMap<OutboxClient, Promise<unknown>>();

const setting = `'sendonce.add_' || pg_catalog.left($1::text, 2)`;
/** Lasts until the transaction ends, or its savepoint is rolled back. 256 settings share the marks, so that each stays short. */
const setMark = `pg_catalog.set_config(${setting}, pg_catalog.concat(pg_catalog.current_setting(${setting}, true), $1::text), true)`;
const hasMark = `pg_catalog.strpos(pg_catalog.current_setting(${setting}, true), $1::text) > 0`;
/** Only inside a transaction does a statement begin with an ID already assigned. */
const hasWritten = 'pg_catalog.pg_current_xact_id_if_assigned() IS NOT NULL';

/** Writes through any client but our own: at once, and only if it is in a transaction. An ORM's client may turn out to be in one of ours. */
export class ForeignWrites {
  readonly #names: TableNames;
  readonly #own: OwnWrites;

  constructor(names: TableNames, own: OwnWrites) {
    this.#names = names;
    this.#own = own;
  }

  /** Writes nothing and rejects if the client is in no transaction. */
  add(client: OutboxClient, rowsFor: RowsFor, namesMessage: boolean): Promise<void> {
    return inTurn(client, this.#insert(client, rowsFor, namesMessage, unfinished.get(client)));
  }

  /** Takes its turn among the calls of `add`. */
  cancel(client: OutboxClient, digest: string): Promise<unknown> {
    return inTurn(client, this.#cancel(client, digest, unfinished.get(client)));
  }

  /** Finds the transaction by a mark, as `#insert` does. */
  async #cancel(client: OutboxClient, digest: string, earlier: Promise<unknown> | undefined): Promise<unknown> {
    const query = explainedQueryOf(client);
    const values = [randomUUID()];
    let own: Promise<unknown> | undefined;
    await intercept(
      values[0]!,
      () => query(`SELECT ${setMark} AS mark`, [...values]),
      async (use: SessionUse) => {
        own = this.#own.cancel(use, digest);
        await own.catch(() => {});
      },
    );
    if (own !== undefined) return own;
    reportEscape('cancel with another transaction');
    await earlier;
    const sql = cancelSql(this.#names, digest, values, hasMark);
    return untilSettled(() => query(sql, values));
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
    const owner = Attempt.claimOf(client);
    // The keys depend on whether this is the handler's transaction.
    const mustWait = owner === null && (Attempt.currentClaim()?.hasTransaction ?? namesMessage);
    let rows = mustWait ? null : rowsFor(owner);
    if (rows?.length === 0) return;
    const mark = randomUUID();
    const insertIf = (condition: string, more = ''): Promise<unknown> => {
      const [plain, delayed] = splitByDelay(rows!);
      const values = [mark];
      const inserts = [
        ...(plain.length > 0 ? [insertSql(this.#names, plain, values, false, condition)] : []),
        ...(delayed.length > 0 ? [scheduleSql(this.#names, delayed, values, condition)] : []),
      ];
      const steps = inserts.map((sql, index) => `added${index} AS (${sql} RETURNING 1)`);
      const all = inserts.length === 1 ? 'added0' : '(TABLE added0 UNION ALL TABLE added1) added';
      return query(
        `WITH ${steps.join()} SELECT (pg_catalog.count(*) = ${plain.length + delayed.length})::int::text AS added${more} FROM ${all}`,
        values,
      );
    };
    let deferred: Promise<void> | undefined;
    const addOwn = async (use: SessionUse): Promise<void> =>
      this.#own.add(use, rows ?? rowsFor(use.session.attempt?.claim ?? null));
    // Hooks read the caller's async context while the rows are made.
    const defer = rows === null ? AsyncLocalStorage.bind(addOwn) : addOwn;
    let added = await intercept(
      mark,
      () =>
        rows === null || earlier !== undefined
          ? query(`SELECT '0'::text AS added, ${setMark} AS mark`, [mark])
          : insertIf(hasWritten, `, CASE WHEN pg_catalog.count(*) = 0 THEN ${setMark} END AS mark`),
      (use: SessionUse) => {
        deferred = defer(use);
        // The ORM would wrap the error.
        return deferred.catch(() => {});
      },
    );
    if (deferred !== undefined) return deferred;
    rows ??= rowsFor(null);
    if (rows.length === 0) return;
    reportEscape('publish with another transaction');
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
