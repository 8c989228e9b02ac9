/**
 * Runs a joined library's statements in its own time zone, and all others in that of the client's pool.
 *
 * Sequelize sets UTC on its connections by default, so on a database in another zone, `CURRENT_DATE` or a cast to `date` would mean something
 * else in a handler. A local setting switches the zone, at the cost of a round trip whenever the other side sends the next query. Once the
 * handler has set the time zone itself, that holds for all its statements.
 */
import type { ReadLog } from '../session/read-log.ts';
import type { SessionHost, ZonePair } from '../session/session-host.ts';
import type { ParsedStatement } from '../session/transaction-control.ts';

const setZone = `SELECT pg_catalog.set_config('timezone', $1, true)`;
const rollback = /\brollback\b/i;

export class TimeZones {
  readonly #host: Pick<SessionHost, 'exec' | 'hasSet'>;
  readonly #poolZone: string;
  /** The zone that is in effect, or `null` if a rollback to a savepoint may have changed it. */
  #current: string | null;
  /** The library's request that is about to be sent, and its zone. */
  #next: { readonly statements: readonly ParsedStatement[]; readonly zone: string } | null = null;

  constructor(host: Pick<SessionHost, 'exec' | 'hasSet'>, { pool }: ZonePair) {
    this.#host = host;
    this.#poolZone = pool;
    this.#current = pool;
  }

  assign(statements: readonly ParsedStatement[], { library }: ZonePair): void {
    this.#next = { statements, zone: library };
  }

  /** Records SQL that the session sends on the handler's behalf. */
  noteSent(sql: string): void {
    if (rollback.test(sql)) this.#current = null;
  }

  /** Puts the zone of a request into effect. Returns `undefined` if there is nothing to wait for. */
  before(statements: readonly ParsedStatement[], reads: ReadLog | null): Promise<void> | undefined {
    const action = statements[0]?.savepoint?.action;
    if (action === 'rollback to') this.#current = null;
    const zone = this.#next?.statements === statements ? this.#next.zone : this.#poolZone;
    if (action !== undefined || zone === this.#current || this.#host.hasSet('timezone')) return undefined;
    const send = (): Promise<unknown> => this.#host.exec(setZone, [zone]);
    // After an external call, the handler's reads are repeated, each in its zone.
    return (reads?.obstacle === null ? reads.run(send) : send()).then(() => {
      this.#current = zone;
    });
  }
}
