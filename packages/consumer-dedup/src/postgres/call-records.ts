import {
  type CallRecords,
  ownTransaction,
  type Query,
  type Row,
  type SqlDatabase,
  type Suspension,
  type Transaction,
} from '@sendonce/postgres';
import { StoreSetupError } from '../model/errors.ts';
import { explain, rethrowExplained } from './errors.ts';
import { type TableNames, useSafeSearchPath } from './names.ts';
import { commitDurably } from './offsets.ts';
import { readClocks } from './retention.ts';

/** The migration that creates the table. One of that name is trusted only once the migration has checked its owner. */
const callsVersion = 7;

/** What call records need of their store. */
export interface CallTable {
  readonly database: SqlDatabase<unknown>;
  readonly names: TableNames;
  /** The schema version at the last inspection, and by a new one. */
  knownVersion(): number;
  inspectVersion(): Promise<number>;
}

/** Runs under the application's search_path. 1 namespace, 2 key in hexadecimal. */
const ofEvent =
  "namespace OPERATOR(pg_catalog.=) $1::pg_catalog.text AND key OPERATOR(pg_catalog.=) pg_catalog.decode($2::pg_catalog.text, 'hex'::pg_catalog.text)";

/** The recorded results of one event's calls, in one run of its handler. */
export class PostgresCallRecords implements CallRecords {
  readonly #table: CallTable;
  readonly #transaction: Transaction<unknown>;
  readonly #event: readonly string[];
  readonly #claimAgain: () => Promise<void>;
  #opened: { readonly suspension: Suspension; readonly found: Promise<Map<string, string | null>> } | undefined;

  constructor(
    table: CallTable,
    transaction: Transaction<unknown>,
    namespace: string,
    key: Buffer,
    claimAgain: () => Promise<void>,
  ) {
    this.#table = table;
    this.#transaction = transaction;
    this.#event = [namespace, key.toString('hex')];
    this.#claimAgain = claimAgain;
  }

  get isTooLate(): boolean {
    return this.#transaction.isUsed;
  }

  during<T>(work: (found: Promise<ReadonlyMap<string, string | null>>) => Promise<T>): Promise<T> {
    if (this.#opened === undefined) {
      const suspension = this.#transaction.suspend(this.#claimAgain);
      this.#opened = { suspension, found: this.#open(suspension).catch(rethrowExplained) };
    }
    const { suspension, found } = this.#opened;
    return suspension.during(() => work(found));
  }

  async #open(suspension: Suspension): Promise<Map<string, string | null>> {
    const { calls } = this.#table.names;
    // While the key is still claimed, so that no other consumer's commit can have removed the records.
    const readClaimed = () => this.#read((sql, values = []) => this.#transaction.query({ sql, values }));
    const isKnown = this.#table.knownVersion() >= callsVersion;
    const rows =
      (await suspension.leaveAfter(async () => (isKnown ? readClaimed() : null))) ?? (await this.#readLate());
    // The table is small. Under `serializable` a scan of it would make the transactions of all partitions conflict.
    for (const statement of [
      { sql: 'SET LOCAL enable_seqscan = off' },
      { sql: `DELETE FROM ${calls} WHERE ${ofEvent}`, values: this.#event },
      { sql: 'SET LOCAL enable_seqscan TO DEFAULT' },
    ])
      this.#transaction.withCommit(statement, explain);
    return new Map(
      rows.flatMap(({ name, result }) => (name === null ? [] : [[name as string, result as string | null]])),
    );
  }

  /** The migration may have run since the store was opened. */
  async #readLate(): Promise<readonly Row[]> {
    const { database, names } = this.#table;
    if ((await this.#table.inspectVersion()) >= callsVersion)
      return ownTransaction(database, useSafeSearchPath, (query) => this.#read(query));
    throw new StoreSetupError(
      `the table for the results of calls, ${names.calls}, does not exist yet; run "sendonce migrate" as the owner of the tables`,
    );
  }

  /** Also checks the privileges, since a call whose result cannot be recorded must not be made. */
  async #read(query: Query): Promise<readonly Row[]> {
    const { calls } = this.#table.names;
    const mayWrite = ['insert', 'update', 'delete']
      .map((each) => `pg_catalog.has_table_privilege('${calls}'::pg_catalog.text, '${each}'::pg_catalog.text)`)
      .join(' AND ');
    const rows = await query(
      `SELECT name, result, may_write FROM (SELECT ${mayWrite} AS may_write) AS privileges LEFT JOIN ${calls} ON ${ofEvent}`,
      this.#event,
    );
    if (rows[0]!.may_write === true) return rows;
    throw new StoreSetupError(
      `this role lacks INSERT, UPDATE or DELETE on ${calls}; have its owner run "sendonce migrate --grant ROLE"`,
    );
  }

  record(name: string, result: string | null): Promise<string | null> {
    const { database, names } = this.#table;
    // Unlike DO NOTHING, the update returns a row that another consumer has written first.
    const insert = `INSERT INTO ${names.calls} AS first VALUES ($1, decode($2, 'hex'), $3, $4, ${readClocks().later})
ON CONFLICT (key, namespace, name) DO UPDATE SET result = first.result RETURNING result`;
    return ownTransaction(database, `${useSafeSearchPath}; ${commitDurably}`, async (query) => {
      const [row] = await query(insert, [...this.#event, name, result]);
      return row!.result as string | null;
    }).catch(rethrowExplained);
  }
}

/** Called once in each retention period, so that a record is kept for one to two, as a key is. */
export async function expireCallRecords({ database, names, inspectVersion }: CallTable): Promise<void> {
  if ((await inspectVersion()) < callsVersion) return;
  const retention = `(SELECT retention_ms FROM ${names.state}) * interval '1 ms'`;
  const expired = `SELECT ctid FROM ${names.calls} WHERE recorded_at < ${readClocks().earlier} - ${retention} FOR UPDATE SKIP LOCKED`;
  const remove = `DELETE FROM ${names.calls} WHERE ctid = ANY (ARRAY(${expired}))`;
  await ownTransaction(database, `${useSafeSearchPath}; ${remove}`, () => {}).catch(rethrowExplained);
}
