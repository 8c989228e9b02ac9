import type { Client, ConsumerMessage, OutgoingEvent, TransactionContext } from '@sendonce/client';
import { interestOf, payoutsOf } from './audit.ts';
import { noteDue, type PathWorld } from './world.ts';

export type Publishing = Pick<TransactionContext, 'client' | 'publish'>;

const interestDelayMs = 1_500;

/** Publishes an event in a savepoint and rolls that back. The audit reports it if it has an effect. */
export async function publishAndUndo({ client, publish }: Publishing, event: OutgoingEvent): Promise<void> {
  await client.query('SAVEPOINT draft');
  await publish({ ...event, value: `draft of ${event.value}` });
  await client.query('ROLLBACK TO SAVEPOINT draft');
}

/** The ledger's events. Apart from a trace header, they depend on the order alone, since a repeat must publish the same. */
export async function publishPayouts(
  world: PathWorld,
  { key, value }: ConsumerMessage,
  context: Publishing,
): Promise<void> {
  const order = String(value);
  const spanId = world.runtime.wallClockMs().toString(16).padStart(16, '0');
  const headers = { traceparent: `00-${'1'.repeat(32)}-${spanId}-01` };
  const eventOf = (payout: string): OutgoingEvent => ({ topic: 'payouts', key, value: payout, headers });
  for (const interest of interestOf(order)) {
    noteDue(world, interest, interestDelayMs);
    await context.publish({ ...eventOf(interest), delayMs: interestDelayMs });
  }
  const [first, ...rest] = payoutsOf(order).map(eventOf);
  await context.publish(first!);
  if (/[16]$/.test(order)) await publishAndUndo(context, first!);
  await context.publish(rest);
}

/** A branch that goes on after its handler has failed. The retry publishes every payout, so the audit reports this one if it has an effect. */
export async function publishLateFee(
  world: PathWorld,
  { key, value }: ConsumerMessage,
  sendonce: Client,
): Promise<void> {
  world.coverage.add(`branches that outlive a failure: ${world.plan.ledger.mode}`);
  await sendonce.publish({ topic: 'payouts', key, value: `${value} fee` });
}
