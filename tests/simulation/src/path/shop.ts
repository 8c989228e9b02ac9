import type { TransactionContext } from '@sendonce/client';
import { createProducer } from '@sendonce/producer-core';
import { isConnectionLost } from './database.ts';
import { publishAndUndo } from './events.ts';
import type { Reminders } from './reminders.ts';
import type { Service } from './service.ts';
import { type PathWorld, quiet, sleep } from './world.ts';

const cancellation = new Error('The customer has cancelled.');
/** These come after the last failover. Their outbox rows get IDs that the relays may have seen before it. */
const lateOrders = 2;

/** Places the orders: through the shop, or from another system that sets no key. Resolves to those of the other system. */
export async function placeOrders(
  world: PathWorld,
  shop: Service,
  reminders: Reminders,
  faults: Promise<unknown>,
): Promise<string[]> {
  const { plan, rng, cluster, runtime } = world;
  await using other = await createProducer({
    transport: cluster.transport(),
    runtime: runtime.fork('other'),
    logger: quiet,
  });
  const sent: string[] = [];
  for (let index = 0; index < plan.orders; index++) {
    const isLate = index >= plan.orders - lateOrders;
    if (isLate) await faults;
    await sleep(world, rng.chance(0.6) ? 0 : rng.gapMs(800));
    const order = {
      topic: 'orders',
      key: `account-${rng.int(1, 3)}`,
      value: `order-${String(index).padStart(2, '0')}`,
    };
    if (!isLate && rng.chance(plan.keylessShare)) {
      await other.send(order);
      sent.push(order.value);
    } else await placeInShop(world, shop, reminders, order);
  }
  return sent;
}

/** In the client's transaction, or in the application's own, as with an ORM. */
async function placeInShop(
  { rng, coverage }: PathWorld,
  shop: Service,
  reminders: Reminders,
  order: { readonly topic: string; readonly key: string; readonly value: string },
): Promise<void> {
  const { database } = shop;
  const owner = rng.pick(['client', 'client', 'application']);
  const course = rng.pick(['plain', 'plain', 'plain', 'plain', 'savepoint', 'rollback']);
  coverage.add(`shop: transactions of the ${owner}`);
  coverage.add(`shop: ${course}`);
  const work = async (context: TransactionContext): Promise<void> => {
    await context.client.query(`INSERT INTO ${database.schema}.effects VALUES ($1)`, [order.value]);
    await context.publish(order);
    await reminders.revise(context);
    await reminders.schedule(context, order);
    if (course === 'savepoint') await publishAndUndo(context, order);
    if (course === 'rollback') throw cancellation;
  };
  const sendonce = await shop.anyClient();
  try {
    if (owner === 'client') await sendonce.transaction(work);
    else
      await database.transaction((transaction) =>
        work({
          client: transaction,
          publish: (events) => sendonce.publish(events, { transaction }),
          cancel: (key) => sendonce.cancel(key, { transaction }),
        }),
      );
  } catch (error) {
    if (error !== cancellation && !isConnectionLost(error)) throw error;
  }
}
