import type { Outbox } from '@sendonce/outbox';
import { createProducer } from '@sendonce/producer-core';
import { ConnectionLost, type ServiceDatabase } from './database.ts';
import { type PathWorld, quiet, sleep } from './world.ts';

/** Places the orders: through the outbox, or from another system that sets no key. Resolves to those of the other system. */
export async function placeOrders(world: PathWorld, database: ServiceDatabase, outbox: Outbox): Promise<string[]> {
  const { plan, rng, cluster, runtime } = world;
  await using other = await createProducer({
    transport: cluster.transport(),
    runtime: runtime.fork('other'),
    logger: quiet,
  });
  const sent: string[] = [];
  for (let index = 0; index < plan.orders; index++) {
    await sleep(world, rng.chance(0.6) ? 0 : rng.gapMs(800));
    const record = { topic: 'orders', key: `account-${rng.int(1, 3)}`, value: `order-${index}` };
    if (rng.chance(plan.keylessShare)) {
      await other.send(record);
      sent.push(record.value);
      continue;
    }
    await database
      .transaction(async (transaction) => {
        await transaction.query(`INSERT INTO ${database.schema}.effects VALUES ($1)`, [record.value]);
        await outbox.add(transaction, record);
      })
      .catch((error: unknown) => {
        if (!(error instanceof ConnectionLost)) throw error;
      });
  }
  return sent;
}
