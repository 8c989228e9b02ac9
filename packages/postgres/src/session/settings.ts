/**
 * Keeps the settings of a handler's inner transactions apart.
 *
 * Inner transactions are savepoints, and a value from SET LOCAL outlives a released savepoint. So the next inner transaction would write
 * under the previous one's tenant or role. Before an inner transaction first changes a setting, we therefore read and keep the old value.
 * When another transaction's statement is next, one query exchanges the values in Postgres with the ones that we keep. The same query
 * exchanges them back before the first transaction continues.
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
  /** Whether the transaction has changed a setting whose name its SQL text does not show. We cannot restore such a setting. */
  hasUnknown = false;
  /**
   * For each changed setting, the value that is not in effect in Postgres: the outer value while this transaction's statements run, and
   * this transaction's value while another's run.
   */
  readonly #held = new Map<string, string | null>();

  /** Returns the step that saves the current values of these settings before a statement changes them, or `null` if none needs saving. */
  beforeSetting(settings: readonly Setting[]): Step | null {
    this.hasUnknown ||= settings.some(({ name }) => name === null);
    const names = settings.flatMap(({ name }) => (name === null || this.#held.has(name) ? [] : name));
    if (names.length === 0) return null;
    const done = this.#holdFirstColumns(names);
    // We prefer SHOW, because a SELECT takes the transaction's snapshot. Above READ COMMITTED, reads after a later LOCK TABLE would then miss
    // what was committed in between. But SHOW fails for a custom setting that was never set, so we use it only for built-in names (no dot).
    if (names.length === 1 && /^[a-z_]+$/.test(names[0]!)) return { sql: `SHOW "${names[0]}"`, done };
    return { sql: `SELECT ${names.map(selectCurrent).join(', ')}`, values: names, done };
  }

  /** Returns the statement that swaps the settings' current values in Postgres with the saved ones, or `null` if none are saved. */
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

/**
 * Detects when one of a handler's logical connections overwrites a setting that another has made without LOCAL. They share one real
 * connection, so the connection that made the setting would then run with the wrong value.
 */
export class SessionSettings {
  readonly #setters = new Map<string, Sender>();
  readonly #replaced = new Map<Sender, Set<string>>();

  /**
   * Records the settings that a statement on the logical connection `sender` changes. For a statement that changes none, returns the name of
   * a setting that `sender` made earlier and that another connection has overwritten since. In all other cases, returns `null`.
   */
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
