import type { ConsumedRecord, PaymentsCluster } from '../cluster/payments-cluster.ts';
import { type Database, minorUnits } from '../database/database.ts';
import { paymentsTopic, tryPaymentId } from '../payment.ts';
import type { Books } from './reconciliation.ts';

/**
 * Reads the books while the system runs. The order matters, so that nothing on its way looks like a difference: what comes later in
 * a payment's life is read first. What was committed by then has been applied, what was applied has been stored.
 *
 * @param sending The payments that are on their way to Kafka without an outbox.
 */
export async function readBooks(
  database: Database,
  cluster: PaymentsCluster,
  sending: ReadonlySet<string>,
): Promise<Books> {
  const [pastLedger, pastNotifications] = await Promise.all([
    cluster.committedOffsets('ledger', paymentsTopic),
    cluster.committedOffsets('notifications', paymentsTopic),
  ]);
  const notifications = await countById(
    database,
    'SELECT payment_id, count(*)::int AS count FROM notifications GROUP BY payment_id',
  );
  const books = await readLedger(database);
  const charges = await countById(
    database,
    'SELECT payment_id, count(*)::int AS count FROM charges GROUP BY payment_id',
  );
  const requests = await database.query<{
    key: string;
    payment_id: string;
    is_accepted: boolean;
    is_in_outbox: boolean;
  }>(
    `SELECT idempotency_key AS key, payment_id, accepted_at IS NOT NULL AS is_accepted,
       payment_id::text IN (SELECT convert_from(value, 'UTF8')::json ->> 'paymentId' FROM sendonce_outbox) AS is_in_outbox
     FROM payment_requests`,
  );
  const wereSending = new Set(sending);
  const records = await cluster.readAll(paymentsTopic);
  const isPast = (committed: ReadonlyMap<number, bigint>, { partition, offset }: ConsumedRecord): boolean =>
    offset < (committed.get(partition) ?? 0n);
  return {
    ...books,
    notifications,
    charges,
    requests: requests.rows.map(({ key, payment_id, is_accepted, is_in_outbox }) => ({
      key,
      paymentId: payment_id,
      isAccepted: is_accepted,
      isInOutbox: is_in_outbox || wereSending.has(payment_id),
    })),
    records: records.map((record) => ({
      paymentId: tryPaymentId(record.value),
      isPastLedger: isPast(pastLedger, record),
      isPastNotifications: isPast(pastNotifications, record),
    })),
    batchesRecognised: cluster.batchesRecognised(),
  };
}

/** One statement, so that all of it is from one snapshot. */
async function readLedger(
  database: Database,
): Promise<Pick<Books, 'entries' | 'refused' | 'ledgerSumMinor' | 'wrongBalances'>> {
  const { rows } = await database.query<{
    entries: [paymentId: string, count: number, sum: string][];
    refused: string[];
    sum: string;
    wrong: string[];
  }>(
    `SELECT
       to_json(ARRAY(SELECT json_build_array(payment_id, count(*), sum(amount_minor)::text) FROM entries GROUP BY payment_id)) AS entries,
       ARRAY(SELECT payment_id FROM refusals WHERE payment_id IS NOT NULL) AS refused,
       (SELECT coalesce(sum(amount_minor), 0)::text FROM entries) AS sum,
       ARRAY(SELECT account FROM accounts LEFT JOIN (SELECT account, sum(amount_minor) AS sum FROM entries GROUP BY account) AS sums USING (account)
             WHERE balance_minor <> coalesce(sums.sum, 0) ORDER BY account) AS wrong`,
  );
  const { entries, refused, sum, wrong } = rows[0]!;
  return {
    entries: new Map(entries.map(([paymentId, count, total]) => [paymentId, { count, sumMinor: minorUnits(total) }])),
    refused: new Set(refused),
    ledgerSumMinor: minorUnits(sum),
    wrongBalances: wrong,
  };
}

async function countById(database: Database, sql: string): Promise<Map<string, number>> {
  const { rows } = await database.query<{ payment_id: string; count: number }>(sql);
  return new Map(rows.map(({ payment_id, count }) => [payment_id, count]));
}
