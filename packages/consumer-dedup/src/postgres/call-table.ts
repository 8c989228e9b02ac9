import {
  ArrayParameter,
  columnsOf,
  ownRequest,
  ownTransaction,
  type Row,
  type SqlDatabase,
  type Statement,
  sqlState,
  type Transaction,
  type Value,
} from '@sendonce/postgres';
import type { CallRow } from '../model/call-rows.ts';
import type { CallStore, EventId, LookedUp } from '../model/calls.ts';
import { StoreSetupError } from '../model/errors.ts';
import { Batcher } from './batcher.ts';
import { type CallStatements, callStatementsFor, useIndexes } from './call-statements.ts';
import { explain, rethrowExplained } from './errors.ts';
import { type TableNames, useSafeSearchPath } from './names.ts';
import { commitDurably } from './offsets.ts';
import { ownClockSeconds, readClocks } from './retention.ts';

/** The migration that creates the table. One of that name is trusted only once the migration has checked its owner. */
const callsVersion = 7;
const durably: Statement = { sql: commitDurably, isFrequent: true };
/** The table is small. Under `serializable` a scan of it would make the transactions of all partitions conflict. */
const avoidScans: Statement = { sql: 'SET LOCAL enable_seqscan = off', isFrequent: true };
const allowScans: Statement = { sql: 'SET LOCAL enable_seqscan TO DEFAULT', isFrequent: true };

interface Dependencies {
  readonly database: SqlDatabase<unknown>;
  readonly names: TableNames;
  /** The schema version at the last inspection, and by a new one. */
  knownVersion(): number;
  inspectVersion(): Promise<number>;
}

interface Write {
  readonly event: EventId;
  readonly rows: readonly CallRow[];
  readonly keepMs: number;
}

const isSqlError = (error: unknown): boolean => sqlState(error) !== null;

/** The table of call records. Concurrent events share its statements. */
export class CallTable implements CallStore {
  readonly #deps: Dependencies;
  readonly #sql: CallStatements;
  readonly #checks = new Batcher<string, boolean>((all) => this.#checkAll(all), isSqlError);
  readonly #lookUps = new Batcher<EventId, LookedUp>((all) => this.#lookUpAll(all), isSqlError);
  readonly #writes = new Batcher<Write, readonly CallRow[] | null>((all) => this.#writeAll(all), isSqlError);

  constructor(deps: Dependencies) {
    this.#deps = deps;
    this.#sql = callStatementsFor(deps.names);
  }

  async hasRecords(namespace: string): Promise<boolean> {
    return this.#deps.knownVersion() >= callsVersion && this.#checks.add(namespace).catch(rethrowExplained);
  }

  lookUp(event: EventId): Promise<LookedUp> {
    return this.#lookUps.add(event).catch(rethrowExplained);
  }

  write(event: EventId, rows: readonly CallRow[], keepMs: number): Promise<readonly CallRow[] | null> {
    return this.#writes.add({ event, rows, keepMs }).catch(rethrowExplained);
  }

  removeWithCommit(transaction: Transaction<unknown>, { namespace, key }: EventId, rowNames: readonly string[]): void {
    const values = [namespace, key.toString('hex'), new ArrayParameter('text', rowNames)];
    for (const statement of [avoidScans, { sql: this.#sql.remove, values, isFrequent: true }, allowScans])
      transaction.withCommit(statement, explain);
  }

  /** Called once in each retention period, so that an event's records are kept for one to two after the last, as a key is. */
  async expire(): Promise<void> {
    const { database, names, inspectVersion } = this.#deps;
    if ((await inspectVersion()) < callsVersion) return;
    const retention = `(SELECT retention_ms FROM ${names.state}) * interval '1 ms'`;
    const events = `SELECT key, namespace FROM ${names.calls} GROUP BY 1, 2 HAVING max(recorded_at) < ${readClocks().earlier} - ${retention}`;
    const expired = `SELECT ctid FROM ${names.calls} WHERE (key, namespace) IN (${events}) FOR UPDATE SKIP LOCKED`;
    const remove = `DELETE FROM ${names.calls} WHERE ctid = ANY (ARRAY(${expired}))`;
    await ownTransaction(database, `${useSafeSearchPath}; ${remove}`, () => {}).catch(rethrowExplained);
  }

  async #checkAll(namespaces: readonly string[]): Promise<boolean[]> {
    const rows = await this.#send(this.#sql.hasRecords, [new ArrayParameter('text', namespaces)]);
    return namespaces.map((each) => rows.some(({ namespace }) => namespace === each));
  }

  async #lookUpAll(events: readonly EventId[]): Promise<LookedUp[]> {
    const { names, knownVersion, inspectVersion } = this.#deps;
    // The migration may have run since the store was opened.
    if (knownVersion() < callsVersion && (await inspectVersion()) < callsVersion) {
      throw new StoreSetupError(
        `the table for the results of calls, ${names.calls}, does not exist yet; run "sendonce migrate" as the owner of the tables`,
      );
    }
    const column = columnsOf(events);
    const found = await this.#send(this.#sql.lookUp, [
      column('text', ({ namespace }) => namespace),
      column('bytea', ({ key }) => key),
    ]);
    if (found[0]!.may_write !== true) {
      throw new StoreSetupError(
        `this role lacks INSERT, UPDATE or DELETE on ${names.calls}; have its owner run "sendonce migrate --grant ROLE"`,
      );
    }
    return found.map(({ is_processed, rows }) => ({
      isProcessed: is_processed === true,
      rows: (rows ?? []) as CallRow[],
    }));
  }

  async #writeAll(writes: readonly Write[]): Promise<(CallRow[] | null)[]> {
    const column = columnsOf(writes.flatMap(({ event, rows, keepMs }) => rows.map((row) => ({ event, row, keepMs }))));
    const values = [
      column('text', ({ event }) => event.namespace),
      column('bytea', ({ event }) => event.key),
      column('text', ({ row }) => row.name),
      column('text', ({ row }) => row.result),
      column('int8', ({ keepMs }) => BigInt(Math.ceil(keepMs))),
      ownClockSeconds(),
    ];
    const written = Map.groupBy(await this.#send(this.#sql.write, values, durably), ({ event }) => event);
    return writes.map(({ event: { key, namespace }, rows }) => {
      const ofEvent = written.get(`${key.toString('hex')} ${namespace}`) as CallRow[] | undefined;
      const own = ofEvent?.filter(({ name }) => rows.some((row) => row.name === name));
      return own?.length === rows.length ? own : null;
    });
  }

  #send(sql: string, values: readonly Value[], ...before: Statement[]): Promise<readonly Row[]> {
    return ownRequest(this.#deps.database, [useIndexes, ...before, { sql, values, isFrequent: true }]);
  }
}
