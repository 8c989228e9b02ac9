import { ConfigError } from '@sendonce/client';
import { recordBaseline } from './baseline.ts';
import type { Database } from './database.ts';
import { createInProcess, type PGliteLike } from './pglite-database.ts';
import { type Server, startServer } from './server.ts';
import { createOnServer, removeAbandoned } from './server-database.ts';

export type PostgresOption = { readonly programs: string } | string | (new () => PGliteLike) | undefined;

/** The databases of one test bed. Its caller runs one method at a time. */
export class Databases {
  readonly #option: PostgresOption;
  /** Each database, with the function that restores its baseline once that is recorded. */
  readonly #all = new Map<Database, (() => Promise<void>) | null>();
  #server: Server | null = null;

  constructor(option: PostgresOption) {
    checkOption(option);
    this.#option = option;
  }

  async create(): Promise<object> {
    const database = await this.#create();
    this.#all.set(database, null);
    return database.postgres;
  }

  async #create(): Promise<Database> {
    const option = this.#option;
    if (typeof option === 'function') return createInProcess(option);
    if (typeof option === 'string') {
      if (this.#all.size === 0) await removeAbandoned(option);
      return createOnServer(option);
    }
    this.#server ??= await startServer(option?.programs);
    return createOnServer(this.#server.url);
  }

  /** On a developer's database, a client would create its tables, and its relay would move the outbox's rows into the in-memory Kafka. */
  async refuseOther(given: object): Promise<void> {
    const own = [...this.#all.keys()];
    if (own.some(({ postgres }) => postgres === given)) return;
    const { rows } = await (given as Queryable).query('SELECT current_database() AS name');
    if (own.some(({ name }) => name === rows[0]!.name)) return;
    const message = `postgres leads to the database "${rows[0]!.name}", which this test bed has not created. Use the result of database(), or its url.`;
    throw new ConfigError(message, ['postgres']);
  }

  async recordBaselines(): Promise<void> {
    for (const [database, restore] of this.#all) if (restore === null) await this.#record(database);
  }

  reset(): Promise<void> {
    return settle(
      Array.from(this.#all, ([database, restore]) =>
        restore === null ? this.#record(database) : database.endLeftovers().then(restore),
      ),
    );
  }

  close(): Promise<void> {
    return settle(Array.from(this.#all.keys(), (each) => each.close())).finally(() => this.#server?.stop());
  }

  async #record(database: Database): Promise<void> {
    this.#all.set(database, await recordBaseline(database.run));
    database.keepConnections();
  }
}

interface Queryable {
  query(sql: string): Promise<{ readonly rows: readonly { readonly name: string }[] }>;
}

function checkOption(postgres: PostgresOption): void {
  const isUrl = typeof postgres === 'string' && /^postgres(ql)?:\/\//.test(postgres) && URL.canParse(postgres);
  const isFolder = typeof postgres === 'object' && typeof postgres?.programs === 'string';
  const isClass = typeof postgres === 'function' && typeof postgres.prototype?.exec === 'function';
  if (postgres === undefined || isUrl || isFolder || isClass) return;
  // The value is not echoed: it may be a URL with a password.
  const message =
    'postgres must be a URL such as postgres://postgres@127.0.0.1/postgres, { programs: folder }, or the class PGlite. The test bed takes no existing pool or database, since a reset would delete its rows.';
  throw new ConfigError(message, ['postgres']);
}

/** Lets all work finish before it reports a failure, so that none goes on during the next test. */
async function settle(work: readonly Promise<void>[]): Promise<void> {
  for (const each of await Promise.allSettled(work)) if (each.status === 'rejected') throw each.reason;
}
