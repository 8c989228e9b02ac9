/**
 * Follows the bytes of one Postgres connection, and says whose statement has ended. Postgres's response names the command and counts
 * the rows, so only the statement's owner must be worked out. Where that is in doubt it has none, since a false alarm fails a healthy test:
 *
 * - A statement belongs to the caller that has written to the idle connection, or has opened it. The driver's own reads of the catalogs,
 *   with which it sets up a connection, do not count.
 * - One that is pipelined behind another, or that the driver takes from its queue when a response arrives, may be anyone's.
 * - In a transaction that had no owner at its start, as one that was begun in `outside`, none has an owner.
 */
import type { Statement } from './changed-rows.ts';

/** Splits one direction of the protocol into messages, each of which is a type, a length and a body. */
class Messages {
  #rest: Buffer = Buffer.alloc(0);

  *in(chunk: Uint8Array): Generator<readonly [type: string, body: Buffer]> {
    this.#rest = Buffer.concat([this.#rest, chunk]);
    while (this.#rest.length >= 5) {
      const bytes = this.#rest;
      const end = 1 + bytes.readUInt32BE(1);
      if (bytes.length < end) return;
      this.#rest = bytes.subarray(end);
      yield [bytes.toString('latin1', 0, 1), bytes.subarray(5, end)];
    }
  }
}

/** It begins after the client's start-up message. */
export class Conversation<Owner> {
  readonly #requests = new Messages();
  readonly #responses = new Messages();
  readonly #onStatement: (owner: Owner, statement: Statement) => void;
  #owner: Owner | null;
  /** The text of the owner's statement, which is empty if that was prepared earlier. */
  #sql = '';
  /** The number of ReadyForQuery messages that are due. The first ends the start-up. */
  #pending = 1;
  #isSettingUp = true;
  #isInTransaction = false;
  /** Whether the latest statement that began outside a transaction had an owner. */
  #hasOwnedStart = false;

  constructor(opener: Owner | null, onStatement: (owner: Owner, statement: Statement) => void) {
    this.#owner = opener;
    this.#onStatement = onStatement;
  }

  /** `caller` is omitted if the driver writes in answer to the server. */
  sent(chunk: Uint8Array, caller?: Owner | null): void {
    if (caller !== undefined && this.#pending === 0)
      this.#owner = this.#isInTransaction && !this.#hasOwnedStart ? null : caller;
    for (const [type, body] of this.#requests.in(chunk)) {
      // Query and Parse have a text. Query and Sync are each answered by ReadyForQuery.
      if ((type === 'Q' || type === 'P') && this.#owner !== null) this.#sql ||= body.toString();
      if (type === 'Q' || type === 'S') this.#pending++;
    }
  }

  received(chunk: Uint8Array): void {
    for (const [type, body] of this.#responses.in(chunk)) {
      // These are CommandComplete and ErrorResponse, and then ReadyForQuery, whose status is I outside a transaction.
      if (type === 'C' || type === 'E') this.#endStatement(type === 'C' ? body.toString() : '');
      if (type !== 'Z') continue;
      this.#pending--;
      this.#isInTransaction = body.toString() !== 'I';
    }
  }

  #endStatement(tag: string): void {
    const [owner, sql] = [this.#owner, this.#sql];
    this.#sql = '';
    if (this.#isSettingUp && sql.includes('pg_catalog.')) return;
    this.#isSettingUp = false;
    this.#owner = null;
    if (!this.#isInTransaction) this.#hasOwnedStart = owner !== null;
    // A tag is like `INSERT 0 1` or `TRUNCATE TABLE`.
    const words = tag.replace('\0', '').split(' ');
    if (owner !== null) this.#onStatement(owner, { sql, command: words[0]!, rowCount: Number(words.at(-1)) });
  }
}
