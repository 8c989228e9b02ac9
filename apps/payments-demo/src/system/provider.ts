import type { CallContext } from '@sendonce/client';
import type { Sql } from './database/database.ts';
import type { Payment } from './payment.ts';

/** The provider's own tables. They are no part of the service's schema version, so an earlier release still starts beside them. */
export const providerTables = `
CREATE TABLE IF NOT EXISTS charges (
  charge_id uuid PRIMARY KEY DEFAULT gen_random_uuid(),
  idempotency_key text UNIQUE,
  payment_id text NOT NULL,
  amount_minor bigint NOT NULL
);
CREATE TABLE IF NOT EXISTS mail_keys (idempotency_key text PRIMARY KEY);`;

/**
 * Stands for a card and mail provider. Like a real one, it acts at once, outside the caller's transaction, and only once for an
 * idempotency key. It keeps its books in the demo's database, where they outlive a crash and the reconciliation can read them.
 */
export class Provider {
  readonly #books: Sql;

  constructor(books: Sql) {
    this.#books = books;
  }

  /** Returns the charge's id: the first one's, if the key is known. Without a key, every request is a new charge. */
  async charge({ paymentId, amountMinor }: Payment, { idempotencyKey, signal }: Partial<CallContext>): Promise<string> {
    const [charge] = await this.#request<{ charge_id: string }>(
      `INSERT INTO charges (idempotency_key, payment_id, amount_minor) VALUES ($1, $2, $3)
       ON CONFLICT (idempotency_key) DO UPDATE SET charge_id = charges.charge_id RETURNING charge_id`,
      [idempotencyKey ?? null, paymentId, amountMinor],
      signal,
    );
    return charge!.charge_id;
  }

  async mail(paymentId: string, { idempotencyKey, signal }: CallContext): Promise<void> {
    await this.#request(
      `WITH new_key AS (INSERT INTO mail_keys VALUES ($1) ON CONFLICT DO NOTHING RETURNING 1)
       INSERT INTO notifications (payment_id) SELECT $2 FROM new_key`,
      [idempotencyKey, paymentId],
      signal,
    );
  }

  async #request<Row extends object>(sql: string, parameters: unknown[], signal?: AbortSignal): Promise<Row[]> {
    signal?.throwIfAborted();
    try {
      return (await this.#books.query<Row>(sql, parameters)).rows;
    } catch (cause) {
      // `retriable` makes the message wait, without using an attempt.
      throw Object.assign(new Error('The provider is unavailable.', { cause }), { retriable: true });
    }
  }
}
