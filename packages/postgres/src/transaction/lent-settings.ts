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
 * If a local value hides the old one, the setting gets its default, which is right unless the application sets up its connections. In that
 * case, or if we do not know the setting's name or may not set it, the connection is closed after the commit, and the pool opens a new one.
 */
import { explain } from '../model/classification.ts';
import { readSettings, selectIsPrivileged, setForSession } from '../model/setting-statements.ts';
import type { SqlDatabase } from '../session/connection.ts';
import type { Request } from '../session/logical-connection.ts';
import type { ExplainedStatement } from '../session/pending-writes.ts';
import type { SessionHost } from '../session/session-host.ts';
import { changesAfter } from './roles.ts';

type Host = Pick<SessionHost, 'exec'> & { readonly database: SqlDatabase<unknown> };

/** Settings that roles.ts restores, that end with the transaction anyway, or whose old value Postgres would refuse. */
const exempt = /^(?:role|session_authorization|transaction(?:_isolation|_read_only|_deferrable)?|seed|temp_buffers)$/;
/** Whether changing a setting needs a privilege, for the settings about which we have asked. */
const privileged = new Map<string, boolean>();

export class LentSettings {
  /** Whether the connection may keep one of the library's settings, or lose one of its pool's, and must be closed after the commit. */
  spoilsConnection = false;
  readonly #host: Host;
  readonly #reportClosing: (setting: string) => void;
  /** The value that each changed setting had before, or `null` for its default. */
  readonly #before = new Map<string, string | null>();
  /** The settings whose session value a local one may hide. Every transaction of ours sets the first. */
  readonly #hidden = new Set(['idle_in_transaction_session_timeout']);
  #hasOtherRole = false;

  constructor(host: Host, reportClosing: (setting: string) => void) {
    this.#host = host;
    this.#reportClosing = reportClosing;
  }

  /** Reads the values that a request with a SET, RESET or `set_config` will replace. Call the result once that request has succeeded. */
  async read(request: Request): Promise<() => void> {
    const { database } = this.#host;
    const isLent = request.connection.hasOwnPool?.(database) === true;
    const values = new Map<string, string | null>();
    let lost: string | null = null;
    for (const { name, isLocal } of request.footprint.settings) {
      this.#hasOtherRole ||= name === 'role';
      if (isLocal && name !== null) this.#hidden.add(name);
      if (isLent && !isLocal) lost = (await this.#save(name, request, values)) ?? lost;
    }
    // A request that has failed has changed nothing, and Postgres might refuse to set the old value for the same reason.
    return () => {
      for (const [name, value] of values) this.#before.set(name, value);
      if (lost === null || !database.isRemote) return;
      this.spoilsConnection = true;
      this.#reportClosing(lost);
    };
  }

  /** The statements that restore the old values, for the request that commits. */
  get restoring(): ExplainedStatement[] {
    return Array.from(this.#before, ([name, value]) => ({ ...setForSession(name, value), explain }));
  }

  /** Adds the value to restore to `values`, if there is one. Returns a description of the setting if that does not fully undo the change. */
  async #save(
    name: string | null,
    { statements }: Request,
    values: Map<string, string | null>,
  ): Promise<string | null> {
    const { maySetUpConnections } = this.#host.database;
    // RESET ALL and SET SESSION CHARACTERISTICS look like names, and SET SESSION AUTHORIZATION, which roles.ts undoes, has none.
    if (name === 'all') return maySetUpConnections ? 'RESET ALL' : null;
    if (name === null || name === 'characteristics')
      return statements!.some(({ sql }) => changesAfter(null, sql).mayChangeUser) ? null : 'its name is unknown';
    if (exempt.test(name) || this.#before.has(name) || values.has(name)) return null;
    if (this.#hasOtherRole && (await this.#isPrivileged(name))) return name;
    const isHidden = this.#hidden.has(name);
    values.set(name, isHidden ? null : await this.#valueOf(name));
    return isHidden && maySetUpConnections ? name : null;
  }

  async #valueOf(name: string): Promise<string | null> {
    const { sql, values } = readSettings([name]);
    const [row] = await this.#host.exec(sql, values);
    return Object.values(row!)[0] as string | null;
  }

  /** The old values are restored under the role that began the transaction, which may lack the privileges of the application's other role. */
  async #isPrivileged(name: string): Promise<boolean> {
    if (!privileged.has(name)) privileged.set(name, (await this.#host.exec(selectIsPrivileged, [name])).length > 0);
    return privileged.get(name)!;
  }
}
