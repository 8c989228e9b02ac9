/**
 * Prepares the application's named statements again after a migration has outdated one.
 *
 * A prepared statement keeps the types of its parameters and results. If a migration changes them, Postgres refuses the statement on every
 * connection that has it, for as long as it stays prepared. `pool.query` recovers by closing its connection after any error. For a handler,
 * that would cost an attempt for each connection of the pool, and lose the sessions' state.
 *
 * So after a refusal, each connection of the pool closes each named statement once, just before its next use, and `pg` prepares it again.
 * The refusal itself still reaches the application, which may catch it.
 *
 * Behind a pooler, closing a statement does not help. PgBouncer keeps a copy for each text on its server connections, by default since
 * 1.24, and answers a new Parse with that outdated copy. So there, after a refusal, named statements are sent without their names until the
 * process ends. That costs Postgres only the time to plan them.
 *
 * Behind a pooler, once Postgres has refused an outdated named statement, `pool.query({ name })` fails if only a handler has given that
 * name's text. Always pass the text with the name.
 *
 * @limit Postgres: After a migration, sendonce cannot prepare a named statement again if you use `pg-native`, SQL's `PREPARE`, a named
 * `Query` object, or a query with a `name` but no `text`. Nor can it if the statement is always sent while a cursor or `COPY` is still
 * running. Restart the service after the migration.
 *
 * @limit Postgres: Behind a pooler that keeps prepared statements, as PgBouncer does by default from 1.24, an outdated named statement can
 * outlast a restart of your service. sendonce avoids that by dropping the statements' names, but only in a handler or
 * `sendonce.transaction`, and not with `pg-native` or a `Query` object. Make the pooler reconnect after a migration, as with PgBouncer's
 * `RECONNECT`.
 *
 * @limit Postgres: If a column's new type allows more values, as `bigint` does after `integer`, a named statement still refuses those
 * values. Restart the service after the migration.
 */
import { mayBeOutdatedStatement } from '../model/sql-state.ts';
import { copyOf } from './query-config.ts';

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
  /** The text of each name that was removed on a connection, since a later query may give only the name. */
  readonly #unnamedTexts = new WeakMap<NamingWire, Map<string, unknown>>();

  noteFailure(query: unknown, error: unknown): void {
    if (Object(query).name && mayBeOutdatedStatement(error)) this.#usedSinceRefusal = new WeakMap();
  }

  /** Returns what to send to a pooler for `query`: a copy without its name if it may be outdated, and otherwise `query` itself. */
  forPooler(wire: NamingWire, query: unknown): unknown {
    if (this.#usedSinceRefusal === null) return query;
    const { name, text: given, submit } = Object(query);
    if (!name || submit) return query;
    const texts = this.#unnamedTexts.get(wire) ?? new Map<string, unknown>();
    const text = given || texts.get(name) || wire.parsedStatements?.[name];
    if (!text) return query;
    this.#unnamedTexts.set(wire, texts.set(name, text));
    // Without `queryMode`, `pg` would send a statement that has no parameters through the simple protocol, which allows several in one text.
    return { ...copyOf(query as object), name: undefined, text, queryMode: 'extended' };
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
