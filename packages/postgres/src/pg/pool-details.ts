/** What `pg`'s pool has beyond `PostgresPool`. An application's wrapper around a pool may lack any of it. */
export interface PoolDetails {
  readonly Client?: new (options: unknown) => object;
  readonly _clients?: readonly Readonly<Record<'processID' | 'release' | 'readyForQuery', unknown>>[];
  readonly totalCount?: unknown;
  readonly idleCount?: unknown;
  readonly waitingCount?: unknown;
  query?(config: { text: string; query_timeout: number }): Promise<unknown>;
  readonly options?: { readonly max?: unknown; readonly stream?: unknown; readonly options?: unknown };
}
