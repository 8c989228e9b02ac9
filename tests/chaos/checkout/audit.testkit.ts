import { isDeepStrictEqual } from 'node:util';
import { type Deployment, pens } from './deployment.testkit.ts';

/** What does not add up. After a correct run, every list is empty. */
export type Findings = Record<'orders' | 'money' | 'stock', string[]>;

/** Compares the three databases with each other, with the provider's transfers, and with the responses that customers got. */
export async function audit(
  { services, provider }: Deployment,
  responses: ReadonlyMap<string, string[]>,
): Promise<Findings> {
  const findings: Findings = { orders: [], money: [], stock: [] };
  function compare(kind: keyof Findings, subject: string, actual: unknown, expected: unknown): void {
    if (!isDeepStrictEqual(actual, expected))
      findings[kind].push(`${subject}: ${JSON.stringify(actual)} instead of ${JSON.stringify(expected)}`);
  }
  const { rows: orders } = await services.order.pool.query('TABLE orders');
  const { rows: payments } = await services.payment.pool.query('TABLE payments');
  const { rows: reservations } = await services.stock.pool.query('TABLE reservations');
  const { rows: items } = await services.stock.pool.query('TABLE items');
  const transfers = Map.groupBy(provider.transfers.values(), ({ order }) => order);

  let sold = 0;
  for (const { id, request_key: key, body, status } of orders) {
    const total = body.quantity * pens.price;
    const amounts = transfers.get(id)?.map(({ amount }) => amount) ?? [];
    transfers.delete(id);
    const money = { amounts, payment: payments.find((row) => row.id === id)?.status ?? null };
    const subject = `${status} order ${id}`;
    if (status === 'confirmed') compare('money', subject, money, { amounts: [total], payment: 'charged' });
    else if (amounts.length > 0) compare('money', subject, money, { amounts: [total, -total], payment: 'refunded' });
    else compare('money', subject, money, { amounts: [], payment: null });

    const kept = status === 'confirmed' ? body.quantity : 0;
    sold += kept;
    compare('stock', subject, reservations.find((row) => row.id === id)?.quantity ?? 0, kept);
    compare('orders', `responses to request ${key}`, responses.get(key), [id, id]);
  }
  compare('orders', 'number of orders', orders.length, responses.size);
  compare('money', 'transfers without an order', [...transfers.keys()], []);
  compare('stock', 'available pens', items[0].available, pens.initial - sold);
  return findings;
}
