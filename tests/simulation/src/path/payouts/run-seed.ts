import type { PGlite } from '@electric-sql/pglite';
import { createProducer } from '@sendonce/producer-core';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { createMemoryCluster, type TextRecord } from '@sendonce/transport-memory';
import { Coverage } from '../../coverage.ts';
import { Rng } from '../../rng.ts';
import { isConnectionLost, ServiceDatabase, useVirtualClock } from '../database.ts';
import { failureTopicsOf } from '../group.ts';
import type { PathResult } from '../run-seed.ts';
import { Service } from '../service.ts';
import { quiet, sleep } from '../world.ts';
import { auditPayouts } from './audit.ts';
import { Bank } from './bank.ts';
import { deadLetterTopic, groupId, Payer } from './payer.ts';
import { type PayoutsWorld, planPayouts } from './plan.ts';

const restarts = 5;
const catchUpMs = 600_000;
/** Longer than a night and a backoff, so that an event which still waits has run. */
const quietMs = 25_000;

/** Runs a wallet's outbox, `orders`, the payer's instances and the bank, on virtual time. */
export async function runPayoutsSeed(db: PGlite, seed: number): Promise<PathResult> {
  const plan = planPayouts(seed);
  const runtime = createSimulatedRuntime({ seed });
  using _clock = useVirtualClock(runtime);
  const { partitions } = plan;
  const cluster = createMemoryCluster({
    runtime: runtime.fork('cluster'),
    topics: Object.fromEntries(
      ['orders', ...failureTopicsOf(groupId)].map((topic) => [
        topic,
        { partitions, timestampType: 'LogAppendTime' as const },
      ]),
    ),
    latencyMs: { minMs: 0, maxMs: 5 },
  });
  const chance = runtime.fork('dice');
  const coverage = new Coverage();
  coverage.add(`${plan.store}, ${plan.failures}`);
  const world = { plan, runtime, cluster, rng: new Rng(() => chance.random()), coverage, activeAtMs: 0 };
  return { violations: await runtime.runUntilSettled(live(world, db)), coverage };
}

async function live(world: PayoutsWorld, db: PGlite): Promise<string[]> {
  const { plan, rng, runtime, cluster, coverage } = world;
  const [walletData, payerData] = [new ServiceDatabase(db, 'wallet', rng), new ServiceDatabase(db, groupId, rng)];
  const bank = new Bank(world);
  const payer = new Payer(world, payerData, bank);
  const wallet = new Service(world, { database: walletData, instances: 1, publishesTo: 'orders' });
  const { instances } = plan;
  const payers = new Service(world, { database: payerData, instances, publishesTo: 'orders', consume: payer.join });
  for (const service of [wallet, payers]) {
    await service.database.create();
    await service.start();
    service.database.breakChance = 0.02;
  }
  await Promise.all([placeOrders(world, wallet, bank), disturb(world, payers)]);

  const audit = async (): Promise<string[]> => [
    ...bank.violations,
    ...auditPayouts({
      orders: await walletData.effects(),
      payments: bank.payments,
      bookings: await payer.effects('booked'),
      refunds: await payer.effects('refunded'),
    }),
  ];
  await using operator = await createProducer({
    transport: cluster.transport(),
    runtime: runtime.fork('operator'),
    logger: quiet,
  });
  /** Mends the account, and sends the order again under its idempotency key. */
  const resend = async ({ key, value, headers }: TextRecord): Promise<void> => {
    bank.closedAccounts.delete(String(value));
    const own = Object.entries(headers).filter(([name]) => !/^(parked|delayed)-|^sendonce-(?!cause)/.test(name));
    await operator.send({ topic: 'orders', key, value, headers: Object.fromEntries(own) });
    world.activeAtMs = runtime.monotonicMs();
  };
  const resent = new Set<string>();
  const settle = async (): Promise<void> => {
    const deadlineMs = runtime.monotonicMs() + catchUpMs;
    do {
      await sleep(world, 3_000);
      for (const letter of cluster.records(deadLetterTopic)) {
        const position = `${letter.partition}:${letter.offset}`;
        if (resent.has(position)) continue;
        resent.add(position);
        coverage.add(`dead letters: ${letter.headers['parked-error-code'] ?? 'other'}`);
        await resend(letter);
      }
    } while (
      runtime.monotonicMs() < deadlineMs &&
      (runtime.monotonicMs() - world.activeAtMs < quietMs || (await audit()).some((each) => each.startsWith('lost')))
    );
  };
  await settle();
  // No copy may pay after a refund, although every account is open now.
  for (const record of cluster.records('orders')) await resend(record);
  await settle();
  for (const service of [wallet, payers]) await service.close();
  return audit();
}

async function placeOrders(world: PayoutsWorld, wallet: Service, bank: Bank): Promise<void> {
  const { plan, rng } = world;
  for (let index = 0; index < plan.orders; index++) {
    await sleep(world, rng.chance(0.7) ? 0 : rng.gapMs(4_000));
    const order = { topic: 'orders', key: `account-${rng.int(1, 8)}`, value: `order-${index}` };
    if (rng.chance(0.25)) bank.closedAccounts.add(order.value);
    const sendonce = await wallet.anyClient();
    await sendonce
      .transaction(async ({ client, publish }) => {
        await client.query(`INSERT INTO ${wallet.database.schema}.effects VALUES ($1)`, [order.value]);
        await publish(order);
      })
      .catch((error: unknown) => (isConnectionLost(error) ? undefined : Promise.reject(error)));
  }
}

async function disturb(world: PayoutsWorld, payers: Service): Promise<void> {
  const { rng, coverage } = world;
  for (let count = 0; count < restarts; count++) {
    await sleep(world, rng.int(500, 9_000));
    await (rng.chance(0.3) ? payers.restartInstance() : payers.killInstance(() => coverage.add('payer: kills')));
  }
}
