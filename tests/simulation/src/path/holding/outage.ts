/**
 * The last act of some seeds: a provider is down for all keys, the members may be killed meanwhile, and the provider returns. The audit
 * checks that the outcomes are right. This act also checks what they cost: the requests to the provider while it is down, the time of the
 * catch-up, and whether `health()` reports the lag that the handlers have really left.
 */
import { responseMs } from './dependency.ts';
import type { Fleet } from './fleet.ts';
import type { OutagePlan } from './plan.ts';
import type { HoldingWorld, LiveOrder, Outage } from './world.ts';

const concurrency = 10;
const orderCount = 120;
/** Every so many orders is of one busy account, which still has a backlog when the others have finished. */
const busyEvery = 6;
const requestsPerSecondMax = 5;
const measureMs = 10_000;
/** The longest backoff of an outage with its jitter, and the search for a crashing message with its last run. */
const allowedDelayMs = 6_000 + 6_000;
const workMs = (orderCount / concurrency + orderCount / busyEvery) * responseMs;
const sampleMs = 500;
const giveUpMs = 120_000;

interface Scene {
  readonly world: HoldingWorld;
  readonly fleet: Fleet;
  send(account: string): Promise<LiveOrder>;
}

/** Returns the violations. */
export async function playOutage({ world, fleet, send }: Scene, { kills }: OutagePlan): Promise<string[]> {
  const { runtime, coverage, database, plan } = world;
  const outage: Outage = { concurrency, isDown: true, requests: 0, failed: new Set(), finished: new Set() };
  const violations: string[] = [];
  world.outage = outage;
  database.breakChance = 0;
  await fleet.remove(fleet.members);
  await fleet.runFor(10_000);
  const orders: LiveOrder[] = [];
  for (let nth = 0; nth < orderCount; nth++)
    orders.push(await send(nth % busyEvery === 0 ? 'busy' : `customer-${nth}`));

  const lag = new LagCheck(fleet, outage, orders);
  /** Lets time pass until `isDone`, and resolves with how long that took. */
  const runUntil = async (isDone: (elapsedMs: number) => boolean): Promise<number> => {
    const fromMs = runtime.monotonicMs();
    const elapsedMs = (): number => runtime.monotonicMs() - fromMs;
    while (!isDone(elapsedMs()) && elapsedMs() < giveUpMs) {
      await fleet.runFor(sampleMs);
      coverage.add('lags compared', lag.sample());
    }
    return elapsedMs();
  };
  const untilAssigned = () => runUntil(() => fleet.members.flatMap(({ lags }) => lags).length === plan.partitions);

  await runUntil((ms) => ms >= measureMs);
  const before = outage.requests;
  const measuredMs = await runUntil((ms) => ms >= measureMs);
  const rate = ((outage.requests - before) / measuredMs) * 1_000;
  if (rate > requestsPerSecondMax * plan.members)
    violations.push(`flooded provider: ${rate.toFixed(1)} requests a second while it was down`);

  for (let nth = 1; nth <= kills; nth++) {
    for (const member of fleet.members) member.kill();
    coverage.add('kills during an outage');
    // The last members start after the provider has returned, so that a search for a crashing message meets the whole backlog.
    outage.isDown = nth < kills;
    await untilAssigned();
    if (outage.isDown) await runUntil((ms) => ms >= 2_000);
  }
  outage.isDown = false;
  const catchUpMs = await runUntil(() => outage.finished.size === orders.length);
  if (catchUpMs > allowedDelayMs + workMs)
    violations.push(
      `slow catch-up: ${outage.finished.size} orders in ${Math.round(catchUpMs)} ms after ${kills} kills`,
    );
  coverage.add('outages of all keys');
  return [...violations, ...lag.violations.values()];
}

/** Compares each partition's reported lag with its unfinished orders, apart from those of accounts whose first one has failed. */
class LagCheck {
  /** The first wrong lag of each partition. */
  readonly violations = new Map<number, string>();
  readonly #fleet: Fleet;
  readonly #outage: Outage;
  readonly #orders: readonly LiveOrder[];
  /** The partitions whose last sample differed. One such sample may have fallen between a commit and its response. */
  #differing = new Set<number>();

  constructor(fleet: Fleet, outage: Outage, orders: readonly LiveOrder[]) {
    this.#fleet = fleet;
    this.#outage = outage;
    this.#orders = orders;
  }

  /** Returns how many lags it has compared. */
  sample(): number {
    const { failed, finished } = this.#outage;
    const unfinished = this.#orders.filter((order) => !finished.has(order));
    const accounts = [...Map.groupBy(unfinished, ({ account }) => account).values()];
    const left = accounts.filter(([first]) => !failed.has(first!)).flat();
    const reported = this.#fleet.members.flatMap(({ lags }) => lags);
    const differing = new Set<number>();
    for (const { partition, lag } of reported) {
      const truth = left.filter((order) => order.partition === partition).length;
      if (lag === truth) continue;
      differing.add(partition);
      if (this.#differing.has(partition) && !this.violations.has(partition))
        this.violations.set(partition, `wrong lag: ${lag} in partition ${partition}, with ${truth} orders left`);
    }
    this.#differing = differing;
    return reported.length;
  }
}
