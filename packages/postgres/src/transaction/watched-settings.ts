import { joinedLibraries } from '../model/joined-libraries.ts';
import { settingsAsJson } from '../model/setting-statements.ts';
import { isPrivilegeRefused } from '../model/sql-state.ts';
import type { SqlDatabase } from '../session/connection.ts';

/** Libraries set these most often, orm/destination.ts needs their values, and every role may read and set them. */
export const usualNames: readonly string[] = ['search_path', 'timezone', 'statement_timeout', 'lock_timeout'];
/** An application may generate any number of names, and every BEGIN pays for each. */
const maxNames = 32;
const plainName = /^[\w.$]+$/;

const ofDatabase = new WeakMap<object, WatchedSettings>();

/** The settings that each transaction on one pool reads with its BEGIN, because its handlers change them (see handler-settings.ts). */
export class WatchedSettings {
  /** The SQL expression for their values, or `null` while none is watched. */
  expression: string | null = null;
  /** The settings whose default has turned out not to be empty. */
  readonly withDefault: Set<string> = new Set();
  readonly #names = new Set<string>();
  /** The settings that the pool's role may not read or set. */
  readonly #refused = new Set<string>();

  static of(database: Pick<SqlDatabase<unknown>, 'isRemote' | 'hasOtherJoinedPool'>): WatchedSettings {
    if (!ofDatabase.has(database)) ofDatabase.set(database, new WatchedSettings());
    const watched = ofDatabase.get(database)!;
    if (watched.expression === null && (joinedLibraries.exist || database.hasOtherJoinedPool))
      for (const name of usualNames) watched.add(name);
    return watched;
  }

  has(name: string): boolean {
    return this.#names.has(name);
  }

  /** Watches a setting that the pool's role has read and set. Returns `false` if that is not possible. */
  add(name: string): boolean {
    if (this.#names.has(name)) return true;
    if (this.#names.size === maxNames || !plainName.test(name) || this.isRefused(name)) return false;
    this.expression = settingsAsJson(this.#names.add(name));
    return true;
  }

  isRefused(name: string): boolean {
    return this.#refused.has(name);
  }

  /** Gives up on each of `names` for which `error` shows a missing privilege, since it would fail every later transaction too. */
  noteFailure(error: unknown, names: Iterable<string> = this.#names): void {
    for (const name of names) {
      if (usualNames.includes(name) || !isPrivilegeRefused(error, name)) continue;
      this.#refused.add(name);
      if (this.#names.delete(name)) this.expression = settingsAsJson(this.#names);
    }
  }
}
