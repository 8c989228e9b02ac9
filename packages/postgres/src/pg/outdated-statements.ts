/**
 * Prepares the application's named statements again after a migration has outdated one.
 *
 * A prepared statement keeps the types of its parameters and results. If a migration changes them, Postgres refuses the statement on every
 * connection that has it, for as long as it stays prepared. `pool.query` recovers by closing its connection after any error. For a handler,
 * that would cost an attempt for each connection of the pool, and lose the sessions' state.
 *
 * So after a refusal, each connection of the pool closes each named statement once, just before its next use, and `pg` prepares it again.
 * The refusal itself still reaches the application, which may catch it.
 */
import { mayBeOutdatedStatement } from '../model/sql-state.ts';

/** The part of `pg`'s `Connection` that concerns named statements. */
export interface NamingWire {
  /** The text of each statement that `pg` has prepared, by name. */
  readonly parsedStatements?: Record<string, unknown>;
  close(target: { type: 'S'; name: string }): void;
}

/** Tracks which named statements of one pool may be outdated. */
export class OutdatedStatements {
  /** The names that each connection has used since the latest refusal, or `null` if there has been none. */
  #usedSinceRefusal: WeakMap<NamingWire, Set<string>> | null = null;

  noteFailure(query: unknown, error: unknown): void {
    if (Object(query).name && mayBeOutdatedStatement(error)) this.#usedSinceRefusal = new WeakMap();
  }

  /**
   * Makes `pg` prepare `query` again if it may be outdated. The connection must be idle, because the Close message bypasses `pg`'s queue:
   * Postgres would ignore it after a running query's error, and would end the session during a COPY.
   */
  closeIfOutdated(wire: NamingWire, query: unknown): void {
    if (this.#usedSinceRefusal === null) return;
    const { name, text } = Object(query);
    const used = this.#usedSinceRefusal.get(wire) ?? new Set<string>();
    // Without the text, `pg` could not prepare the statement again.
    if (!name || !text || used.has(name)) return;
    this.#usedSinceRefusal.set(wire, used.add(name));
    const { parsedStatements = {} } = wire;
    if (parsedStatements[name] !== text) return;
    wire.close({ type: 'S', name });
    delete parsedStatements[name];
  }
}
