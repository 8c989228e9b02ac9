/**
 * Ends the settings that a handler makes on the pooled connection that it uses.
 *
 * A plain SET, such as a tenant on the handler's `client` or Sequelize's `searchPath`, would outlast the COMMIT, and apply to whoever takes
 * the connection from the pool next. A RESET is no cure, since it would also undo what a listener or a pooler has set up on the connection.
 * Nor may we restore a value that we have read in the middle of a handler: any function can have set it, and Postgres does not show the
 * session's value behind a local one. So:
 *
 * 1. BEGIN reads the settings that handlers are known to change on this pool (see watched-settings.ts). A new setting that any role may
 *    make is read before the handler's request. That counts only in the transaction's first request, or if the session has never had it.
 * 2. The request that commits sets those values again, as the session's. Until the COMMIT, the handler's value stays as a local one. Since
 *    this happens inside the transaction, it also works behind a pooler. A rollback needs nothing, because it undoes a SET.
 * 3. Any other setting is reset after the COMMIT, where a missing privilege cannot fail the event. If that succeeds, later
 *    transactions watch the setting. The connection is closed, because we do not know whether the default is its right value.
 * 4. If SQL computes a setting's name, RESET ALL follows the COMMIT. After any RESET ALL, the connection is closed if the pool or a pooler
 *    may have set it up. PGlite has no connection to close, so it refuses a computed name.
 * 5. The connection is also closed if other code, such as a listener of the pool, may have changed the setting since BEGIN. Tracing
 *    libraries send statements too, so where we can, we first compare the value with that of BEGIN.
 *
 * We close a connection inside a new, empty transaction. PgBouncer then closes its own connection to Postgres, instead of reusing it.
 *
 * So a plain `SET` can cost a connection at the first use of a setting. It can do so every time, with a log line at the level `info`, if the
 * setting's name is computed in SQL or is not ASCII, if handlers have already changed 32 other settings on the pool, or if the pool's role
 * lacks the privilege. The same holds after `RESET ALL`, and if a listener or a wrapper may have changed the same setting.
 *
 * If you revoke the privilege for a setting that a handler has made, the next transactions can fail once, because sendonce still reads and
 * restores that setting. Deploy code that does not make the setting before you revoke it.
 *
 * @limit Postgres: Behind a pooler other than PgBouncer, and through some wrappers of pg's client, sendonce cannot close the server's
 * connection. A handler's plain `SET` still ends, but a setting that is new to sendonce then gets its default instead of a value that the
 * pooler or wrapper has set. So do all settings after `RESET ALL` or a name that is computed in SQL. Use `SET LOCAL`.
 */
import { explain } from '../model/classification.ts';
import { misuse } from '../model/errors.ts';
import { readSettings, setForSession } from '../model/setting-statements.ts';
import { commit, type Response, type Results, type Statement } from '../model/statement.ts';
import type { Connection, SqlDatabase } from '../session/connection.ts';
import type { Request } from '../session/logical-connection.ts';
import type { ExplainedStatement } from '../session/pending-writes.ts';
import type { SessionHost } from '../session/session-host.ts';
import type { Beginning } from './beginning.ts';
import { changesAfter } from './roles.ts';
import { usualNames, WatchedSettings } from './watched-settings.ts';

type Host = Pick<SessionHost, 'exec'> & { readonly database: SqlDatabase<unknown> };

/** What the request that commits must do about the handler's settings. */
export interface Restoration {
  readonly beforeCommit: readonly ExplainedStatement[];
  /** If there are any, they leave a transaction open, and the request must not begin the next handler's. */
  readonly afterCommit: readonly Statement[];
  /** Takes the responses to both lists once the COMMIT has succeeded, and returns whether the connection must be closed. */
  finish(before: Results, after: Response): boolean;
}

/** Settings that roles.ts restores, that end with the transaction anyway, or whose old value Postgres would refuse. */
const exempt = /^(?:role|session_authorization|transaction(?:_isolation|_read_only|_deferrable)?|seed|temp_buffers)$/;
/** The name that RESET ALL has in a footprint. */
const all = 'all';
const byListener = 'a listener of the pool may have set it too';
const resetAll: Statement = { sql: 'RESET ALL' };
const begin: Statement = { sql: 'BEGIN ISOLATION LEVEL READ COMMITTED' };

export class HandlerSettings {
  readonly #host: Host;
  readonly #reportClosing: (cause: string) => void;
  /** The settings that the handler may have changed for the session. */
  readonly #changed = new Set<string>();
  /** The settings that a request has named, also for a local value. Every transaction of ours sets the first. */
  readonly #named = new Set<string | null>(['idle_in_transaction_session_timeout']);
  /** Whether other code had used the connection before a setting, so that values were compared. */
  #hasCompared = false;
  /** Whether other code has changed a setting since BEGIN. */
  #isOutdated = false;
  #hasUnknownName = false;
  #hasResetAll = false;

  constructor(host: Host, reportClosing: (cause: string) => void) {
    this.#host = host;
    this.#reportClosing = reportClosing;
  }

  hasSet(name: string): boolean {
    return this.#named.has(name);
  }

  /** Records the settings of a request that has succeeded. */
  note(request: Request): void {
    for (const name of sessionSettingsOf(request)) {
      if (isName(name)) this.#changed.add(name);
      else if (name === all) this.#hasResetAll = true;
      else this.#hasUnknownName = true;
    }
  }

  /** Reads what steps 1 and 5 need, before a request with a SET, RESET or `set_config`. */
  async before(
    request: Request,
    isFirst: boolean,
    beginning: Beginning,
    connection: Connection<unknown>,
  ): Promise<void> {
    const { database } = this.#host;
    const watched = WatchedSettings.of(database);
    const names = sessionSettingsOf(request);
    if (!database.isRemote && names.some((name) => name !== all && !isName(name))) throw unknownName();
    const changed = names.filter(isName);
    const untouched = changed.filter((name) => !this.#named.has(name));
    for (const { name } of request.footprint.settings) this.#named.add(name);
    this.#hasCompared ||= changed.length > 0 && connection.mayBeUsedByOthers === true;
    // The pool's own role may lack the privilege to restore another built-in setting, or one that is made under another role.
    const mayRestore = (name: string): boolean =>
      usualNames.includes(name) || (isCustom(name) && !this.#named.has('role') && !watched.isRefused(name));
    // Reading a custom setting takes the snapshot, which must not precede the handler's LOCK TABLE.
    const mayRead = (name: string): boolean =>
      !database.isRemote || (mayRestore(name) && !(isCustom(name) && beginning.awaitsSnapshot));
    for (const name of untouched) {
      if (watched.has(name) ? !connection.mayBeUsedByOthers : !mayRead(name)) continue;
      const value = await this.#read(name);
      const first = beginning.firstValues;
      if (first.has(name) && first.get(name) !== value) this.#isOutdated = true;
      // An empty value is left to step 3, which finds out whether it is the default.
      else if (value === null || (isFirst && value !== '')) first.set(name, value);
    }
  }

  async #read(name: string): Promise<string | null> {
    const { sql, values } = readSettings([name]);
    const [row] = await this.#host.exec(sql, values);
    return Object.values(row!)[0] as string | null;
  }

  /** Returns `null` if no setting can outlast the transaction. After a call, the arguments are those of the new connection. */
  restoration(beginning: Beginning, connection: Connection<unknown>): Restoration | null {
    if (this.#changed.size === 0 && !this.#hasUnknownName && !this.#hasResetAll) return null;
    const watched = WatchedSettings.of(this.#host.database);
    const first = beginning.firstValues;
    const changed = [...this.#changed];
    // A custom setting without a value reads as '', which an extension that was loaded since would refuse. So it gets its default.
    const isEmpty = (name: string): boolean => first.get(name) === '' && isCustom(name);
    const restore = (name: string): ExplainedStatement => ({
      ...setForSession(name, isEmpty(name) ? null : (first.get(name) ?? null)),
      explain(error) {
        watched.noteFailure(error, [name]);
        return explain(error);
      },
    });
    const { isRemote } = this.#host.database;
    const known = changed.filter((name) => !isRemote || first.has(name));
    // The request that commits may begin the next transaction, which must read these settings already.
    for (const name of known) watched.add(name);
    if (!isRemote) return { beforeCommit: known.map(restore), afterCommit: [], finish: () => false };
    const unknown = changed.filter((name) => !first.has(name));
    // If an empty setting has another default, it is emptied after the COMMIT, where a refusal does no harm.
    const emptied = known.filter((name) => isEmpty(name) && watched.withDefault.has(name));
    const late = [...unknown.filter((name) => !watched.isRefused(name)), ...emptied];
    const setLate = late.map((name) => setForSession(name, first.get(name) ?? null));
    const resetting = this.#hasUnknownName ? [...setLate, resetAll] : setLate;
    const mayClose = unknown.length > 0 || this.#closingCause(connection) !== null;
    return {
      beforeCommit: known.map(restore),
      afterCommit: resetting.length > 0 ? [begin, ...resetting, commit, begin] : mayClose ? [begin] : [],
      finish: (before, { results: [, ...after], error }) => {
        watched.noteFailure(error, late);
        const now = new Map([...valuesIn(before, known), ...valuesIn(after, late)]);
        for (const [name, value] of now)
          if (watched.add(name) && value !== '' && !first.get(name)) watched.withDefault.add(name);
        // A setting that is watched from now on costs no further connection, so it is not reported.
        const cause =
          this.#closingCause(connection) ??
          unknown.find((name) => !watched.has(name)) ??
          known.find((name) => first.get(name) !== null && first.get(name) !== now.get(name));
        if (cause !== undefined) this.#reportClosing(cause);
        return cause !== undefined || unknown.length > 0 || (this.#hasUnknownName && error !== null);
      },
    };
  }

  /** Returns why steps 4 and 5 must close the connection, or `null`. */
  #closingCause(connection: Connection<unknown>): string | null {
    if (this.#isOutdated || (connection.mayBeUsedByOthers && !this.#hasCompared && this.#changed.size > 0))
      return byListener;
    const { maySetUpConnections, hasChangingSessions } = this.#host.database;
    if (!maySetUpConnections && !hasChangingSessions) return null;
    return this.#hasUnknownName ? 'its name is unknown' : this.#hasResetAll ? 'RESET ALL' : null;
  }
}

function unknownName(): Error {
  return misuse(
    'on PGlite, a setting whose name the SQL does not show would outlast its handler',
    'Use SET LOCAL, or set_config(name, value, true)',
  );
}

/** Pairs each name with the value that its `setForSession` has returned, as far as those have succeeded. */
function valuesIn(results: Results, names: readonly string[]): [string, unknown][] {
  return names.slice(0, results.length).map((name, at) => [name, results[at]![0]!.value]);
}

/** Returns the settings that a request may change for the session, with `null` for one whose name it does not show. */
function sessionSettingsOf({ footprint, statements }: Request): (string | null)[] {
  // SET SESSION AUTHORIZATION has no name, but roles.ts undoes it.
  const changesUser = statements!.some(({ sql }) => changesAfter(null, sql).mayChangeUser);
  return footprint.settings
    .filter(({ name, mayOutlast }) => mayOutlast && !(name === null ? changesUser : exempt.test(name)))
    .map(({ name }) => name);
}

/** RESET ALL and SET SESSION CHARACTERISTICS only look as if they named a setting. */
function isName(name: string | null): name is string {
  return name !== null && name !== all && name !== 'characteristics';
}

function isCustom(name: string): boolean {
  return /^[\w$]+\.[\w.$]+$/.test(name);
}
