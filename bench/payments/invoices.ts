/** Checks the invoices against the orders, on a connection that is not counted. */
import { setTimeout as sleep } from 'node:timers/promises';
import type pg from 'pg';

type Observer = Pick<pg.Client, 'query'>;

const drainMaxMs = 30_000;

/** Waits for this many invoices. `isLikely` spares Postgres the counting until the service has booked them, which precedes their commits. */
export async function untilInvoiced(observer: Observer, ordered: number, isLikely = () => true): Promise<void> {
  const endMs = performance.now() + drainMaxMs;
  const count = async (): Promise<number> =>
    Number((await observer.query('SELECT count(*) FROM invoices')).rows[0].count);
  while (!isLikely() || (await count()) < ordered) {
    if (performance.now() > endMs) throw new Error('Some orders have no invoice.');
    await sleep(2);
  }
}

/**
 * Returns the milliseconds from each order's commit to its invoice's, by Postgres's commit timestamps, oldest order first.
 * @throws unless there are `ordered` orders, each has exactly one invoice, and there is no other invoice.
 */
export async function latenciesOf(observer: Observer, ordered: number): Promise<number[]> {
  const { rows } = await observer.query<{ id: string; ms: number | null }>(`
    SELECT id, 1000 * extract(epoch FROM pg_xact_commit_timestamp(invoices.xmin) - pg_xact_commit_timestamp(orders.xmin))::float AS ms
    FROM orders FULL JOIN invoices USING (id) ORDER BY pg_xact_commit_timestamp(orders.xmin)`);
  const latenciesMs = rows.flatMap(({ ms }) => ms ?? []);
  const [unmatched, repeated] = [
    rows.length - latenciesMs.length,
    rows.length - new Set(rows.map(({ id }) => id)).size,
  ];
  if (rows.length !== ordered || unmatched > 0 || repeated > 0)
    throw new Error(
      `Of ${ordered} orders, not each has exactly one invoice: ${rows.length} rows, ${unmatched} unmatched, ${repeated} repeated.`,
    );
  return latenciesMs;
}
