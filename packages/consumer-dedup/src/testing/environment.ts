import type { BatchContextOf, ContextOf } from '../deduplicator.ts';
import type { DedupStore } from '../model/store.ts';

/** A handler's context with any store. */
export type AnyContext = ContextOf<DedupStore> | BatchContextOf<DedupStore>;

/** Determines which cases apply to a store. */
export interface StoreTraits {
  readonly kind: DedupStore['kind'];
  /** Whether keys can be processed concurrently; PGlite has one connection. */
  readonly concurrent: boolean;
}

/** What the suite needs to know about a store. All stores of one environment see the same keys. */
export interface ConformanceEnvironment extends StoreTraits {
  /** A store as one consumer process would have it. */
  store(): DedupStore;
  /** A store whose keys and settings no other case shares: for cases about retention. */
  isolatedStore(): Promise<DedupStore>;
  /**
   * Applies a countable effect, as a handler of this store should: for example, a row written with
   * the transaction's client.
   */
  effect(context: AnyContext, name: string): Promise<void>;
  /** How many times the effect `name` has been applied. */
  effects(name: string): Promise<number>;
  /** How often races are repeated. 1,000 where a run is cheap. */
  readonly rounds: number;
}

/**
 * One requirement for every store. Independent of any test framework: call `run` in your own test,
 * and it rejects if the store fails.
 */
export interface ConformanceCase {
  /** A sentence about behaviour. */
  readonly name: string;
  /** The rule it shows. */
  readonly rule: string;
  /** Whether the case applies to a store. */
  applies(traits: StoreTraits): boolean;
  run(environment: ConformanceEnvironment): Promise<void>;
}
