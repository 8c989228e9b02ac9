/** One process of a service under a light load. It has either the instance whose relay is active, or all those on standby. */
import { setTimeout as sleep } from 'node:timers/promises';
import { serveTurns } from '../side-by-side/turns.ts';
import { pace, saturate } from './callers.ts';
import { nthOrder } from './order.ts';
import type { Figures } from './report.ts';
import { businessTables, insertInvoice } from './service.ts';
import { createPool, setUp } from './setup.ts';
import { lightSubjects } from './subjects.ts';

/** A turn lasts at least `ms`. Its orders are a `burst` of that many, and one at each of `arrivalsMs`. */
export interface LightTurn {
  readonly ms: number;
  readonly burst?: number;
  readonly arrivalsMs?: readonly number[];
}

process.once('disconnect', () => process.exit(0));
const { name, meter, standbys, ...parts } = await setUp(businessTables);
const instances = await Promise.all(
  Array.from({ length: standbys ?? 1 }, (_, index) => {
    const pool = index === 0 ? parts.pool : meter.watch(createPool(parts.url));
    return lightSubjects[name]!({ ...parts, pool, book: insertInvoice });
  }),
);
while (instances.some((instance) => instance.relayState?.() === 'starting')) await sleep(20);

/** A standby that had taken over the lease would send its own orders at once, and so improve the figures. */
function checkRelays(): void {
  const expected = standbys === undefined ? 'active' : 'standby';
  for (const instance of instances) {
    const state = instance.relayState?.() ?? expected;
    if (state !== expected) throw new Error(`A relay is ${state}, and should be ${expected}.`);
  }
}

let ordered = 0;
const order = (): Promise<void> => instances[ordered % instances.length]!.accept(nthOrder(ordered++));

checkRelays();
await serveTurns(async ({ ms, burst = 0, arrivalsMs = [] }: LightTurn): Promise<Figures> => {
  const before = ordered;
  const costs = await meter.measure(async () => {
    await Promise.all([saturate(order, 0, burst), pace(order, arrivalsMs), sleep(ms)]);
  });
  checkRelays();
  return { ...costs, events: ordered - before };
});
