import { homeIdSql, isCopySql, placeColumns, placeSql, type Row, relation, textLiteral } from '@sendonce/postgres';
import { StoreSetupError } from '../model/errors.ts';
import type { StoreHome } from '../model/owners.ts';
import { selectFirstId } from './migration-9.ts';
import type { TableNames } from './names.ts';

interface Dependencies {
  readonly names: TableNames;
  /** Runs a script in a transaction of its own, under the safe search_path. */
  script(sql: string): Promise<readonly Row[]>;
  /** Whether the home table exists, has a trusted owner and may be read. Without `isFresh`, the last inspection may answer. */
  mayUse(isFresh: boolean): Promise<boolean>;
}

/** Reads and changes the row that identifies the store's tables. Every change is a compare-and-set. */
export class HomeTable {
  readonly #deps: Dependencies;
  /** The ID that this process has last seen in tables that were no copy. */
  #ownId: string | null = null;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /** If the tables have moved while this process was using them, it vouches for the move, and records their new place. */
  async read(): Promise<StoreHome | null> {
    const found = await this.#select(false).catch((error: unknown) => {
      // A backup from before the migration may have been restored since the last inspection.
      if (error instanceof StoreSetupError) return this.#select(true);
      throw error;
    });
    if (found === null || (found.isCopy && found.id !== this.#ownId)) return found;
    if (found.isCopy) await this.#settle(found.id, 'id');
    this.#ownId = found.id;
    return { ...found, isCopy: false };
  }

  renew(id: string): Promise<void> {
    return this.#settle(id, homeIdSql());
  }

  /** Records the present place for an operator, who also decides whether the tables get a new ID. */
  adopt(id: string, isAnew: boolean): Promise<void> {
    return this.#settle(id, isAnew ? homeIdSql() : 'id', 'true');
  }

  async #select(isFresh: boolean): Promise<StoreHome | null> {
    const { names, script, mayUse } = this.#deps;
    const { home, versions } = names;
    const isUsable = await mayUse(isFresh);
    const [row] = isUsable ? await script(`SELECT id, ${isCopySql} AS is_copy FROM ${home}`) : [];
    if (row !== undefined) return { id: row.id as string, isCopy: row.is_copy === true, isRecorded: true };
    const [first] = await script(
      `SELECT id, ${relation(home)} IS NOT NULL AS has_table FROM (${selectFirstId(names)}) AS first`,
    );
    if (first === undefined)
      throw new StoreSetupError(`${versions} has been emptied; restart the client, or run ensureSchema()`);
    if (isUsable || !first.has_table) return { id: first.id as string, isCopy: false, isRecorded: false };
    return isFresh ? null : this.#select(true);
  }

  async #settle(id: string, nextIdSql: string, condition = isCopySql): Promise<void> {
    const { home } = this.#deps.names;
    await this.#deps.script(
      `UPDATE ${home} SET (id, ${placeColumns}) = (${nextIdSql}, ${placeSql(home)}) WHERE id = ${textLiteral(id)} AND ${condition}`,
    );
  }
}
