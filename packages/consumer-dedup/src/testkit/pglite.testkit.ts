import { PGlite } from '@electric-sql/pglite';
import { afterAll, beforeAll } from 'vitest';
import { pgliteStore } from '../postgres/index.ts';

/** Gives a test file one PGlite with the store's tables. The returned function may be called in its tests and later hooks. */
export function usePGlite(): () => PGlite {
  let db: PGlite;
  beforeAll(async () => {
    db = await PGlite.create();
    await pgliteStore({ db }).ensureSchema();
  }, 60_000);
  afterAll(() => db.close());
  return () => db;
}
