import { homeIdSql, isCopySql, placeColumns, placeSql, type Row, textLiteral } from '@sendonce/postgres';
import { StoreSetupError } from '../model/errors.ts';
import type { StoreHome } from '../model/owners.ts';
import type { TableNames } from './names.ts';

/** Runs a script in a transaction of its own, under the safe search_path. */
type RunScript = (sql: string) => Promise<readonly Row[]>;

/** Reads and changes the row that identifies the store's tables. Every change is a compare-and-set. */
export class HomeTable {
  readonly #table: string;
  readonly #script: RunScript;
  /** The ID that this process has last seen in tables that were no copy. */
  #ownId: string | null = null;

  constructor({ home }: TableNames, script: RunScript) {
    this.#table = home;
    this.#script = script;
  }

  /** If the tables have moved while this process was using them, it vouches for the move, and records their new place. */
  async read(): Promise<StoreHome> {
    const [row] = await this.#script(`SELECT id, ${isCopySql} AS is_copy FROM ${this.#table}`);
    if (row === undefined)
      throw new StoreSetupError(`${this.#table} has been emptied; restart the client, or run ensureSchema()`);
    const id = row.id as string;
    if (row.is_copy && id !== this.#ownId) return { id, isCopy: true };
    if (row.is_copy) await this.#settle(id, 'id');
    this.#ownId = id;
    return { id, isCopy: false };
  }

  renew(id: string): Promise<void> {
    return this.#settle(id, homeIdSql());
  }

  /** Records the present place for an operator, who also decides whether the tables get a new ID. */
  adopt(id: string, isAnew: boolean): Promise<void> {
    return this.#settle(id, isAnew ? homeIdSql() : 'id', 'true');
  }

  async #settle(id: string, nextIdSql: string, condition = isCopySql): Promise<void> {
    const table = this.#table;
    await this.#script(
      `UPDATE ${table} SET (id, ${placeColumns}) = (${nextIdSql}, ${placeSql(table)}) WHERE id = ${textLiteral(id)} AND ${condition}`,
    );
  }
}
