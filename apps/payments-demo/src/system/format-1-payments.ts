import type { Client } from '@sendonce/client';
import type { ClientKey } from './client-key.ts';
import type { Database } from './database/database.ts';
import { paymentRecord } from './payment.ts';
import { PaymentRequests } from './produce/payment-requests.ts';

/**
 * Payments that were requested while the database had format 1. Their deduplication keys were stored without a client, so a
 * redelivered record may not match its key. For these payments, the effect itself shows whether it has happened.
 */
export class Format1Payments {
  readonly #database: Database;
  readonly #exist: boolean;

  private constructor(database: Database, exist: boolean) {
    this.#database = database;
    this.#exist = exist;
  }

  static async open(database: Database): Promise<Format1Payments> {
    const { rows } = await database.query('SELECT FROM payment_requests WHERE from_format_1 LIMIT 1');
    return new Format1Payments(database, rows.length > 0);
  }

  /** Whether this is such a payment, and `table` already has its effect. */
  async hasEffect(table: 'entries' | 'notifications', paymentId: string): Promise<boolean> {
    if (!this.#exist) return false;
    const { rows } = await this.#database.query(
      `SELECT FROM payment_requests JOIN ${table} USING (payment_id) WHERE payment_id = $1 AND from_format_1 LIMIT 1`,
      [paymentId],
    );
    return rows.length > 0;
  }

  /** The release of format 2 refused the records of format 1, which have no `client` header. Sends those payments again. */
  async resendRefused(transaction: Client['transaction']): Promise<void> {
    if (!this.#exist) return;
    const isMissingHeader = "reason LIKE '%names no tenant%'";
    const { rows } = await this.#database.query<ClientKey & { id: string }>(
      `SELECT client, idempotency_key AS key, payment_id::text AS id FROM payment_requests
       WHERE from_format_1 AND payment_id::text IN (SELECT payment_id FROM refusals WHERE ${isMissingHeader})`,
    );
    for (const { id, ...clientKey } of rows) {
      await transaction(async ({ client, publish }) => {
        const { payment } = (await new PaymentRequests(client).find(clientKey))!;
        await client.query(`DELETE FROM refusals WHERE payment_id = $1 AND ${isMissingHeader}`, [id]);
        await publish(paymentRecord(payment, clientKey));
      });
    }
  }
}
