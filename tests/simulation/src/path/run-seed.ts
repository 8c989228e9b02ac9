import type { PGlite } from '@electric-sql/pglite';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { Coverage } from '../coverage.ts';
import { Rng } from '../rng.ts';
import { auditPath, type PathEvidence } from './audit.ts';
import { ServiceDatabase, useVirtualClock } from './database.ts';
import { publishLateFee, publishPayouts } from './events.ts';
import { failureTopicsOf, Group } from './group.ts';
import { type DedupMode, planPath } from './plan.ts';
import { Provider } from './provider.ts';
import { Reminders } from './reminders.ts';
import { Service } from './service.ts';
import { placeOrders } from './shop.ts';
import { type PathWorld, sleep } from './world.ts';

export interface PathResult {
  readonly violations: readonly string[];
  readonly coverage: Coverage;
}

const groups = ['ledger', 'bank'];
const failovers = 2;
/** Longer than a consumer takes to notice a failover on an idle partition. */
const quietMs = 7_000;
const catchUpMs = 90_000;

/**
 * Runs the whole path on clients and virtual time: the shop's outbox, `orders`, the ledger with its outbox, `payouts` and the bank. Each service's
 * database fails over to a standby that lacks the last commits.
 */
export async function runPathSeed(db: PGlite, seed: number): Promise<PathResult> {
  const plan = planPath(seed);
  const runtime = createSimulatedRuntime({ seed });
  using _clock = useVirtualClock(runtime);
  // The client would wait in real time for retry topics that it creates.
  const topics = ['orders', 'payouts', ...groups.flatMap(failureTopicsOf)];
  const cluster = createMemoryCluster({
    runtime: runtime.fork('cluster'),
    topics: Object.fromEntries(
      topics.map((topic) => [topic, { partitions: plan.partitions, timestampType: 'LogAppendTime' as const }]),
    ),
    latencyMs: { minMs: 0, maxMs: 5 },
  });
  // The seeds that find the planted bugs need their schedules, and no connection is silent here.
  cluster.dropsSilentConnections = false;
  const chance = runtime.fork('dice');
  const rng = new Rng(() => chance.random());
  const coverage = new Coverage();
  coverage.add(`ledger: ${plan.ledger.mode}`);
  coverage.add(`ledger: ${plan.ledger.groupProtocol} protocol`);
  const world = { plan, runtime, cluster, rng, coverage, firstDueMs: new Map(), activeAtMs: 0 };
  const violations = await runtime.runUntilSettled(live(world, db));
  return { violations, coverage };
}

async function live(world: PathWorld, db: PGlite): Promise<string[]> {
  const { plan, rng, runtime } = world;
  const { hasKeyFunction } = plan;
  const [shopData, ledgerData, bankData] = [
    new ServiceDatabase(db, 'shop', rng),
    new ServiceDatabase(db, 'ledger', rng),
    new ServiceDatabase(db, 'bank', rng),
  ];
  const provider = plan.hasCalls ? new Provider(world) : undefined;
  const reminders = new Reminders(world, shopData);
  const shop = new Service(world, {
    database: shopData,
    instances: plan.shopInstances,
    publishesTo: 'orders',
    hasKeyFunction,
  });
  const ledger = new Service(world, {
    database: ledgerData,
    instances: plan.ledger.instances,
    publishesTo: 'payouts',
    hasKeyFunction,
    consume: new Group(world, {
      plan: plan.ledger,
      topic: 'orders',
      database: ledgerData,
      publishFor: publishPayouts,
      slowBranch: publishLateFee,
      provider,
    }).join,
  });
  const bank = new Service(world, {
    database: bankData,
    instances: plan.bank.instances,
    hasKeyFunction,
    consume: new Group(world, { plan: plan.bank, topic: 'payouts', database: bankData }).join,
  });
  const services = [shop, ledger, bank];
  for (const service of services) {
    await service.database.create();
    await service.start();
  }
  for (const { database } of services) database.breakChance = 0.03;

  const faults = Promise.all([
    disturb(world, shop, { reminders }),
    disturb(world, ledger, { mode: plan.ledger.mode, provider }),
    disturb(world, bank, { mode: plan.bank.mode }),
  ]);
  const [keyless] = await Promise.all([placeOrders(world, shop, reminders, faults), faults]);

  const audit = async (): Promise<string[]> => {
    const { violations, ...delays } = await reminders.evidence();
    const rest = await evidenceOf(world, keyless, shopData, ledgerData, bankData);
    const found = auditPath({ ...rest, ...delays, charges: provider?.charges ?? null });
    return [...found, ...violations, ...(provider?.violations ?? [])];
  };
  const isBusy = async (): Promise<boolean> =>
    runtime.monotonicMs() - world.activeAtMs < quietMs || (await audit()).some((each) => each.startsWith('lost'));
  const deadlineMs = runtime.monotonicMs() + catchUpMs;
  while (runtime.monotonicMs() < deadlineMs && (await isBusy())) await sleep(world, 1_000);
  for (const service of services) await service.close();
  return audit();
}

async function evidenceOf(
  { cluster }: PathWorld,
  keyless: readonly string[],
  shop: ServiceDatabase,
  ledger: ServiceDatabase,
  bank: ServiceDatabase,
): Promise<Omit<PathEvidence, 'charges' | 'reminders' | 'delayed'>> {
  const valuesIn = (topic: string): string[] => cluster.records(topic).map(({ value }) => String(value));
  const committed = await shop.effects();
  const published = valuesIn('orders');
  const orders = cluster.records('orders').map(({ key, value }) => ({ series: String(key), event: String(value) }));
  return {
    orders: new Set([...keyless, ...committed, ...shop.lostEffects.filter((order) => published.includes(order))]),
    deliveries: [
      // An account's orders, each in a transaction of its own; and an order's payouts, which share one.
      ...orders.filter(({ event }) => committed.includes(event)),
      ...valuesIn('payouts').map((event) => ({ series: event.split(' ')[0]!, event })),
    ],
    bookings: await ledger.effects(),
    payouts: await bank.effects(),
    deadLetters: groups.flatMap((group) => valuesIn(failureTopicsOf(group)[2])),
  };
}

interface Disturbed {
  readonly mode?: DedupMode;
  /** These must know what a fault excuses. */
  readonly provider?: Provider | undefined;
  readonly reminders?: Reminders;
}

/** Failovers, deployments and kills, at random times. */
async function disturb(world: PathWorld, service: Service, { mode, provider, reminders }: Disturbed): Promise<void> {
  const { plan, rng, coverage, runtime } = world;
  const { database } = service;
  for (let count = 0; count < failovers; count++) {
    await sleep(world, rng.int(0, 500));
    reminders?.noteReplication();
    await database.replicate();
    for (let waits = 0; provider?.isBusy === false && waits < 20; waits++) await sleep(world, 100);
    if (provider?.isBusy)
      await (rng.chance(0.5) ? service.restartInstance() : service.killInstance((client) => provider.noteKill(client)));
    // Until there is something to lose, which the relay may then publish.
    const wanted = (await database.effects()).length + rng.int(1, 5);
    for (let waits = 0; waits < 12 && (await database.effects()).length < wanted; waits++) await sleep(world, 500);
    await sleep(world, rng.int(0, 1_500));
    if (!provider && rng.chance(0.3)) await service.restartInstance();
    if (mode === 'leases') continue;
    const replicated = provider ? await database.replicated() : [];
    coverage.add(`${database.schema}: effects lost in failovers`, await database.failOver());
    provider?.noteFailover(replicated);
    reminders?.noteFailover();
    // The group reads its topic and two retry topics.
    if (mode === 'keys') await service.rewind(3 * plan.partitions);
    else if (rng.chance(0.3)) await service.restartInstance();
    world.activeAtMs = runtime.monotonicMs();
  }
}
