import type { PGlite, Transaction } from '@electric-sql/pglite';
import type { Rng } from '../rng.ts';

/** One service's database with an asynchronous standby: two schemas, since a PGlite instance takes seconds to start. */
export class ServiceDatabase {
  readonly schema: string;
  /** The chance that a transaction's connection breaks before its COMMIT, and again before the response. */
  breakChance = 0;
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
      CREATE SCHEMA ${schema}; CREATE SCHEMA ${schema}_standby; CREATE TABLE ${schema}.effects (effect text NOT NULL)`);
  }

  /** As PGlite's, on a connection that sometimes breaks. */
  async transaction(work: (transaction: Transaction) => Promise<unknown>): Promise<void> {
    const mayBreak = (): void => {
      if (this.#rng.chance(this.breakChance)) throw new ConnectionLost();
    };
    await this.#db.transaction((transaction) => work(transaction).then(mayBreak));
    mayBreak();
  }

  async effects(): Promise<string[]> {
    const { rows } = await this.#db.query<{ effect: string }>(`TABLE ${this.schema}.effects`);
    return rows.map(({ effect }) => effect);
  }

  /** The standby catches up. */
  replicate(): Promise<void> {
    return this.#forEachRelation(
      `EXECUTE format('DROP TABLE IF EXISTS %2$s; CREATE TABLE %2$s AS TABLE %1$s', original, copy);`,
    );
  }

  /** Returns every table and sequence to the standby's state. Resolves to the number of effects that this loses. */
  async failOver(): Promise<number> {
    const { schema } = this;
    const { rows } = await this.#db.query<{ lost: number }>(
      `SELECT (SELECT count(*) FROM ${schema}.effects) - (SELECT count(*) FROM ${schema}_standby.effects) AS lost`,
    );
    await this.#forEachRelation(`IF kind = 'S' THEN
        EXECUTE format('SELECT setval(%L, last_value, is_called) FROM %s', original, copy);
      ELSE
        EXECUTE format('TRUNCATE %1$s; INSERT INTO %1$s TABLE %2$s', original, copy);
      END IF;`);
    return rows[0]!.lost;
  }

  /** In one transaction, so that no other sees a part of it. */
  async #forEachRelation(statements: string): Promise<void> {
    await this.#db.exec(`DO $$ DECLARE original text; copy text; kind "char"; BEGIN
      FOR original, copy, kind IN
        SELECT oid::regclass, format('${this.schema}_standby.%I', relname), relkind FROM pg_class
        WHERE relnamespace = '${this.schema}'::regnamespace AND relkind IN ('r', 'S')
      LOOP ${statements} END LOOP;
    END $$`);
  }
}

export class ConnectionLost extends Error {
  readonly code = 'ECONNRESET';
}
