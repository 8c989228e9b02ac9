import type { LeaseStore } from '@sendonce/consumer-dedup';
import type { Database } from '../database/database.ts';
import { positionOf, type SystemEventEmitter } from '../events.ts';
import type { Format1Payments } from '../format-1-payments.ts';
import { readPayment } from '../payment.ts';
import { consuming, keyOf, type PaymentConsumer, retryOrRefuse } from './payment-consumer.ts';

type SendMail = (paymentId: string) => Promise<void>;

/**
 * Notifies the payer, once. An email can't join a transaction, so its key is claimed with a lease in `store` and marked after the effect:
 * a process that dies in between sends it twice (the crash table in docs/reference/deduplication.md).
 */
export function notificationConsumer(
  store: LeaseStore,
  send: SendMail,
  format1: Format1Payments,
  events: SystemEventEmitter,
): PaymentConsumer<'redis'> {
  return {
    ...consuming,
    groupId: 'notifications',
    dedup: { ...consuming.dedup, store },
    async handle(message) {
      const { paymentId } = readPayment(message.value);
      if (await format1.hasEffect('notifications', paymentId)) return null;
      await send(paymentId);
      return () => void events.emit('notification-sent', { paymentId, key: keyOf(message), ...positionOf(message) });
    },
    // The ledger records the refusal of the same message.
    onFailure: retryOrRefuse(async () => {}),
  };
}

/** Stands for a mail provider, which keeps its own list of what it sent. */
export function mailProvider(database: Database): SendMail {
  return async (paymentId) => {
    await database.query('INSERT INTO notifications (payment_id) VALUES ($1)', [paymentId]);
  };
}
