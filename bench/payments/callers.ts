/** When a service gets its orders. */
import { setTimeout as sleep } from 'node:timers/promises';

const callers = 8;

/** Eight callers order as fast as they can, for at least `ms` and at least `events` times. */
export async function saturate(order: () => Promise<void>, ms: number, events: number): Promise<void> {
  const endMs = performance.now() + ms;
  let ordered = 0;
  const call = async (): Promise<void> => {
    while (performance.now() < endMs || ordered < events) {
      ordered++;
      await order();
    }
  };
  await Promise.all(Array.from({ length: callers }, call));
}

/** Orders at each of these times from now, without waiting for earlier orders. */
export async function pace(order: () => Promise<void>, arrivalsMs: readonly number[]): Promise<void> {
  const startMs = performance.now();
  const orders: Promise<void>[] = [];
  for (const arrivalMs of arrivalsMs) {
    const waitMs = startMs + arrivalMs - performance.now();
    if (waitMs > 0) await sleep(waitMs);
    orders.push(order());
  }
  await Promise.all(orders);
}

const countOf = (perSecond: number, ms: number): number => Math.ceil((perSecond * ms) / 1_000);

export const evenArrivals = (perSecond: number, ms: number): number[] =>
  Array.from({ length: countOf(perSecond, ms) }, (_, index) => (index * 1_000) / perSecond);

/** Returns Poisson arrivals of a fixed number. Even ones would keep step with a relay's polls, and always find it in the same state. */
export const randomArrivals = (perSecond: number, ms: number, random: () => number): number[] =>
  Array.from({ length: countOf(perSecond, ms) }, () => random() * ms).sort((a, b) => a - b);
