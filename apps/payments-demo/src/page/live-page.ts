import { isDeepStrictEqual } from 'node:util';
import type { LiveSource } from '@sendonce/explainer/live';
import type { FastifyPluginAsync } from 'fastify';
import { Lab, type LabOptions } from '../lab/lab.ts';
import type { SystemEventEmitter } from '../system/events.ts';
import type { PaymentSystem } from '../system/payment-system.ts';
import { pagePlugin } from './index.ts';

/** The page of a running system, whose producer has the hooks of `live`. */
export function livePage(
  system: PaymentSystem,
  live: LiveSource,
  options: Omit<LabOptions, 'system'>,
): FastifyPluginAsync {
  reportLedger(system.events, live);
  const lab = new Lab({ system, ...options });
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
    last = counts;
  });
}

/** The stage shows what the ledger took, and not how it comes that this is right. */
function reportLedger(events: SystemEventEmitter, live: LiveSource): void {
  events.on('payment-applied', ({ amountMinor }) => live.paymentApplied(amountMinor / 100));
  events.on('consumer-crashed', () => live.announce('The ledger dies, just after it has booked a payment.'));
  events.on('message-outcome', ({ consumer, status, offset, firstOffset }) => {
    if (consumer !== 'ledger' || status !== 'duplicate') return;
    if (offset === firstOffset)
      live.announce('It is back, and reads the payment again. It knows the key, and skips it.');
    else live.announce('Stored twice. But the ledger knows the payment’s key, and books it once.');
  });
  events.on('payment-failed', ({ deliveryStatus }) => {
    if (deliveryStatus === 'unknown')
      live.announce('Its time is up, and nobody knows whether it is stored: the outbox sends it again.');
  });
}
