import type { PGlite } from '@electric-sql/pglite';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { Coverage } from '../coverage.ts';
import { Rng } from '../rng.ts';
import { auditPath, payoutsOf } from './audit.ts';
import { ServiceDatabase } from './database.ts';
import { planPath, type ServicePlan } from './plan.ts';
import { failureTopicsOf, Service } from './service.ts';
import { placeOrders } from './shop.ts';
import { type PathWorld, serviceProducer, sleep, startOutbox } from './world.ts';

export interface PathResult {
  readonly violations: readonly string[];
  readonly coverage: Coverage;
}

const failovers = 2;
/** Longer than a consumer takes to notice a failover on an idle partition. */
const quietMs = 7_000;
const catchUpMs = 90_000;

/**
 * Runs the whole path on virtual time: the shop's outbox, `orders`, the ledger with its outbox, `payouts` and the bank. Each service's
 * database fails over to a standby that lacks the last commits.
 */
export async function runPathSeed(db: PGlite, seed: number): Promise<PathResult> {
  const plan = planPath(seed);
  const runtime = createSimulatedRuntime({ seed });
  const topics = ['orders', 'payouts'].flatMap((topic) => [topic, ...failureTopicsOf(topic)]);
  const cluster = createMemoryCluster({
    runtime: runtime.fork('cluster'),
    topics: Object.fromEntries(topics.map((topic) => [topic, { partitions: plan.partitions }])),
    latencyMs: { minMs: 0, maxMs: 5 },
  });
  const chance = runtime.fork('dice');
  const rng = new Rng(() => chance.random());
  const coverage = new Coverage();
  coverage.add(`ledger: ${plan.ledger.mode}`);
  coverage.add(`ledger: ${plan.ledger.groupProtocol} protocol`);
  const violations = await runtime.runUntilSettled(live({ plan, db, runtime, cluster, rng, coverage, activeAtMs: 0 }));
  return { violations, coverage };
}

async function live(world: PathWorld): Promise<string[]> {
  const { plan, db, rng, cluster, runtime } = world;
  const open = (schema: string): ServiceDatabase => new ServiceDatabase(db, schema, rng);
  const databases = { shop: open('shop'), ledger: open('ledger'), bank: open('bank') };
  for (const database of Object.values(databases)) await database.create();
  await using shopProducer = await serviceProducer(world, 'shop');
  await using ledgerProducer = await serviceProducer(world, 'ledger');
  await using bankProducer = await serviceProducer(world, 'bank');
  const orders = await startOutbox(world, databases.shop, shopProducer);
  const payouts = await startOutbox(world, databases.ledger, ledgerProducer);
  const ledger = await Service.start(world, {
    plan: plan.ledger,
    topic: 'orders',
    database: databases.ledger,
    producer: ledgerProducer,
    async publish(client, { key, value }, options) {
      const [first, ...rest] = payoutsOf(String(value)).map((payout) => ({ topic: 'payouts', key, value: payout }));
      await payouts.outbox.add(client, first!, options);
      await payouts.outbox.add(client, rest, options);
    },
  });
  const bank = await Service.start(world, {
    plan: plan.bank,
    topic: 'payouts',
    database: databases.bank,
    producer: bankProducer,
  });
  for (const database of Object.values(databases)) database.breakChance = 0.03;

  const [keyless] = await Promise.all([
    placeOrders(world, databases.shop, orders.outbox),
    disturb(world, databases.shop),
    disturb(world, databases.ledger, ledger, plan.ledger),
    disturb(world, databases.bank, bank, plan.bank),
  ]);

  const audit = async (): Promise<string[]> => {
    const valuesIn = (topic: string): string[] => cluster.records(topic).map(({ value }) => String(value));
    return auditPath({
      orders: new Set([...keyless, ...(await databases.shop.effects()), ...valuesIn('orders')]),
      bookings: await databases.ledger.effects(),
      payouts: await databases.bank.effects(),
      deadLetters: ['orders', 'payouts'].flatMap((topic) => valuesIn(failureTopicsOf(topic)[2])),
    });
  };
  const isBusy = async (): Promise<boolean> =>
    runtime.monotonicMs() - world.activeAtMs < quietMs || (await audit()).some((each) => each.startsWith('lost'));
  const deadlineMs = runtime.monotonicMs() + catchUpMs;
  while (runtime.monotonicMs() < deadlineMs && (await isBusy())) await sleep(world, 1_000);
  for (const part of [orders, ledger, payouts, bank]) await part.close();
  return audit();
}

/** Failovers and deployments, at random times. */
async function disturb(
  world: PathWorld,
  database: ServiceDatabase,
  service?: Service,
  plan?: ServicePlan,
): Promise<void> {
  const { rng, coverage, runtime } = world;
  for (let count = 0; count < failovers; count++) {
    await sleep(world, rng.int(0, 500));
    await database.replicate();
    // Until there is something to lose, which the relay may then publish.
    const wanted = (await database.effects()).length + rng.int(1, 5);
    for (let waits = 0; waits < 12 && (await database.effects()).length < wanted; waits++) await sleep(world, 500);
    await sleep(world, rng.int(0, 1_500));
    if (rng.chance(0.3)) await service?.restartInstance();
    if (plan?.mode === 'leases') continue;
    coverage.add(`${database.schema}: effects lost in failovers`, await database.failOver());
    if (plan?.mode === 'keys') await service?.rewind();
    else if (rng.chance(0.3)) await service?.restartInstance();
    world.activeAtMs = runtime.monotonicMs();
  }
}
