/**
 * Tells a dead connection from a slow statement. Both are silent, and the application's statements have no timeout. If the primary's
 * machine vanishes, or a firewall forgets the connection, nothing closes the socket, and the statement would wait for ever.
 *
 * So silence only starts a check, on the keep-alive's timer, and the server decides:
 *
 * 1. A connection that has awaited a response for a whole interval, and has received nothing, asks for the server's sessions.
 * 2. It is alive if its backend is in a transaction that is not new. A new one belongs to another client, which has got the same process ID.
 *    Behind a pooler the ID may be unknown, and then any such transaction of our role counts.
 * 3. If the backend is missing, several more connections look for it, since the address may lead to several servers.
 * 4. The connection is dead once a primary has missed it in two consecutive checks. A standby's answer proves nothing, nor does a failed check.
 *
 * While no server can be reached, only TCP can tell, so its keep-alive is turned on as well.
 *
 * @limit Postgres: sendonce notices a dead connection only in a handler's transaction and in `sendonce.transaction`. Your other queries on
 * the pool, including those in `outside`, can wait for ever after a failover. Those do not pass through sendonce. Give the pool
 * `keepAlive: true` or a `query_timeout`.
 */
import type { Row, ServerAnswer } from '../model/statement.ts';

/** Any role sees that a session exists, and whose it is. Its state is hidden from other roles, and if `track_activities` is off. */
const selectSessions = `SELECT pid::pg_catalog.text, (state IS NULL OR state = 'disabled')::pg_catalog.text AS is_hidden,
pg_catalog.pg_get_userbyid(usesysid)::pg_catalog.text AS login, session_user::pg_catalog.text AS own_login,
(1000 * pg_catalog.date_part('epoch', pg_catalog.clock_timestamp() - xact_start))::pg_catalog.text AS transaction_ms
FROM pg_catalog.pg_stat_get_activity(NULL) WHERE pid <> pg_catalog.pg_backend_pid()
AND datid = (SELECT oid FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database())`;

const searchConnections = 6;
const missesOfDead = 2;

/** What a connection knows of its backend. */
export interface BackendIds {
  /** What `pg_backend_pid()` has returned in this transaction, or `null` if that response has not arrived. */
  readonly reported: number | null;
  /** The process ID that the connection got when it opened. A pooler makes one up. */
  readonly given: number | null;
  /** The role with which it has logged in. A pooler may use another, and the pool may have got a new one since. */
  readonly login: string | null;
}

/** Whether the answers show the backend in a transaction that is at least `minMs` old. Returns `null` if they cannot tell. */
function hasBackend(answers: readonly ServerAnswer[], ids: BackendIds, minMs: number): boolean | null {
  const mayBeOurs = (row: Row, id: number | null): boolean =>
    (id === null || Number(row.pid) === id) &&
    (row.login === row.own_login || row.login === ids.login) &&
    (row.is_hidden === 'true' || Number(row.transaction_ms ?? -1) >= minMs);
  const shows = ({ rows, isDirect }: ServerAnswer): boolean =>
    rows.some((row) => mayBeOurs(row, ids.reported ?? (isDirect ? ids.given : null)));
  if (answers.some(shows)) return true;
  return answers.every(({ isStandby }) => isStandby) ? null : false;
}

type Inspect = (select: string, connections: number) => Promise<readonly ServerAnswer[]>;

/** Looks for the backends of one pool. Its connections share recent answers, so that many slow statements cost no more than one. */
export class BackendSearch {
  readonly #inspect: Inspect;
  /** The latest question for each number of connections. */
  readonly #latest = new Map<number, { readonly atMs: number; readonly answers: ReturnType<Inspect> }>();

  constructor(inspect: Inspect) {
    this.#inspect = inspect;
  }

  /** Resolves to whether the backend of a connection that has been silent for `silentMs` exists, or to `null` if that is unknown. */
  async finds(ids: BackendIds, silentMs: number): Promise<boolean | null> {
    const look = async (connections: number): Promise<boolean | null> =>
      hasBackend(await this.#answers(connections, silentMs / 2), ids, silentMs / 4);
    try {
      return (await look(1)) || (await look(searchConnections));
    } catch {
      return null;
    }
  }

  #answers(connections: number, maxAgeMs: number): ReturnType<Inspect> {
    const atMs = performance.now();
    const latest = this.#latest.get(connections);
    if (latest !== undefined && atMs - latest.atMs < maxAgeMs) return latest.answers;
    const answers = this.#inspect(selectSessions, connections);
    this.#latest.set(connections, { atMs, answers });
    return answers;
  }
}

interface Watched {
  /** Returns a number that grows whenever the connection starts a request or receives something, or `null` if it awaits no response. */
  progress(): number | null;
  findsBackend(): Promise<boolean | null>;
  onDead(): void;
}

/** Counts one connection's failed checks. */
export class SilenceWatch {
  readonly #watched: Watched;
  #progress: number | null = null;
  #misses = 0;
  #isChecking = false;

  constructor(watched: Watched) {
    this.#watched = watched;
  }

  /** Call this once in each interval in which the connection awaits a response. Never rejects. */
  async check(): Promise<void> {
    if (this.#isChecking) return;
    const progress = this.#watched.progress();
    if (progress !== this.#progress) {
      this.#progress = progress;
      this.#misses = 0;
      return;
    }
    this.#isChecking = true;
    const isFound = await this.#watched.findsBackend();
    this.#isChecking = false;
    if (isFound === null || this.#watched.progress() !== progress) return;
    this.#misses = isFound ? 0 : this.#misses + 1;
    if (this.#misses === missesOfDead) this.#watched.onDead();
  }
}
