import { randomUUID } from 'node:crypto';
import type { CallContext } from '@sendonce/client';
import type { Sql } from './database/database.ts';
import type { SystemEventEmitter } from './events.ts';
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
  readonly #events: SystemEventEmitter | null;

  constructor(books: Sql, events: SystemEventEmitter | null = null) {
    this.#books = books;
    this.#events = events;
  }

  /** Returns the charge's id: the first one's, if the key is known. Without a key, every request is a new charge. */
  async charge({ paymentId, amountMinor }: Payment, { idempotencyKey, signal }: Partial<CallContext>): Promise<string> {
    const newId = randomUUID();
    const [charge] = await this.#request<{ charge_id: string }>(
      `INSERT INTO charges (idempotency_key, payment_id, amount_minor, charge_id) VALUES ($1, $2, $3, $4)
       ON CONFLICT (idempotency_key) DO UPDATE SET charge_id = charges.charge_id RETURNING charge_id`,
      [idempotencyKey ?? null, paymentId, amountMinor, newId],
      signal,
    );
    if (charge!.charge_id === newId) this.#events?.emit('card-charged', { paymentId });
    return charge!.charge_id;
  }

  /** Without a key, every request is a new email. */
  async mail(paymentId: string, { idempotencyKey, signal }: Partial<CallContext>): Promise<void> {
    const sent = await this.#request(
      `WITH new_key AS (INSERT INTO mail_keys SELECT $1::text WHERE $1 IS NOT NULL ON CONFLICT DO NOTHING RETURNING 1)
       INSERT INTO notifications (payment_id) SELECT $2 WHERE $1 IS NULL OR EXISTS (SELECT FROM new_key) RETURNING payment_id`,
      [idempotencyKey ?? null, paymentId],
      signal,
    );
    if (sent.length > 0) this.#events?.emit('email-sent', { paymentId });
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
