import { observedQuery } from '../escape/statements.ts';
import { invalid } from '../model/errors.ts';
import type { PostgresClient } from '../pg/pg-connection.ts';
import { Attempt } from '../session/attempt.ts';
import type { JoinedPool } from './destination.ts';
import { connect, type HandlerClient } from './handler-pools.ts';
import { type Address, databaseOf, joinedConnection } from './joined-connection.ts';

/** The part of TypeORM's `DataSource` that is used. */
export interface TypeormDataSource<Manager> {
  createQueryRunner(): { readonly manager: Manager; connect(): Promise<unknown> };
}

/**
 * An `EntityManager` of the data source that works in the handler's transaction. It needs no release.
 *
 * ```ts
 * await typeormManager(dataSource, client).save(entry);
 * ```
 */
export function typeormManager<Manager>(dataSource: TypeormDataSource<Manager>, client: HandlerClient): Manager {
  const connection = connect(client);
  const runner = dataSource.createQueryRunner();
  useConnection(runner, connection);
  allowRowLocks(dataSource);
  markCallbacks(runner.manager as object);
  return runner.manager;
}

interface QueryRunner {
  isTransactionActive?: boolean;
  connect(): Promise<unknown>;
  query?(...args: unknown[]): unknown;
}

interface DataSource {
  readonly options?: Address & { readonly type?: unknown; readonly replication?: { readonly master?: Address } };
  readonly driver?: { readonly master?: JoinedPool };
  readonly manager?: object;
  createQueryRunner(...args: unknown[]): QueryRunner;
  createQueryBuilder?(): object;
}

interface EntityManager {
  transaction?(...args: unknown[]): unknown;
}

interface SelectQueryBuilder {
  executeEntitiesAndRawResults?(runner: QueryRunner): unknown;
}

const joinedSources = new WeakSet<object>();
const joinedRunners = new WeakSet<object>();
const patchedClasses = new WeakSet<object>();

/** Repositories and managers create a query runner for each operation, also for reads from a replica. */
export function joinTypeorm(given: object): void {
  const source = given as DataSource;
  if (source.options?.type !== 'postgres') invalid('joined', "needs a DataSource of the type 'postgres'");
  if (joinedSources.has(source)) return;
  joinedSources.add(source);
  allowRowLocks(source);
  markCallbacks(source.manager ?? {});
  const { createQueryRunner } = source;
  const database = databaseOf(source.options.replication?.master ?? source.options);
  source.createQueryRunner = (...args) => {
    const connection = joinedConnection(database, () => source.driver?.master);
    const runner = createQueryRunner.apply(source, args);
    if (connection === null) watchRunner(runner);
    else useConnection(runner, connection);
    return runner;
  };
}

/** A runner that was created elsewhere, as by a `@Transactional` caller, may have its connection already. The pool then sees nothing. */
function watchRunner(runner: QueryRunner): void {
  const { query } = runner;
  runner.query = (...args) => observedQuery(query!.bind(runner), args);
}

function useConnection(runner: QueryRunner, connection: PostgresClient): void {
  runner.connect = async () => connection;
  joinedRunners.add(runner);
}

/** Lets the session tell code that is nested in `manager.transaction` from code that runs beside it. Each runner has a manager, so their class is patched. */
function markCallbacks(manager: object): void {
  const prototype: EntityManager = Object.getPrototypeOf(manager);
  const { transaction } = prototype;
  if (transaction === undefined || patchedClasses.has(prototype)) return;
  patchedClasses.add(prototype);
  prototype.transaction = function (...args) {
    return Attempt.withCallbackMark(() => transaction.apply(this, args));
  };
}

/**
 * TypeORM refuses a row lock unless the runner reports a transaction. Ours report one for that check only: otherwise `save` would start none,
 * and without its savepoint a handler could not catch its error. Builders clone themselves, so their class is patched.
 */
function allowRowLocks(source: DataSource): void {
  const builder: SelectQueryBuilder = Object.getPrototypeOf(source.createQueryBuilder?.() ?? {});
  const execute = builder.executeEntitiesAndRawResults;
  if (execute === undefined || patchedClasses.has(builder)) return;
  patchedClasses.add(builder);
  builder.executeEntitiesAndRawResults = function (runner) {
    if (runner.isTransactionActive || !joinedRunners.has(runner)) return execute.call(this, runner);
    runner.isTransactionActive = true;
    try {
      return execute.call(this, runner);
    } finally {
      runner.isTransactionActive = false;
    }
  };
}
