import { explain } from '../model/classification.ts';
import { sqlState, transactionAborted } from '../model/sql-state.ts';
import {
  memoized,
  onPrimary,
  type Results,
  type Row,
  resultsOf,
  rollback,
  type Statement,
} from '../model/statement.ts';
import { declareGuard, findGuard } from '../session/commit-guard.ts';
import type { Connection } from '../session/connection.ts';
import { commandOf, type IsolationLevel, isolationLevels } from '../session/transaction-control.ts';

/** What is sent with BEGIN. */
export interface Opening {
  /** Runs before the transaction has a snapshot. */
  readonly lock: Statement;
  readonly statement: Statement;
  /** Equal for openings that do the same; `null` for one that is never sent in advance. */
  readonly id: string | null;
  /** The same, waiting only briefly for locks. With it, a transaction that waits for a pool slot can be begun by another's COMMIT. */
  readonly inAdvance?: (() => Opening) | undefined;
}

interface BeginPlan {
  readonly database: { readonly isRemote: boolean };
  readonly isolationLevel: IsolationLevel | null;
  readonly timeouts: {
    readonly timeoutMs: number;
    readonly waitMs: number;
    readonly leaseMs: number;
    readonly onLateLock?: (() => void) | undefined;
  };
}

const begins = new Map<IsolationLevel | null, Statement>(
  [null, ...isolationLevels].map((level) => [
    level,
    { sql: level === null ? 'BEGIN' : `BEGIN ISOLATION LEVEL ${level}`, isFrequent: true },
  ]),
);

/** A host that disappears closes no connection, so only the database's idle timeout can release its locks. */
const setUpFor = memoized(
  (idleMs: number): Statement => ({
    sql: `${onPrimary} SELECT pg_catalog.current_setting('role') AS role, pg_catalog.pg_backend_pid() AS pid,
pg_catalog.current_setting('transaction_isolation') AS transaction_isolation,
pg_catalog.set_config('idle_in_transaction_session_timeout', '${idleMs}', true)`,
    isFrequent: true,
  }),
);

/** The commands that Postgres runs without a snapshot. */
const withoutSnapshot = new Set('lock set reset show savepoint release rollback unlisten notify'.split(' '));
/** The last default isolation level seen. A wrong guess costs round trips only. */
const defaultLevels = new WeakMap<object, unknown>();

const keepsSnapshot = (level: unknown): boolean => level === 'repeatable read' || level === 'serializable';

/** They take a snapshot. */
export function beginStatements(
  { database, isolationLevel, timeouts }: BeginPlan,
  opening: Opening | null,
): Statement[] {
  const begin = begins.get(isolationLevel)!;
  const setUp = setUpFor(database.isRemote ? timeouts.leaseMs : 0);
  return opening === null
    ? [begin, setUp, declareGuard]
    : [begin, opening.lock, setUp, opening.statement, declareGuard];
}

function bareBeginStatements({ isolationLevel, timeouts }: BeginPlan): Statement[] {
  return [
    begins.get(isolationLevel)!,
    { sql: `SET LOCAL idle_in_transaction_session_timeout = ${timeouts.leaseMs}` },
    { sql: 'SHOW role' },
    { sql: 'SHOW transaction_isolation' },
  ];
}

/**
 * Takes a transaction from BEGIN to the application's first query. Above READ COMMITTED the first snapshot lasts, so one of ours would
 * defeat the application's LOCK TABLE. There the commit guard, which takes one, waits for that query. An opening cannot wait.
 */
export class Beginning {
  /** The role that began the transaction. */
  role = 'none';
  /** The server process, or `null` if it is not known yet. */
  processId: number | null = null;
  readonly #connection: Connection<unknown>;
  readonly #plan: BeginPlan;
  /**
   * - `opened`: the opening has taken the snapshot.
   * - `guessed`: begun as for READ COMMITTED, and begins again if that was wrong.
   * - `unguarded`: the guard may be missing.
   * - `nested`: the guard may be in a savepoint, whose rollback would close it.
   */
  #state: 'opened' | 'guessed' | 'unguarded' | 'nested' | 'done' = 'done';
  /** `null` while BEGIN waits for the next request. */
  #level: unknown = null;
  #sentWithBegin: readonly Statement[] = [];
  #hasSavepoint = false;
  #hadGuard = false;

  constructor(connection: Connection<unknown>, plan: BeginPlan) {
    this.#connection = connection;
    this.#plan = plan;
  }

  get keepsSnapshot(): boolean {
    return keepsSnapshot(this.#level);
  }

  /** Resolves to the rows of the opening's statement. `resultsInAdvance` is the response, if it was sent in advance. */
  async begin(opening: Opening | null, resultsInAdvance: Results | undefined): Promise<readonly Row[]> {
    const plan = this.#plan;
    if (opening !== null) {
      const results = resultsInAdvance ?? (await this.#send(beginStatements(plan, opening)));
      this.#noteSetUp(results[2]?.[0]);
      if (keepsSnapshot(this.#level)) this.#state = 'opened';
      return results.at(-2)!;
    }
    // Otherwise no other transaction runs beside this one.
    if (plan.database.isRemote)
      this.#state = keepsSnapshot(plan.isolationLevel ?? defaultLevels.get(plan.database)) ? 'unguarded' : 'guessed';
    const statements = this.#state === 'unguarded' ? bareBeginStatements(plan) : beginStatements(plan, null);
    if (!this.#connection.sendWithNext(statements, this.#onBegun)) this.#onBegun(await this.#send(statements));
    return [];
  }

  /** What a request with these statements must wait for; none stands for any query. One that `isRepeatable` has no effect but on the transaction's state. */
  before(parts: readonly Statement[], isRepeatable = false): Promise<void> | undefined {
    if (this.#state === 'done') return undefined;
    const commands = parts.length === 0 ? ['unknown'] : parts.map(({ sql }) => commandOf(sql));
    const firstQuery = commands.findIndex((command) => !withoutSnapshot.has(command));
    const isBegun = this.#level !== null;
    this.#hasSavepoint ||= commands.includes('savepoint');
    switch (this.#state) {
      case 'opened':
        if (firstQuery >= 0) this.#state = 'done';
        if ((firstQuery < 0 ? commands : commands.slice(0, firstQuery)).includes('lock'))
          this.#plan.timeouts.onLateLock?.();
        break;
      case 'guessed':
        if (isBegun ? !keepsSnapshot(this.#level) : firstQuery === 0) this.#state = 'done';
        else if (!isBegun && isRepeatable) this.#sentWithBegin = parts;
        else return this.#checkGuess().then(() => this.before(parts), this.#fail);
        break;
      case 'unguarded':
        if (firstQuery !== 0) break;
        if (isBegun || !this.#connection.sendWithNext(beginStatements(this.#plan, null), this.#onBegun))
          return this.#guard().catch(this.#fail);
        this.#state = 'done';
        break;
      case 'nested':
        if (commands.includes('rollback')) this.#state = 'unguarded';
    }
    return undefined;
  }

  /** What a statement of ours must wait for. */
  beforeOwn(): Promise<void> | undefined {
    return this.#state === 'opened' ? undefined : this.before([]);
  }

  async #checkGuess(): Promise<void> {
    if (this.#level === null) await this.#send([]);
    if (!keepsSnapshot(this.#level)) return;
    await this.#send([rollback, ...bareBeginStatements(this.#plan), ...this.#sentWithBegin]);
    this.#state = 'unguarded';
  }

  async #guard(): Promise<void> {
    if (!this.#hadGuard || (await this.#send([findGuard]))[0]!.length === 0) await this.#send([declareGuard]);
    this.#hadGuard = true;
    this.#state = this.#hasSavepoint ? 'nested' : 'done';
  }

  readonly #fail = (error: unknown): void => {
    // The application's statement gets the same error, as it would without us.
    if (sqlState(error) === transactionAborted) return;
    this.#connection.release(true);
    throw this.#connection.outage ?? explain(error);
  };

  async #send(statements: readonly Statement[]): Promise<Results> {
    const { timeoutMs, waitMs } = this.#plan.timeouts;
    return resultsOf(await this.#connection.send(statements, timeoutMs + waitMs));
  }

  readonly #onBegun = (results: Results): void =>
    this.#noteSetUp(results[1]?.[0] ?? Object.assign({}, ...results.flat()));

  #noteSetUp({ role, pid, transaction_isolation: level }: Row = {}): void {
    this.role = role as string;
    this.#level = level;
    if (this.#plan.isolationLevel === null) defaultLevels.set(this.#plan.database, level);
    if (pid === undefined) return;
    this.processId = Number(pid);
    this.#connection.noteBackend?.(pid);
  }
}
