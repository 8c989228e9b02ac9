import type { Transfer } from '../../../examples/checkout/src/fake-provider.ts';
import { type Deployment, pens } from './deployment.testkit.ts';

const customerCount = 8;
const quantities = { one: 1, two: 2, stalled: 3, declined: 11, outOfStock: pens.initial + 1 };

/**
 * Times out the orders of one quantity during their charge, and loses the provider's responses until they are cancelled.
 * It brings their delayed event forward, because a short timeout would cancel every order on a slow machine.
 */
export async function stallSomeCharges(deployment: Deployment, { order, amount }: Transfer): Promise<void> {
  if (amount !== quantities.stalled * pens.price || !(await isPending(deployment, order))) return;
  const makeDue = 'UPDATE sendonce.sendonce_outbox_v4_delayed SET due_at = now() WHERE key = $1 AND due_at > now()';
  await deployment.services.order.pool.query(makeDue, [Buffer.from(order)]);
  throw new Error('The response is lost.');
}

async function isPending({ services }: Deployment, id: string): Promise<boolean> {
  return (await services.order.count(`orders WHERE id = $1 AND status = 'pending'`, id)) > 0;
}

/** Repeats a request until it is accepted, and resolves to the order's ID. */
async function order({ shopUrl, waitFor }: Deployment, key: string, quantity: number): Promise<string> {
  const request = {
    method: 'POST',
    headers: { 'idempotency-key': key },
    body: JSON.stringify({ sku: 'pen', quantity }),
  };
  let id: string | undefined;
  await waitFor('an accepted order', async () => {
    const body = fetch(`${shopUrl}/orders`, request).then((response) => response.json());
    ({ id } = (await body.catch(() => ({}))) as { id?: string });
    return id !== undefined;
  });
  return id!;
}

/**
 * Places orders until `stop` aborts, and resolves to the order IDs that each request was given. Every request is sent twice at once.
 * A customer awaits one order's outcome before placing the next, so a slow machine builds up no backlog.
 */
export async function runCustomers(deployment: Deployment, stop: AbortSignal): Promise<Map<string, string[]>> {
  const responses = new Map<string, string[]>();
  const choices = Object.values(quantities);
  async function shop(customer: number): Promise<void> {
    for (let turn = customer; !stop.aborted; turn += 1) {
      const key = `${customer}-${turn}`;
      const quantity = choices[turn % choices.length]!;
      const ids = await Promise.all([order(deployment, key, quantity), order(deployment, key, quantity)]);
      responses.set(key, ids);
      await deployment.waitFor('an order’s outcome', async () => !(await isPending(deployment, ids[0])));
    }
  }
  await Promise.all(Array.from({ length: customerCount }, (_, customer) => shop(customer)));
  return responses;
}
