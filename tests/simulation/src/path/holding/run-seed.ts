import type { PGlite } from '@electric-sql/pglite';
import { createProducer, type Producer, type ProducerRecord } from '@sendonce/producer-core';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { Coverage } from '../../coverage.ts';
import { Rng } from '../../rng.ts';
import { ServiceDatabase, useVirtualClock } from '../database.ts';
import { Provider } from '../provider.ts';
import type { PathResult } from '../run-seed.ts';
import { quiet, sleep } from '../world.ts';
import { auditHolding, type HoldingEvidence, type Order, type Outcome, stalled } from './audit.ts';
import { faults } from './faults.ts';
import { Fleet } from './fleet.ts';
import { skip } from './operator.ts';
import { playOutage } from './outage.ts';
import { planHolding } from './plan.ts';
import { deadLetterTopic, type EarlierRelease, type HoldingWorld, type LiveOrder, topic } from './world.ts';

/** Longer than a consumer takes to notice a failover on an idle partition. */
const quietMs = 7_000;
const catchUpMs = 600_000;
/** Two starts make an order a suspect, and three more make it the culprit. The operator skips it after a further one. */
const crashesBeforeSkip = 6;

/** Runs a group with `holdKeys` on clients and virtual time, with orders that fail for long, through the faults of `faults.ts`. */
export async function runHoldingSeed(
  db: PGlite,
  seed: number,
  earlier: EarlierRelease | null = null,
): Promise<PathResult> {
  const plan = planHolding(seed, earlier !== null);
  const runtime = createSimulatedRuntime({ seed });
  using _clock = useVirtualClock(runtime);
  const options = { partitions: plan.partitions, timestampType: 'LogAppendTime' as const };
  const cluster = createMemoryCluster({
    runtime: runtime.fork('cluster'),
    topics: { [topic]: options, [deadLetterTopic]: options },
    latencyMs: { minMs: 0, maxMs: 5 },
    groupMinSessionTimeoutMs: 0,
  });
  // The seeds that find the planted bugs need their schedules, and no connection is silent here.
  cluster.dropsSilentConnections = false;
  const chance = runtime.fork('dice');
  const rng = new Rng(() => chance.random());
  const base = { runtime, cluster, rng, coverage: new Coverage(), activeAtMs: 0 };
  const world: HoldingWorld = {
    ...base,
    plan,
    database: new ServiceDatabase(db, 'ledger', rng),
    provider: plan.hasCalls ? new Provider(base) : null,
    earlier,
    orders: new Map(),
    drops: [],
    disruptions: [],
    outage: null,
  };
  return { violations: await runtime.runUntilSettled(live(world)), coverage: world.coverage };
}

async function live(world: HoldingWorld): Promise<string[]> {
  const { plan, rng, runtime, cluster, database, coverage, orders, provider } = world;
  await database.create();
  const fleet = new Fleet(world);
  await fleet.add();
  database.breakChance = plan.breakChance;
  await using producer = await createProducer({
    transport: cluster.transport(),
    runtime: runtime.fork('shop'),
    logger: quiet,
  });
  const send = (account: string | null = null): Promise<void> => sendOrders(world, producer, account);

  /** Returns the orders that are still stalled at the deadline. */
  const catchUp = async (isFailing: (order: Order) => boolean): Promise<Order[]> => {
    for (const deadlineMs = runtime.monotonicMs() + catchUpMs; ; await fleet.runFor(2_000)) {
      const left = stalled(await evidenceOf(world), isFailing);
      if (left.length === 0 || runtime.monotonicMs() > deadlineMs) return left;
      await skipFatal(world);
    }
  };

  for (const fault of plan.faults) {
    await send();
    await fleet.runFor(rng.pick([1, 300, 2_500]));
    await skipFatal(world);
    coverage.add(`faults: ${fault}`);
    if (fleet.members.some(({ waiting }) => waiting.length > 0)) coverage.add(`faults while keys wait: ${fault}`);
    await faults[fault]({ world, fleet, send });
  }

  await fleet.remove(fleet.members.filter(({ isRolledBack }) => isRolledBack));
  await fleet.runFor(quietMs);
  const isFailing = ({ name, course }: Order): boolean =>
    (course === 'waiting' || course === 'poison') && !orders.get(name)!.isFixed;
  const unfinished = await catchUp(isFailing);

  for (const order of orders.values()) {
    if (order.course === 'waiting') order.isFixed = true;
    if (order.course === 'poison' && !order.isSkipped) await skip(world, order);
  }
  const isCaughtUp = unfinished.length === 0 && (await catchUp(() => false)).length === 0;
  const sendDependent = (account: string) => sendOrder(world, producer, { account, course: 'dependent' });
  const ofOutage =
    isCaughtUp && plan.outage ? await playOutage({ world, fleet, send: sendDependent }, plan.outage) : [];
  await fleet.remove(fleet.members);

  const charges = provider?.charges ?? [];
  return [
    ...unfinished.map(({ name }) => `stalled or lost while other keys wait: ${name}`),
    ...ofOutage,
    ...auditHolding(await evidenceOf(world)),
    ...charges.flatMap((name, at) => (charges.indexOf(name) < at ? `repeated charge: ${name}` : [])),
    ...(provider?.violations ?? []),
  ];
}

async function sendOrders(world: HoldingWorld, producer: Producer, firstAccount: string | null): Promise<void> {
  const { rng } = world;
  for (let index = 0, count = rng.int(2, 5); index < count; index++) {
    if (index > 0) await sleep(world, rng.chance(0.6) ? 0 : rng.gapMs(200));
    const isGiven = index === 0 && firstAccount !== null;
    const order = await sendOrder(
      world,
      producer,
      isGiven ? { account: firstAccount, course: 'good' } : nextOrder(world),
    );
    if (order.course === 'good' && order.account !== null && rng.chance(0.1)) await producer.send(recordOf(order));
  }
}

async function sendOrder(
  { orders, coverage }: HoldingWorld,
  producer: Producer,
  { account, course }: Pick<Order, 'account' | 'course'>,
): Promise<LiveOrder> {
  const name = `order-${String(orders.size).padStart(2, '0')}`;
  const { partition, offset, timestamp } = await producer.send(recordOf({ name, account }));
  const state = { attempts: 0, isFixed: false, isSkipped: false, isExpired: false };
  const order = { name, account, partition, offset: Number(offset), timestamp, course, ...state };
  orders.set(name, order);
  coverage.add(`orders: ${course}`);
  return order;
}

function recordOf({ name, account }: Pick<Order, 'name' | 'account'>): ProducerRecord {
  return { topic, key: account, value: name, headers: { 'idempotency-key': name } };
}

function nextOrder({ plan, rng, orders }: HoldingWorld): Pick<Order, 'account' | 'course'> {
  // One account waits early, with an order behind the failing one, so that most faults meet a held key.
  if (orders.size === 1 || orders.size === 2)
    return { account: 'account-0', course: orders.size === 1 ? 'waiting' : 'good' };
  if (plan.hasFatalOrder && orders.size === 12) return { account: 'account-fatal', course: 'fatal' };
  const sent = [...orders.values()];
  const course = rng.pick(plan.courses);
  // An order can overtake only a recent one.
  if (sent.length > 5 && rng.chance(0.3)) return { account: rng.pick(sent.slice(-3)).account, course };
  return { account: rng.chance(0.1) ? null : `account-${rng.int(1, plan.accounts)}`, course };
}

async function skipFatal(world: HoldingWorld): Promise<void> {
  for (const order of world.orders.values())
    if (order.course === 'fatal' && order.attempts >= crashesBeforeSkip && !order.isSkipped) await skip(world, order);
}

async function evidenceOf({ cluster, database, orders, drops, disruptions }: HoldingWorld): Promise<HoldingEvidence> {
  const letters = cluster
    .records(deadLetterTopic)
    .map(({ value, timestamp }): Outcome => ({ order: String(value), kind: 'dead letter', atMs: timestamp }));
  const outcomes = [...(await database.notes<Outcome>()), ...letters, ...drops];
  return { orders: [...orders.values()], outcomes, disruptions };
}
