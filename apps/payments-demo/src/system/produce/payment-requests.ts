import type { ClientKey } from '../client-key.ts';
import { isForeignKeyViolation, minorUnits, type Sql } from '../database/database.ts';
import type { Payment, PaymentOrder } from '../payment.ts';

/** A client's request, as it was first made under its key. */
export interface PaymentRequest extends ClientKey {
  readonly payment: Payment;
  /** False only for a request that a release without an outbox stored and did not finish sending. */
  readonly isAccepted: boolean;
}

export class UnknownAccountError extends Error {
  override readonly name = 'UnknownAccountError';
}

export type PaymentStatus = 'pending' | 'accepted' | 'applied' | 'refused';

interface Row {
  readonly client: string;
  readonly idempotency_key: string;
  readonly payment_id: string;
  readonly from_account: string;
  readonly to_account: string;
  readonly amount_minor: string;
  readonly currency: 'EUR';
  readonly is_accepted: boolean;
}

const columns = `client, idempotency_key, payment_id, from_account, to_account, amount_minor::text AS amount_minor, currency, accepted_at IS NOT NULL AS is_accepted`;

/** The requests that clients made, by client and idempotency key. */
export class PaymentRequests {
  readonly #database: Sql;

  constructor(database: Sql) {
    this.#database = database;
  }

  /**
   * Stores a request as accepted, under `paymentId`, or finds the one made earlier with this key. `isNew`: this call accepted it.
   * @throws {UnknownAccountError}
   */
  async accept(
    clientKey: ClientKey,
    paymentId: string,
    order: PaymentOrder,
  ): Promise<{ readonly payment: Payment; readonly isNew: boolean }> {
    const { client, key } = clientKey;
    const { from, to, amountMinor, currency } = order;
    try {
      const { rows } = await this.#database.query<Row>(
        `INSERT INTO payment_requests (client, idempotency_key, payment_id, from_account, to_account, amount_minor, currency, accepted_at)
         VALUES ($1, $2, $3, $4, $5, $6, $7, now())
         ON CONFLICT (client, idempotency_key) DO UPDATE SET accepted_at = now() WHERE payment_requests.accepted_at IS NULL
         RETURNING ${columns}`,
        [client, key, paymentId, from, to, amountMinor, currency],
      );
      if (rows[0] !== undefined) return { payment: requestOf(rows[0]).payment, isNew: true };
    } catch (error) {
      if (!isForeignKeyViolation(error)) throw error;
      throw new UnknownAccountError(`There is no account ${from}, or no account ${to}.`);
    }
    const found = await this.find(clientKey);
    if (found === null) throw new Error(`The request with the key ${key} was removed while it was made.`);
    return { payment: found.payment, isNew: false };
  }

  /** Accepts every pending request. Returns those that the ledger has not applied, oldest first. */
  async acceptPending(): Promise<PaymentRequest[]> {
    const { rows } = await this.#database.query<Row>(
      `WITH accepted AS (UPDATE payment_requests SET accepted_at = now() WHERE accepted_at IS NULL RETURNING *)
       SELECT ${columns} FROM accepted
       WHERE NOT EXISTS (SELECT FROM entries WHERE entries.payment_id = accepted.payment_id) ORDER BY requested_at`,
    );
    return rows.map(requestOf);
  }

  async find({ client, key }: ClientKey): Promise<PaymentRequest | null> {
    const { rows } = await this.#database.query<Row>(
      `SELECT ${columns} FROM payment_requests WHERE client = $1 AND idempotency_key = $2`,
      [client, key],
    );
    return rows[0] === undefined ? null : requestOf(rows[0]);
  }

  async status(paymentId: string): Promise<{ readonly payment: Payment; readonly status: PaymentStatus } | null> {
    const { rows } = await this.#database.query<Row & { is_applied: boolean; is_refused: boolean }>(
      `SELECT ${columns},
         EXISTS (SELECT FROM entries WHERE payment_id = $1::uuid) AS is_applied,
         EXISTS (SELECT FROM refusals WHERE payment_id = $1::text) AS is_refused
       FROM payment_requests WHERE payment_id = $1::uuid`,
      [paymentId],
    );
    const [row] = rows;
    if (row === undefined) return null;
    const { payment, isAccepted } = requestOf(row);
    const known = row.is_applied ? 'applied' : row.is_refused ? 'refused' : null;
    return { payment, status: known ?? (isAccepted ? 'accepted' : 'pending') };
  }
}

function requestOf(row: Row): PaymentRequest {
  return {
    client: row.client,
    key: row.idempotency_key,
    payment: {
      paymentId: row.payment_id,
      from: row.from_account,
      to: row.to_account,
      amountMinor: minorUnits(row.amount_minor),
      currency: row.currency,
    },
    isAccepted: row.is_accepted,
  };
}
