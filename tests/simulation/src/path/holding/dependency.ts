import type { Call } from '@sendonce/client';
import { sleep } from '../world.ts';
import type { HoldingWorld, LiveOrder } from './world.ts';

/** How long the provider of `outage.ts` takes while it is up. */
export const responseMs = 400;

/** The handler's call for an order of the course `dependent`. */
export async function callDependency(world: HoldingWorld, order: LiveOrder, call: Call): Promise<void> {
  const outage = world.outage!;
  await call('notify', async () => {
    outage.requests++;
    if (!outage.isDown) return sleep(world, responseMs);
    outage.failed.add(order);
    throw Object.assign(new Error('The provider responded 503.'), { retriable: true, status: 503 });
  });
}
