import type { LeaseStore } from '@sendonce/consumer-dedup';
import { positionOf, type SystemEventEmitter } from '../events.ts';
import type { Format1Payments } from '../format-1-payments.ts';
import { readPayment } from '../payment.ts';
import type { Provider } from '../provider.ts';
import { consuming, keyOf, type PaymentConsumer, retryOrRefuse } from './payment-consumer.ts';

/**
 * Notifies the payer, once. This consumer keeps its keys in `store`, where `call` records nothing: a process that dies between the
 * email and the key's mark repeats the request, and the provider recognises its idempotency key.
 */
export function notificationConsumer(
  store: LeaseStore,
  provider: Provider,
  format1: Format1Payments,
  events: SystemEventEmitter,
): PaymentConsumer<'redis'> {
  return {
    ...consuming,
    groupId: 'notifications',
    dedup: { ...consuming.dedup, store },
    async handle(message, { call }) {
      const { paymentId } = readPayment(message.value);
      if (await format1.hasEffect('notifications', paymentId)) return null;
      await call('mail', (request) => provider.mail(paymentId, request));
      return () => void events.emit('notification-sent', { paymentId, key: keyOf(message), ...positionOf(message) });
    },
    // The ledger records the refusal of the same message.
    onFailure: retryOrRefuse(async () => {}),
  };
}
