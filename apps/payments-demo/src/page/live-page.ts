import { isDeepStrictEqual } from 'node:util';
import type { LiveSource } from '@sendonce/explainer/live';
import type { FastifyPluginAsync } from 'fastify';
import { Lab, type LabOptions } from '../lab/lab.ts';
import type { PaymentSystem } from '../system/payment-system.ts';
import { pagePlugin } from './index.ts';

/** The page of a running system, whose producer has the hooks of `live`. */
export function livePage(
  system: PaymentSystem,
  live: LiveSource,
  options: Omit<LabOptions, 'system'>,
): Promise<FastifyPluginAsync> {
  reportLedger(system, live);
  const lab = new Lab({ system, announce: (say) => live.announce(say), ...options });
  reportCounts(lab, live);
  return pagePlugin(lab, live);
}

/** Each change gets its time in the trace, so that the page shows it when its animation gets there. */
function reportCounts(lab: Lab, live: LiveSource): void {
  let last = lab.counts();
  live.counted(last);
  lab.onChange(() => {
    const counts = lab.counts();
    if (!isDeepStrictEqual(counts, last)) live.counted(counts);
    if (!counts.hasGuards && counts.missing > last.missing)
      live.announce('Accepted, but not in Kafka. Without the outbox, nothing sends it again.');
    if (counts.missing < last.missing) live.announce('The missing payment has reached Kafka after all.');
    if (!counts.hasGuards && counts.extraCharges > last.extraCharges)
      live.announce('Without keys, nothing notices the repeat. The customer is charged again.');
    last = counts;
  });
}

/** The stage shows what the ledger took, and not how it comes that this is right. */
function reportLedger(system: PaymentSystem, live: LiveSource): void {
  const { events } = system;
  events.on('guards-switched', ({ areOn }) =>
    live.announce(areOn ? 'The guards are on: an outbox, and keys.' : 'The guards are off: no outbox, and no keys.'),
  );
  events.on('payment-applied', ({ amountMinor }) => live.paymentApplied(amountMinor / 100));
  events.on('consumer-crashed', () => live.announce('The ledger dies, just after it has booked a payment.'));
  events.on('message-outcome', ({ consumer, status, offset, firstOffset }) => {
    if (consumer !== 'ledger' || status !== 'duplicate') return;
    if (offset === firstOffset)
      live.announce('It is back, and reads the payment again. It knows the key, and skips it.');
    else live.announce('Stored twice. But the ledger knows the payment’s key, and books it once.');
  });
  events.on('payment-failed', ({ deliveryStatus, isCutOff }) => {
    // A crash has captions of its own, and fails its sends before the first of them.
    if (deliveryStatus === 'unknown' && !isCutOff && system.hasGuards)
      live.announce('Nobody knows whether the payment is stored, so the outbox sends it again.');
  });
}
