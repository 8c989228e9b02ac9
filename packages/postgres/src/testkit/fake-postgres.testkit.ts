/**
 * A model of a Postgres server and its pool, for tests that need a failure or a pause at one exact statement. It knows transactions,
 * savepoints, snapshots and the commit guard. `INSERT x` writes the row `x`, and outside a transaction commits it at once.
 *
 * Each response takes an iteration of the event loop, so a request that is not awaited overlaps the next. That, and any other use of a
 * connection that would be unsafe on a real server, is recorded in `misuses`.
 */
import { setImmediate } from 'node:timers/promises';
import { StoreUnavailableError } from '../model/errors.ts';
import { isRefusal } from '../model/sql-state.ts';
import { type Response, type Results, type Row, resultsOf, rollback, type Statement } from '../model/statement.ts';
import { pgHandlerClient } from '../pg/pg-handler-client.ts';
import { PoolLimiter } from '../pg/pool-limiter.ts';
import type { Connection, SqlDatabase } from '../session/connection.ts';
import type { HandlerSession } from '../session/handler-session.ts';
import { statementsOf } from '../session/transaction-control.ts';

export interface Client {
  query(query: string | object, values?: unknown[]): Promise<{ command: string; rows: readonly Row[] }>;
}

export const sqlError = (code: string, fields: object = {}): Error =>
  Object.assign(new Error(`refused with ${code}`), { code, severity: 'ERROR', ...fields });

/** Short names for sendonce's longer statements. The model runs these names, and tests expect them. */
const shortNames: readonly [RegExp, string][] = [
  [/AS pid,/, 'set up'],
  [/^DECLARE sendonce/, 'declare guard'],
  [/^CLOSE sendonce/, 'close guard'],
  [/^MOVE 0/, 'touch guard'],
  [/pg_cursors/, 'find guard'],
  [/pg_try_advisory_xact_lock/, 'keep locks'],
  [/pg_catalog.pg_advisory_unlock_all/, 'unlock all'],
  [/pg_locks/, 'find writes'],
  [/^DO \$\$/, 'run triggers on both paths'],
  [/^SET CONSTRAINTS ALL/, 'run triggers'],
  [/AS value,/, 'restore'],
  [/^SELECT pg_catalog.set_config\(\$\d::/, 'set for commit'],
];

function nameOf({ sql, values }: Statement): string {
  const name = shortNames.find(([pattern]) => pattern.test(sql))?.[1] ?? sql.trim().replace(/\s+/g, ' ');
  return name === 'restore' ? `restore ${values!.map(String).join(' ')}` : name;
}

export class FakePostgres implements SqlDatabase<Client> {
  readonly name = 'fake';
  isRemote = true;
  readonly limiter = new PoolLimiter();
  readonly connections: FakeConnection[] = [];
  readonly committed: string[] = [];
  /** The statements of each request, separated by commas. */
  readonly requests: string[] = [];
  readonly misuses: string[] = [];
  /** The rows for the statements with these names. */
  readonly rows: Record<string, Row[]> = {};
  defaultLevel = 'read committed';
  role = 'none';
  /** Whether connections accept `sendWithNext`, as those of `pg` do if they were used recently. */
  defersBegin = false;
  /** Whether the last LOCK came after the snapshot that its whole transaction uses. */
  wasLockLate = false;
  /** The most connections that were in use at once. */
  mostInUse = 0;
  onConnect: (connection: FakeConnection) => void = () => {};
  readonly #steps: { readonly start: string; run(): unknown }[] = [];

  get lastConnection(): FakeConnection {
    return this.connections.at(-1)!;
  }

  /** Commits the statement that `send` passes to its client. */
  runAlone<Result>(send: (client: unknown) => Promise<Result>): Promise<Result> {
    return send({ query: async (sql: string) => void this.committed.push(`${sql} alone`) });
  }

  isPool(): boolean {
    return false;
  }

  get inUse(): number {
    return this.connections.filter(({ ending }) => ending === null).length;
  }

  /** Awaits `run` before the next statement whose name begins with `start`. If it throws, the statement fails. */
  before(start: string, run: () => unknown): void {
    this.#steps.push({ start, run });
  }

  fail(start: string, error: unknown): void {
    this.before(start, () => Promise.reject(error));
  }

  /** Keeps the next such statement running until `release` is called. */
  hold(start: string): { readonly reached: Promise<void>; release(): void } {
    const [reached, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    this.before(start, () => {
      reached.resolve();
      return released.promise;
    });
    return { reached: reached.promise, release: released.resolve };
  }

  runStep(name: string): unknown {
    const index = this.#steps.findIndex(({ start }) => name.startsWith(start));
    return index < 0 ? undefined : this.#steps.splice(index, 1)[0]!.run();
  }

  async connect(): Promise<FakeConnection> {
    await this.runStep('connect');
    const connection = new FakeConnection(this);
    this.connections.push(connection);
    this.mostInUse = Math.max(this.mostInUse, this.inUse);
    this.onConnect(connection);
    return connection;
  }

  async script(): Promise<Results> {
    throw new Error('The model runs no scripts.');
  }
}

/** The part of a transaction that a rollback to a savepoint restores. */
interface Work {
  readonly rows: readonly string[];
  readonly hasGuard: boolean;
  readonly isReadOnly: boolean;
}

interface OpenTransaction {
  readonly level: string;
  readonly savepoints: { readonly name: string; readonly work: Work }[];
  work: Work;
  hasSnapshot: boolean;
  isAborted: boolean;
}

export class FakeConnection implements Connection<Client> {
  outage: StoreUnavailableError | null = null;
  isLeaseLost = false;
  isOutsideTransaction = false;
  mayBeKept = true;
  awaitSetUp?: () => Promise<void> | undefined;
  mayHaveDiedInPool?: () => boolean;
  noteBackend?: (processId: unknown) => void;
  ending: 'released' | 'closed' | null = null;
  /** The arguments of `keepAlive`. */
  lease: { readonly leaseMs: number; isBusy(): boolean } | null = null;
  readonly #db: FakePostgres;
  #open: OpenTransaction | null = null;
  #deferred: { readonly statements: readonly Statement[]; onResults(results: Results): void } | null = null;
  #isRunning = false;

  constructor(db: FakePostgres) {
    this.#db = db;
  }

  async send(given: readonly Statement[]): Promise<Response> {
    const deferred = this.#deferred;
    this.#deferred = null;
    const statements = [...(deferred?.statements ?? []), ...given].flatMap(({ sql, values }) =>
      statementsOf(sql, this.#escapesQuotes).map((part) => ({ sql: part.sql, values })),
    );
    const request = statements.map(nameOf).join(', ');
    if (this.ending === 'closed') return { results: [], error: new Error('the connection is closed') };
    if (this.ending === 'released') this.#db.misuses.push(`${request}: on a released connection`);
    if (this.#isRunning) this.#db.misuses.push(`${request}: while another request is running`);
    this.#db.requests.push(request);
    this.#isRunning = true;
    const { results, error } = await this.#runAll(statements);
    this.#isRunning = false;
    const count = deferred?.statements.length ?? 0;
    if (results.length < count) this.outage = new StoreUnavailableError('BEGIN has failed', { cause: error });
    else deferred?.onResults(results.slice(0, count));
    return { results: results.slice(count), error };
  }

  get #escapesQuotes(): boolean {
    return this.#db.rows['SHOW standard_conforming_strings']?.[0]?.standard_conforming_strings === 'off';
  }

  async #runAll(statements: readonly Statement[]): Promise<Response> {
    const results: Row[][] = [];
    await setImmediate();
    try {
      for (const statement of statements) {
        const name = nameOf(statement);
        await this.#db.runStep(name);
        if (this.ending === 'closed') throw new Error('the connection is closed');
        results.push(this.#run(name, statement));
      }
      return { results, error: null };
    } catch (error) {
      if (this.#open !== null && isRefusal(error)) this.#open.isAborted = true;
      return { results, error };
    }
  }

  #run(name: string, statement: Statement): Row[] {
    const [, command, argument = ''] =
      /^(BEGIN|COMMIT|ROLLBACK TO|ROLLBACK|SAVEPOINT|RELEASE)(?: ISOLATION LEVEL| SAVEPOINT)? ?(.*)/.exec(
        name.toUpperCase(),
      ) ?? [];
    if (command === 'ROLLBACK') this.#open = null;
    else if (this.#open?.isAborted && command !== 'ROLLBACK TO') throw sqlError('25P02');
    else if (command === 'BEGIN') this.#begin(argument.toLowerCase() || this.#db.defaultLevel);
    else if (command === 'COMMIT') this.#commit();
    else if (command !== undefined) this.#savepoint(command, argument);
    else {
      if (this.#open !== null) this.#change(name, this.#open);
      else if (name.includes('guard')) throw sqlError('34000');
      else if (name.startsWith('INSERT')) this.#db.committed.push(name.slice('INSERT '.length));
      return this.#db.rows[name] ?? this.#rowsOf(name, statement);
    }
    return [];
  }

  #begin(level: string): void {
    if (this.#open !== null) this.#db.misuses.push('BEGIN in a transaction');
    const work = { rows: [], hasGuard: false, isReadOnly: false };
    this.#open = { level, savepoints: [], work, hasSnapshot: false, isAborted: false };
  }

  #commit(): void {
    const work = this.#open?.work;
    this.#open = null;
    if (work?.hasGuard) throw sqlError('42704');
    this.#db.committed.push(...(work?.rows ?? []));
  }

  #savepoint(command: string, name: string): void {
    const open = this.#open;
    if (open === null) throw sqlError('25P01');
    if (command === 'SAVEPOINT') return void open.savepoints.push({ name, work: open.work });
    const index = open.savepoints.findLastIndex((each) => each.name === name);
    if (index < 0) throw sqlError('3B001');
    const { work } = open.savepoints[index]!;
    open.work = command === 'RELEASE' ? { ...open.work, isReadOnly: work.isReadOnly } : work;
    open.isAborted = false;
    open.savepoints.length = command === 'RELEASE' ? index : index + 1;
  }

  #change(name: string, open: OpenTransaction): void {
    const { work } = open;
    if (name.startsWith('LOCK')) this.#db.wasLockLate = open.hasSnapshot && open.level !== 'read committed';
    open.hasSnapshot ||= !/^(LOCK|SET|RESET|SHOW|NOTIFY|UNLISTEN)/.test(name);
    if (name === 'SET TRANSACTION READ ONLY') open.work = { ...work, isReadOnly: true };
    if (name === 'declare guard' && work.hasGuard) throw sqlError('42P03');
    if (/^(close|touch) guard/.test(name) && !work.hasGuard) throw sqlError('34000');
    if (/^(declare|close) guard/.test(name)) open.work = { ...work, hasGuard: name === 'declare guard' };
    // `SELECT write(x)` stands for a write that the statement's text does not show.
    const row = /^(?:INSERT |SELECT write\()(.*?)\)?$/.exec(name)?.[1];
    if (row === undefined) return;
    if (work.isReadOnly) throw sqlError('25006');
    if (!work.hasGuard && !row.startsWith('key')) this.#db.misuses.push(`${name}: without the commit guard`);
    open.work = { ...work, rows: [...work.rows, row] };
  }

  #rowsOf(name: string, { sql, values }: Statement): Row[] {
    const { role, connections } = this.#db;
    const level = { transaction_isolation: this.#open?.level };
    if (name === 'set up') {
      const names = Array.from(sql.matchAll(/current_setting\('([\w.]+)', true\)/g), ([, each]) => [each, 'initial']);
      const watched = names.length === 0 ? {} : { watched: JSON.stringify(Object.fromEntries(names)) };
      return [{ role, pid: 100 + connections.indexOf(this), ...level, ...watched }];
    }
    if (name === 'SHOW role') return [{ role }];
    if (name === 'SHOW transaction_isolation') return [level];
    if (name === 'find guard') return this.#open!.work.hasGuard ? [{}] : [];
    if (name === 'find writes') return this.#open!.work.rows.some((row) => !row.startsWith('key')) ? [{}] : [];
    if (name.startsWith('restore')) return [{ value: values![1] }];
    return /^(SET|LOCK)|guard$/.test(name) ? [] : [{ value: name }];
  }

  sendWithNext(statements: readonly Statement[], onResults: (results: Results) => void): boolean {
    if (this.#db.defersBegin) this.#deferred = { statements, onResults };
    return this.#db.defersBegin;
  }

  keepAlive(leaseMs: number, isBusy: () => boolean): void {
    this.lease = { leaseMs, isBusy };
  }

  async verify(): Promise<void> {
    if (this.ending === 'closed') this.#db.misuses.push('a check of a closed connection');
    await setImmediate();
    this.isOutsideTransaction = this.#open === null;
  }

  /** A query object sends its `runs` instead of its `text`, as one does whose SQL the session cannot see. */
  clientFor(session: HandlerSession): Client {
    session.link.attach({}, async (query) => {
      const { text = query, runs = text } = Object(query);
      const results = resultsOf(await this.send([{ sql: runs }]));
      return { command: String(runs).trim().split(' ')[0], rows: results.at(-1) };
    });
    return pgHandlerClient(session);
  }

  async confirmRefusal(cleanUp: readonly Statement[]): Promise<boolean> {
    await this.rollback(cleanUp);
    return this.ending === 'released';
  }

  async rollback(cleanUp: readonly Statement[] = []): Promise<void> {
    if (this.ending !== null) return;
    const { error = null } = this.#deferred === null ? await this.send([rollback, ...cleanUp]) : {};
    this.release(error !== null);
  }

  async retire(): Promise<void> {
    await setImmediate();
    this.release(true);
  }

  release(isBroken: boolean): void {
    if (this.ending !== null) return;
    if (!isBroken && this.#open !== null) this.#db.misuses.push('a connection was released in a transaction');
    this.ending = isBroken ? 'closed' : 'released';
  }
}
