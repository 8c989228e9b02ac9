import type { PGlite, QueryOptions, Results, Transaction } from '@electric-sql/pglite';
import type { SimulatedRuntime } from '@sendonce/producer-core/testing';
import type { Rng } from '../rng.ts';

/**
 * One service's database with an asynchronous standby: two schemas, since a PGlite instance takes seconds to start. A client takes it for
 * PGlite, on a connection that sometimes breaks.
 */
export class ServiceDatabase {
  readonly schema: string;
  /** The chance that a transaction's connection breaks before its COMMIT, and again before the response. */
  breakChance = 0;
  /** When a connection last broke, by `Date.now`. */
  brokenAtMs = Number.NEGATIVE_INFINITY;
  /** The effects that were committed, and then lost in a failover. */
  readonly lostEffects: string[] = [];
  readonly #db: PGlite;
  readonly #rng: Rng;

  constructor(db: PGlite, schema: string, rng: Rng) {
    this.#db = db;
    this.schema = schema;
    this.#rng = rng;
  }

  async create(): Promise<void> {
    const { schema } = this;
    await this.#db.exec(`DROP SCHEMA IF EXISTS ${schema}, ${schema}_standby CASCADE;
      CREATE SCHEMA ${schema}; CREATE SCHEMA ${schema}_standby; CREATE TABLE ${schema}.effects (effect text NOT NULL);
      CREATE TABLE ${schema}.notes (position serial, note jsonb NOT NULL)`);
  }

  async transaction(work: (transaction: Transaction) => Promise<unknown>): Promise<unknown> {
    const result = await this.#db.transaction((transaction) => work(transaction).then(this.#mayBreak));
    return this.#mayBreak(result);
  }

  async exec(sql: string, options?: QueryOptions): Promise<Results[]> {
    this.#mayBreak(null);
    return this.#mayBreak(await this.#db.exec(sql, options));
  }

  async query(sql: string, parameters?: unknown[], options?: QueryOptions): Promise<Results> {
    this.#mayBreak(null);
    return this.#mayBreak(await this.#db.query(sql, parameters, options));
  }

  /** Never breaks, for a handler that must succeed in the last retry topic. */
  reliableTransaction(work: (transaction: Transaction) => Promise<void>): Promise<void> {
    return this.#db.transaction(work);
  }

  async effects(): Promise<string[]> {
    const { rows } = await this.#db.query<{ effect: string }>(`TABLE ${this.schema}.effects`);
    return rows.map(({ effect }) => effect);
  }

  /** What the application has noted in its transactions, oldest first. */
  async notes<Note>(): Promise<Note[]> {
    const { rows } = await this.#db.query<{ note: Note }>(`SELECT note FROM ${this.schema}.notes ORDER BY position`);
    return rows.map(({ note }) => note);
  }

  /** The effects that the standby has, and the results of calls. */
  async replicated(): Promise<string[]> {
    const standby = `${this.schema}_standby`;
    const { rows } = await this.#db.query<{ effect: string }>(
      `TABLE ${standby}.effects UNION SELECT result::json #>> '{}' FROM ${standby}.sendonce_dedup_v7_calls`,
    );
    return rows.map(({ effect }) => effect);
  }

  /** Removes the deduplicator's keys of these messages, as their retention would. */
  async expireKeys(messages: readonly { readonly partition: number; readonly offset: number }[]): Promise<void> {
    const positions = messages.map(({ partition, offset }) => `${partition}:${offset}`).join(',');
    await this.#db.exec(
      this.#forEachRelation(`IF original LIKE '%dedup_keys_%' THEN
        EXECUTE format('DELETE FROM %s WHERE partition || '':'' || "offset" = ANY (%L)', original, '{${positions}}');
      END IF;`),
    );
  }

  /** The standby catches up. */
  async replicate(): Promise<void> {
    await this.#db.exec(
      this.#forEachRelation(
        `EXECUTE format('DROP TABLE IF EXISTS %2$s; CREATE TABLE %2$s AS TABLE %1$s', original, copy);`,
      ),
    );
  }

  /** Returns every table and sequence to the standby's state. Resolves to the number of effects that this loses. */
  async failOver(): Promise<number> {
    const { schema } = this;
    const restore = this.#forEachRelation(`IF kind = 'S' THEN
        EXECUTE format('SELECT setval(%L, last_value, is_called) FROM %s', original, copy);
      ELSE
        EXECUTE format('TRUNCATE %1$s; INSERT INTO %1$s TABLE %2$s', original, copy);
      END IF;`);
    const [lost] = await this.#db.exec(
      `TABLE ${schema}.effects EXCEPT ALL TABLE ${schema}_standby.effects; ${restore}`,
    );
    this.lostEffects.push(...lost!.rows.map(({ effect }) => effect as string));
    return lost!.rows.length;
  }

  /** One statement, so that no transaction sees a part of it. */
  #forEachRelation(statements: string): string {
    return `DO $$ DECLARE original text; copy text; kind "char"; BEGIN
      FOR original, copy, kind IN
        SELECT oid::regclass, format('${this.schema}_standby.%I', relname), relkind FROM pg_class
        WHERE relnamespace = '${this.schema}'::regnamespace AND relkind IN ('r', 'S')
      LOOP ${statements} END LOOP;
    END $$`;
  }

  readonly #mayBreak = <T>(result: T): T => {
    if (!this.#rng.chance(this.breakChance)) return result;
    this.brokenAtMs = Date.now();
    throw new ConnectionLost();
  };
}

class ConnectionLost extends Error {
  readonly code = 'ECONNRESET';
}

export function isConnectionLost(error: unknown): boolean {
  return error instanceof ConnectionLost || (error instanceof Error && isConnectionLost(error.cause));
}

/** PGlite reads `Date.now`, and a relay's lease expires by the database's clock. So that clock must follow virtual time. */
export function useVirtualClock(runtime: SimulatedRuntime): Disposable {
  const { now } = Date;
  // From the real time on, since Postgres has timers that it set at start-up.
  const startMs = now();
  Date.now = () => startMs + Math.floor(runtime.monotonicMs());
  return {
    [Symbol.dispose](): void {
      Date.now = now;
    },
  };
}
