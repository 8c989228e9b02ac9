import { setTimeout as sleep } from 'node:timers/promises';
import { kafkaPaymentsCluster } from '../system/cluster/kafka-payments-cluster.ts';
import { openPostgres } from '../system/database/postgres.ts';
import { readBooks } from '../system/reconcile/read-books.ts';
import { type Reconciliation, reconcileBooks } from '../system/reconcile/reconciliation.ts';
import type { ClientPayment } from './clients.ts';
import type { Deployment } from './deployment.ts';

export interface ComparedBooks {
  readonly books: Reconciliation;
  /** Keys of payments that the API confirmed, and that are not applied under the id it returned. */
  readonly acceptedNotApplied: readonly string[];
}

const stallTimeoutMs = 60_000;
const pollMs = 500;

/** Reconciles when everything in the log was read, and compares with the responses that clients received. */
export async function compareBooks(
  { kafka, postgres }: Deployment,
  accepted: readonly ClientPayment[],
): Promise<ComparedBooks> {
  const database = openPostgres(postgres.url, () => {});
  const cluster = kafkaPaymentsCluster({ brokers: kafka.bootstrap });
  try {
    const books = await settled(async () => reconcileBooks(await readBooks(database, cluster)));
    const { rows } = await database.query<{ key: string; payment_id: string }>(
      `SELECT idempotency_key AS key, payment_id FROM payment_requests
       WHERE EXISTS (SELECT FROM entries WHERE entries.payment_id = payment_requests.payment_id)`,
    );
    const applied = new Map(rows.map(({ key, payment_id }) => [key, payment_id]));
    const isMissing = ({ key, paymentId }: ClientPayment): boolean => applied.get(key) !== paymentId;
    return { books, acceptedNotApplied: accepted.filter(isMissing).map(({ key }) => key) };
  } finally {
    await database.close();
  }
}

/** The books once nothing is waiting, or once the backlog has stopped shrinking. A slow machine only takes longer. */
async function settled(read: () => Promise<Reconciliation>): Promise<Reconciliation> {
  let least = { waiting: Number.POSITIVE_INFINITY, sinceMs: 0 };
  for (;;) {
    const books = await read();
    const waiting = books.waitingForLedger + books.waitingForNotification;
    if (waiting < least.waiting) least = { waiting, sinceMs: performance.now() };
    if (waiting === 0 || performance.now() - least.sinceMs > stallTimeoutMs) return books;
    await sleep(pollMs);
  }
}
