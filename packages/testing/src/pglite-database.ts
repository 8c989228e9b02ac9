import { ConfigError, platformRuntime, SendonceError, within } from '@sendonce/kafka-protocol/common';
import { type Database, waitMs } from './database.ts';

/** The part of a PGlite database that the test bed uses. */
export interface PGliteLike {
  exec(sql: string): Promise<readonly { readonly rows: readonly object[] }[]>;
  close(): Promise<void>;
  readonly closed: boolean;
  readonly dataDir?: string | undefined;
}

export async function createInProcess(PGlite: new () => PGliteLike): Promise<Database> {
  const db = new PGlite();
  await db.exec('SELECT');
  // A subclass could pass a folder, with a developer's data.
  if (db.dataDir !== undefined && !db.dataDir.startsWith('memory://')) {
    await db.close();
    const message = 'The PGlite in postgres has a dataDir, whose rows a reset would delete. Remove that option.';
    throw new ConfigError(message, ['postgres']);
  }
  return {
    postgres: db,
    name: null,
    run: async (script) => (await db.exec(script)).at(-1)!.rows as Record<string, string>[],
    keepConnections() {},
    async endLeftovers() {
      // ROLLBACK ends a BEGIN, but waits for a `transaction()`, which nothing can end from outside.
      const rollback = db.exec('ROLLBACK');
      if (await within(waitMs, rollback, platformRuntime)) return void (await rollback);
      const message =
        'PGlite cannot be reset, because an earlier test has left a transaction open. Let that transaction end, or use a server, where a reset ends it.';
      throw new SendonceError(message, { code: 'TEST_BED' });
    },
    close: async () => (db.closed ? undefined : db.close()),
  };
}
