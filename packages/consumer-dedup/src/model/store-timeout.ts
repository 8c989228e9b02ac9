import { withTimeout } from '@sendonce/postgres';
import type { DedupStore } from './store.ts';

/** Limits a whole operation of a store. On Postgres that includes the wait for a connection, so the error must not blame the server alone. */
export function withStoreTimeout<T>(
  store: DedupStore,
  request: Promise<T>,
  timeoutMs: number,
  what: string,
): Promise<T> {
  const subject = store.name === 'postgres' ? `${what}, or its wait for a free connection of the pool,` : what;
  return withTimeout(request, timeoutMs, subject);
}
