import { ConfigError, platformRuntime, SendonceError, within } from '@sendonce/foundation';
import { type BedDatabase, graceMs, type Run, waitMs } from './database.ts';

/** The part of a PGlite database that the test bed uses. */
export interface PGliteLike {
  exec(sql: string): Promise<readonly { readonly rows: readonly object[] }[]>;
  transaction(work: (transaction: unknown) => Promise<unknown>): Promise<unknown>;
  close(): Promise<void>;
  readonly closed: boolean;
  readonly dataDir?: string | undefined;
}

export async function createInProcess(PGlite: new () => PGliteLike): Promise<BedDatabase> {
  const db = new PGlite();
  await db.exec('SELECT');
  // A subclass could pass a folder, with a developer's data.
  if (isOnDisk(db)) {
    await db.close();
    const message = 'The PGlite in postgres has a dataDir, whose rows a reset would delete. Remove that option.';
    throw new ConfigError(message, ['postgres']);
  }
  return inProcess(db);
}

export const isOnDisk = ({ dataDir }: PGliteLike): boolean => dataDir !== undefined && !dataDir.startsWith('memory://');

export function inProcess(db: PGliteLike): BedDatabase {
  const interrupt = interruptible(db);
  /** ROLLBACK ends a BEGIN, but waits for each `transaction()` that is ahead of it. */
  async function endLeftovers(): Promise<void> {
    const rollback = db.exec('ROLLBACK');
    for (let waitedMs = 0; !(await within(graceMs, rollback, platformRuntime)); waitedMs += graceMs) {
      if (waitedMs >= waitMs)
        throw testBedError('PGlite is still busy with the work of an earlier test. Await that work.');
      interrupt();
    }
    await rollback;
  }
  return {
    postgres: db,
    name: null,
    run: runOn(db),
    transact: <T>(work: (run: Run) => Promise<T>) =>
      db.transaction((client) => work(runOn(client as PGliteLike))) as Promise<T>,
    async endSetUp() {},
    endLeftovers,
    close: async () => (db.closed ? undefined : endLeftovers().then(() => db.close())),
  };
}

function runOn(target: Pick<PGliteLike, 'exec'>): Run {
  return async (script) => (await target.exec(script)).at(-1)!.rows as Record<string, string>[];
}

/** PGlite has no connection to cut, and a `transaction()` ends only with its function. The result makes the running one reject instead. */
function interruptible(db: PGliteLike): () => void {
  const { transaction } = db;
  let rejectRunning = (_: Error): void => {};
  db.transaction = (work) =>
    transaction.call(
      db,
      (client) =>
        new Promise((resolve, reject) => {
          rejectRunning = reject;
          Promise.resolve(work(client)).then(resolve, reject);
        }),
    );
  return () =>
    rejectRunning(testBedError('The test bed has rolled back this transaction, because its test had ended.'));
}

const testBedError = (message: string): SendonceError => new SendonceError(message, { code: 'TEST_BED' });
