/**
 * How long an event takes, and what it costs, in a service that gets a few orders a second or none. There an event mostly waits for the
 * relay, and polls can take more CPU than the orders' own transactions. The figures of a saturated service hide both.
 *
 * At low rates all services run at once, since they seldom want the CPU at the same moment, and taking turns would need many minutes for
 * enough events. At higher rates they take turns.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { seededRandom } from '@sendonce/test-services';
import { inTurn } from '../transactions/work.ts';
import { randomArrivals } from './callers.ts';
import { type LightResult, lightTable } from './light-report.ts';
import { type Build, type LightService, type Surroundings, startLightService } from './light-service.ts';
import type { TurnFigures } from './load.ts';

interface Plan extends Surroundings {
  readonly builds: readonly Build[];
  /** The orders a second of each step. */
  readonly rates: readonly number[];
  /** The length of a step without orders. The other steps' lengths are proportional to it. */
  readonly idleMs: number;
  readonly turns: number;
  readonly warmUpOrders: number;
}

const fleet = 10;
const isLow = (perSecond: number): boolean => perSecond < 10;
/** Services that run at once get the same arrivals, each this much later than the one before. */
const staggerMs = 137;
/** After orders, a relay polls more often for a while, and V8 compiles and collects. */
const restMsMax = 11_000;

export async function measureLightLoad(plan: Plan): Promise<void> {
  const { builds, rates, idleMs, warmUpOrders, isPooled } = plan;
  await using running = new AsyncDisposableStack();
  const services: LightService[] = [];
  for (const build of builds) services.push(await startLightService(build, 1, plan, running));
  for (const build of builds.filter(({ name }) => name === 'sendonce' && rates.some(isLow)))
    services.push(await startLightService(build, fleet, plan, running));
  for (const service of services) await service.takeTurn({ ms: 0, burst: warmUpOrders });

  for (const [step, perSecond] of rates.entries()) {
    if (rates[step - 1] !== 0) await sleep(Math.min(restMsMax, idleMs));
    const results = await (isLow(perSecond) ? runAtOnce : runInTurns)(services, perSecond, plan);
    const load = perSecond === 0 ? 'Idle: costs in a minute' : `Orders at ${perSecond} a second: costs for one event`;
    console.log(`\n${load}${isPooled ? ', behind PgBouncer' : ''}\n\n${lightTable(results)}`);
  }
}

function runAtOnce(services: readonly LightService[], perSecond: number, { idleMs }: Plan): Promise<LightResult[]> {
  const ms = perSecond === 0 ? idleMs : 1.5 * idleMs;
  const arrivalsMs = randomArrivals(perSecond, ms, seededRandom(1));
  return Promise.all(
    services.map(async (service, index) => {
      await sleep(index * staggerMs);
      return { ...service, turns: [await service.takeTurn({ ms, arrivalsMs })] };
    }),
  );
}

/** Only single instances run. By default a turn has five seconds, so that it includes work that recurs only every few seconds. */
async function runInTurns(services: readonly LightService[], perSecond: number, plan: Plan): Promise<LightResult[]> {
  const ms = plan.idleMs / 12;
  const results = services
    .filter(({ instances }) => instances === 1)
    .map((service) => ({ ...service, turns: [] as TurnFigures[] }));
  const random = seededRandom(1);
  for (let round = 0; round < plan.turns; round++) {
    const arrivalsMs = randomArrivals(perSecond, ms, random);
    for (const { takeTurn, turns } of inTurn(results, round)) turns.push(await takeTurn({ ms, arrivalsMs }));
  }
  return results;
}
