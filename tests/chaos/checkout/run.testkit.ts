import { isDeepStrictEqual } from 'node:util';
import { withAdmin } from '@sendonce/test-services';
import { audit, type Findings } from './audit.testkit.ts';
import { runCustomers, stallSomeCharges } from './customers.testkit.ts';
import { type Deployment, deploy, type PlantedBug } from './deployment.testkit.ts';
import { type Kill, prepareKills } from './kills.testkit.ts';

export interface CheckoutReport {
  readonly findings: Findings;
  readonly figures: Record<'orders' | 'confirmed' | 'refunded', number>;
}

const confirmedOrders = `orders WHERE status = 'confirmed'`;
const topics = ['checkout.orders', 'checkout.stock', 'checkout.payments'];

async function killInTurn({ services, waitFor }: Deployment, kills: readonly Kill[]): Promise<void> {
  async function untilOrdersSucceed(): Promise<void> {
    const before = await services.order.count(confirmedOrders);
    await waitFor(
      'five more confirmed orders',
      async () => (await services.order.count(confirmedOrders)) >= before + 5,
    );
  }
  await untilOrdersSucceed();
  for (const kill of kills) {
    const service = await kill();
    await service.start();
    await untilOrdersSucceed();
    console.log(`Orders succeed again after a kill of the ${service.name} service.`);
  }
}

/** Waits until each group has committed every record, each outbox is empty, and no topic has grown meanwhile. */
function untilIdle({ brokers, services, waitFor }: Deployment): Promise<unknown> {
  return withAdmin(brokers, (admin) =>
    waitFor('idle services', async () => {
      const readEnds = () => Promise.all(topics.map((topic) => admin.fetchTopicOffsets(topic)));
      const ends = await readEnds();
      for (const service of Object.values(services)) {
        for (const { topic, partitions } of await admin.fetchOffsets({ groupId: service.name })) {
          const committed = new Map(partitions.map(({ partition, offset }) => [partition, offset]));
          if (ends[topics.indexOf(topic)]!.some(({ partition, high }) => (committed.get(partition) ?? '0') !== high))
            return false;
        }
        if ((await service.count('sendonce.sendonce_outbox')) > 0) return false;
      }
      return isDeepStrictEqual(await readEnds(), ends);
    }),
  );
}

/** Kills each service of `examples/checkout` twice under traffic, lets the services finish, and audits the result. */
export async function runCheckoutChaos(
  started: AsyncDisposableStack,
  bugs: readonly PlantedBug[],
): Promise<CheckoutReport> {
  const deployment = await deploy(started, bugs);
  deployment.provider.beforeResponse = (transfer) => stallSomeCharges(deployment, transfer);
  const kills = await prepareKills(deployment);
  const traffic = new AbortController();
  const [responses] = await Promise.all([
    runCustomers(deployment, traffic.signal),
    killInTurn(deployment, kills).finally(() => traffic.abort()),
  ]);
  await untilIdle(deployment);

  const confirmed = await deployment.services.order.count(confirmedOrders);
  const refunded = await deployment.services.payment.count(`payments WHERE status = 'refunded'`);
  return { findings: await audit(deployment, responses), figures: { orders: responses.size, confirmed, refunded } };
}
