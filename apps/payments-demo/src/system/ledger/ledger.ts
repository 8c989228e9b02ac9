import { type Database, minorUnits, type Sql } from '../database/database.ts';
import type { Payment } from '../payment.ts';

export interface Account {
  readonly account: string;
  readonly balanceMinor: number;
}

/** Why a payment was not applied; nothing of it was. */
export type Refusal = `unknown account ${string}`;

/** Why the payment cannot be applied; null if it can. Accounts are never deleted, so this need not be part of the transaction. */
export async function refusalOf(sql: Sql, { from, to }: Payment): Promise<Refusal | null> {
  const { rows } = await sql.query<{ account: string }>('SELECT account FROM accounts WHERE account IN ($1, $2)', [
    from,
    to,
  ]);
  const missing = [from, to].find((account) => !rows.some((row) => row.account === account));
  return missing === undefined ? null : `unknown account ${missing}`;
}

/** Writes a payment's two entries and moves both balances. One statement does both, since an unguarded handler has no transaction. */
export async function applyPayment(sql: Sql, { paymentId, from, to, amountMinor }: Payment): Promise<void> {
  // Locked in the order of their names: two payments between the same accounts in opposite directions would otherwise wait for each other.
  await sql.query('SELECT FROM accounts WHERE account IN ($1, $2) ORDER BY account FOR UPDATE', [from, to]);
  await sql.query(
    `WITH booked AS (
       INSERT INTO entries (payment_id, account, amount_minor) VALUES ($1, $2, -$4::bigint), ($1, $3, $4::bigint)
       RETURNING account, amount_minor)
     UPDATE accounts SET balance_minor = balance_minor + booked.amount_minor FROM booked WHERE accounts.account = booked.account`,
    [paymentId, from, to, amountMinor],
  );
}

/** Puts a record that can't be applied where a person finds it. Once, however often it is read. */
export async function refuse(
  sql: Sql,
  position: { readonly topic: string; readonly partition: number; readonly offset: bigint },
  paymentId: string | null,
  reason: string,
): Promise<void> {
  await sql.query(
    `INSERT INTO refusals (topic, partition, "offset", payment_id, reason) VALUES ($1, $2, $3, $4, $5) ON CONFLICT DO NOTHING`,
    [position.topic, position.partition, String(position.offset), paymentId, reason],
  );
}

export async function listAccounts(database: Database): Promise<Account[]> {
  const { rows } = await database.query<{ account: string; balance: string }>(
    `SELECT account, balance_minor::text AS balance FROM accounts ORDER BY length(account), account`,
  );
  return rows.map(({ account, balance }) => ({ account, balanceMinor: minorUnits(balance) }));
}
