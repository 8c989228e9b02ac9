/**
 * Keeps the settings of a handler's connections apart.
 *
 * A value from SET LOCAL outlives a released savepoint, so the next inner transaction would write under the previous one's tenant or role. Before
 * an inner transaction first sets a name, we therefore read the value that it replaces. Whenever another transaction's statement is next, one
 * statement exchanges the values in Postgres with the ones that we hold, and the same statement brings them back.
 */
import type { Row, Statement } from '../model/statement.ts';
import type { Setting } from './footprint.ts';
import type { Sender } from './sender.ts';

/** A statement that the session sends on the application's behalf. */
export interface Step extends Statement {
  /** Called once the statement has succeeded. */
  done?(rows: readonly Row[]): void;
}

/** The local settings of one inner transaction. */
export class LocalSettings {
  /** Whether it has changed a setting whose name we could not read, which therefore stays. */
  hasUnknown = false;
  /** For each name, the value that is not in Postgres now: the outer one while the transaction runs, and otherwise its own. */
  readonly #held = new Map<string, string | null>();

  /** The step that must precede a statement with these settings, if any. */
  beforeSetting(settings: readonly Setting[]): Step | null {
    this.hasUnknown ||= settings.some(({ name }) => name === null);
    const names = settings.flatMap(({ name }) => (name === null || this.#held.has(name) ? [] : name));
    if (names.length === 0) return null;
    const done = this.#holdFirstColumns(names);
    // SHOW takes no snapshot, which would defeat a later LOCK TABLE. It fails for a custom name that was never set.
    if (names.length === 1 && /^[a-z_]+$/.test(names[0]!)) return { sql: `SHOW "${names[0]}"`, done };
    return { sql: `SELECT ${names.map(selectCurrent).join(', ')}`, values: names, done };
  }

  /** `null` if there is nothing to exchange. */
  exchange(): Step | null {
    const names = [...this.#held.keys()];
    if (names.length === 0) return null;
    const setters = names.map((_, at) => `pg_catalog.set_config($${at + 1}, $${names.length + at + 1}, true)`);
    return {
      sql: `SELECT ${[...names.map(selectCurrent), ...setters].join(', ')}`,
      values: [...names, ...this.#held.values()],
      done: this.#holdFirstColumns(names),
    };
  }

  #holdFirstColumns(names: readonly string[]): (rows: readonly Row[]) => void {
    return ([row]) => {
      const values = Object.values(row!) as (string | null)[];
      for (const [at, name] of names.entries()) this.#held.set(name, values[at]!);
    };
  }
}

function selectCurrent(_: string, at: number): string {
  return `pg_catalog.current_setting($${at + 1}, true) AS value${at}`;
}

/** Settings without LOCAL are shared by all of a handler's connections. This finds a connection whose value another one has replaced. */
export class SessionSettings {
  readonly #setters = new Map<string, Sender>();
  readonly #replaced = new Map<Sender, Set<string>>();

  /** Records a statement. Returns the name of a setting for which the statement would get another connection's value, or `null`. */
  record(sender: Sender, settings: readonly Setting[]): string | null {
    for (const { name, isLocal } of settings) {
      if (name === null || isLocal) continue;
      const previous = this.#setters.get(name);
      if (previous !== undefined) this.#replaced.set(previous, new Set(this.#replaced.get(previous)).add(name));
      this.#setters.set(name, sender);
      this.#replaced.get(sender)?.delete(name);
    }
    return settings.length > 0 ? null : (this.#replaced.get(sender)?.values().next().value ?? null);
  }
}
