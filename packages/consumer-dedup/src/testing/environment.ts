import type { BatchContextOf, ContextOf } from '../deduplicator.ts';
import type { DedupStore } from '../model/store.ts';

/** A handler's context with any store. */
export type AnyContext = ContextOf<DedupStore> | BatchContextOf<DedupStore>;

/** The properties of a store that determine which conformance cases apply to it. */
export interface StoreTraits {
  readonly kind: DedupStore['kind'];
  /** Whether the store can process several keys concurrently. PGlite cannot, because it has only one connection. */
  readonly concurrent: boolean;
  /** Adds the cases in which a handler disturbs a transaction store's transaction. A store that fails them loses events. */
  readonly handlerStatements?: HandlerStatements | undefined;
}

/** Statements that a handler sends with its context's client. Each rejects if the store or the database refuses it. */
export interface HandlerStatements {
  /**
   * Begins a transaction, as code does that does not know of the store's. The store must refuse it, or turn it into a savepoint: MySQL's
   * `BEGIN` commits the idempotency key, so the retry of a failed handler would be skipped.
   */
  begin(context: AnyContext): Promise<unknown>;
  /** The store must refuse a commit without a `begin`, since the idempotency key would outlast a failure of the handler. */
  commit(context: AnyContext): Promise<unknown>;
  /** The store must refuse a rollback without a `begin`. */
  rollback(context: AnyContext): Promise<unknown>;
  /**
   * Sends a statement that the database rejects. If the handler catches that error, Postgres's `COMMIT` rolls back without an error, so
   * such a store must throw from its transaction's `endHandler`.
   */
  fail(context: AnyContext): Promise<unknown>;
  /**
   * Sends a statement that succeeds, but makes the store's commit fail, as a violation of a deferred constraint does. Without this method,
   * the suite does not check that the store's `transaction` rejects after a failed commit.
   */
  failAtCommit?(context: AnyContext): Promise<unknown>;
}

/** What the suite needs to know about a store. All stores of one environment see the same keys. */
export interface ConformanceEnvironment extends StoreTraits {
  /** Returns a store as a separate consumer process would create it. It sees the same keys as the environment's other stores. */
  store(): DedupStore;
  /** Creates a store that shares neither keys nor settings with other cases. The cases about retention need that. */
  isolatedStore(): Promise<DedupStore>;
  /**
   * Applies a countable effect, as a handler of this store should: for example, a row written with
   * the transaction's client.
   */
  effect(context: AnyContext, name: string): Promise<void>;
  /** How many times the effect `name` has been applied. */
  effects(name: string): Promise<number>;
  /** How many times the cases that test a race repeat it. Use 1,000 if a round is cheap. */
  readonly rounds: number;
}

/**
 * One requirement for every store. Independent of any test framework: call `run` in your own test,
 * and it rejects if the store fails.
 */
export interface ConformanceCase {
  /** A sentence that states the required behaviour, suitable as the name of a test. */
  readonly name: string;
  // The labels are the numbers of docs/internals/rules.md.
  /** Short labels for the guarantees that the case checks, for grouping cases in a report. */
  readonly rule: string;
  /** Whether the case applies to a store. */
  applies(traits: StoreTraits): boolean;
  run(environment: ConformanceEnvironment): Promise<void>;
}
