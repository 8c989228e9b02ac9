/**
 * Ends the settings that a library with a pool of its own makes on the handler's connection.
 *
 * Such a library believes that the connection is its own, and sends a plain SET, as Sequelize does for a tenant's `searchPath`. That value
 * would outlast the COMMIT, and apply to whoever takes the connection from the client's pool next. A RESET is no cure, since it would also
 * undo what the application has set up on each new connection of that pool. So:
 *
 * 1. Before the library first changes a setting, we read its value.
 * 2. The request that commits sets the old value again, as the session's. Until the COMMIT, the library's value stays as a local one. Since
 *    this happens inside the transaction, it also works behind a pooler. A rollback needs nothing, because it undoes a SET.
 *
 * If the old value cannot be read, because a local value hides it or the SQL text does not show the setting's name, the connection is closed
 * after the commit. So it is if our role may not set that value. The pool then sets up a new one.
 */
import { explain } from '../model/classification.ts';
import { readSettings, setForSession } from '../model/setting-statements.ts';
import type { Request } from '../session/logical-connection.ts';
import type { ExplainedStatement } from '../session/pending-writes.ts';
import type { SessionHost } from '../session/session-host.ts';
import { changesAfter } from './roles.ts';

/** Settings that roles.ts restores, that end with the transaction anyway, or whose old value Postgres would refuse. */
const exempt = /^(?:role|session_authorization|transaction(?:_isolation|_read_only|_deferrable)?|seed|temp_buffers)$/;
/** The words of RESET ALL and SET SESSION CHARACTERISTICS, which look like names, but stand for several settings. */
const several = /^(?:all|characteristics)$/;
/** Settings that every role may change. Another may need the privileges of a role that the application has switched to, which we lack. */
const unprivileged = /^(?:search_path|timezone|(?:statement|lock)_timeout)$|\./;

export class LentSettings {
  /** Whether the connection may keep one of the library's settings, or lose one of its pool's, and must be closed after the commit. */
  spoilsConnection = false;
  readonly #host: Pick<SessionHost, 'database' | 'exec'>;
  /** The value that each changed setting had before, or `null` for its default. */
  readonly #before = new Map<string, string | null>();
  /** The settings whose session value a local one may hide. Every transaction of ours sets the first. */
  readonly #hidden = new Set(['idle_in_transaction_session_timeout']);
  #hasOtherRole = false;

  constructor(host: Pick<SessionHost, 'database' | 'exec'>) {
    this.#host = host;
  }

  /** Reads the values that a request with a SET, RESET or `set_config` will replace. Call the result once that request has succeeded. */
  async read({ connection, footprint, statements }: Request): Promise<() => void> {
    const isLent = connection.hasOwnPool?.(this.#host.database) === true;
    const values = new Map<string, string | null>();
    let isUnknown = false;
    for (const { name, isLocal } of footprint.settings) {
      this.#hasOtherRole ||= name === 'role';
      if (name === null || several.test(name))
        isUnknown ||= isLent && !isLocal && !statements!.some(({ sql }) => changesAfter(null, sql).mayChangeUser);
      else if (isLocal) this.#hidden.add(name);
      else if (isLent && !exempt.test(name) && !this.#before.has(name) && !values.has(name)) {
        const isRestorable = !this.#hasOtherRole || unprivileged.test(name);
        isUnknown ||= !isRestorable || this.#hidden.has(name);
        if (isRestorable) values.set(name, this.#hidden.has(name) ? null : await this.#valueOf(name));
      }
    }
    // A request that has failed has changed nothing, and Postgres might refuse to set the old value for the same reason.
    return () => {
      this.spoilsConnection ||= isUnknown;
      for (const [name, value] of values) this.#before.set(name, value);
    };
  }

  /** The statements that restore the old values, for the request that commits. */
  get restoring(): ExplainedStatement[] {
    return Array.from(this.#before, ([name, value]) => ({ ...setForSession(name, value), explain }));
  }

  async #valueOf(name: string): Promise<string | null> {
    const { sql, values } = readSettings([name]);
    const [row] = await this.#host.exec(sql, values);
    return Object.values(row!)[0] as string | null;
  }
}
