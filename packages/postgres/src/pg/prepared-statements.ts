import { hash } from 'node:crypto';
import type { EventEmitter } from 'node:events';
import { isStatementLost, statementPrefix } from '../model/sql-state.ts';
import type { Statement } from '../model/statement.ts';

export type Columns = readonly { readonly name: string; readonly dataTypeID: number }[];

export interface Prepared {
  readonly name: string;
  /** `null` until the statement has run once; till then the server may not have it. */
  columns: Columns | null;
}

/** Shared by the connections of a pool. */
export interface Preparing {
  /** Whether a connection has shown that it is not one lasting session of Postgres, as behind a pooler. */
  hasChangingSessions: boolean;
}

/** Roles, of which a service may have one for each tenant, are the only unbounded source. */
const maxStatements = 50;
const ofWire = new WeakMap<EventEmitter, PreparedStatements>();

/** The statements that we have prepared on one connection. Parsing and planning ours each time adds a seventh to Postgres's work. */
export class PreparedStatements {
  readonly #pool: Preparing;
  readonly #bySql = new Map<string, Prepared>();
  #isDirect = false;

  static of(wire: EventEmitter, pool: Preparing): PreparedStatements {
    if (!ofWire.has(wire)) ofWire.set(wire, new PreparedStatements(wire, pool));
    return ofWire.get(wire)!;
  }

  private constructor(wire: EventEmitter, pool: Preparing) {
    this.#pool = pool;
    // Also between our checkouts, when applications reset their sessions.
    wire.on('commandComplete', ({ text }: { readonly text: string }) => {
      if (text.startsWith('DISCARD') || text.startsWith('DEALLOCATE')) this.#bySql.clear();
    });
    wire.on('errorMessage', (error: unknown) => {
      pool.hasChangingSessions ||= isStatementLost(error);
    });
  }

  /** A pooler gives its client a process ID that is not the backend's. */
  noteBackend(hasOwnProcessId: boolean): void {
    this.#isDirect = hasOwnProcessId;
    this.#pool.hasChangingSessions ||= !hasOwnProcessId;
  }

  /** `undefined` if the statement is to be sent unnamed. */
  for({ sql, isFrequent }: Statement): Prepared | undefined {
    if (!isFrequent || !this.#isDirect || this.#pool.hasChangingSessions) return undefined;
    const known = this.#bySql.get(sql);
    if (known !== undefined || this.#bySql.size === maxStatements) return known;
    // Named by its text, since another copy of this package may use the same connection.
    const prepared = { name: statementPrefix + hash('sha256', sql, 'base64url').slice(0, 12), columns: null };
    this.#bySql.set(sql, prepared);
    return prepared;
  }
}
