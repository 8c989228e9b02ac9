import type { ConsumerLogger } from '@sendonce/consumer';
import type { LeaseStore } from '@sendonce/consumer-dedup';
import type { PaymentsCluster } from '../cluster/payments-cluster.ts';
import type { Database } from '../database/database.ts';
import type { SystemEventEmitter } from '../events.ts';
import type { Format1Payments } from '../format-1-payments.ts';
import { readPayment } from '../payment.ts';
import { keyOf } from './ledger-consumer.ts';
import { PaymentConsumer, placeOf, type TelemetryHooks } from './payment-consumer.ts';

export interface NotificationConsumerOptions {
  readonly cluster: PaymentsCluster;
  /** Redis, or this process's memory. */
  readonly store: LeaseStore;
  readonly send: (paymentId: string) => Promise<void>;
  readonly format1: Format1Payments;
  readonly events: SystemEventEmitter;
  readonly telemetry: TelemetryHooks;
  readonly logger: ConsumerLogger;
}

/**
 * Tells the payer, once. What is sent can't join a transaction of ours, so the key is claimed with a lease, and marked after the effect:
 * a process that dies in between sends it twice (the crash table in docs/deduplication.md).
 */
export function createNotificationConsumer({ send, format1, events, ...options }: NotificationConsumerOptions) {
  return new PaymentConsumer({
    ...options,
    name: 'notifications',
    events,
    async handle(message) {
      const { paymentId } = readPayment(message.value);
      if (await format1.hasEffect('notifications', paymentId)) return () => {};
      await send(paymentId);
      return () => void events.emit('notification-sent', { paymentId, key: keyOf(message), ...placeOf(message) });
    },
    // The ledger refuses the same message and says so; nobody can be told of it.
    putAside: async () => {},
  });
}

/** Stands for a mail provider, which keeps its own list of what it sent. */
export function mailProvider(database: Database): (paymentId: string) => Promise<void> {
  return async (paymentId) => {
    await database.query('INSERT INTO notifications (payment_id) VALUES ($1)', [paymentId]);
  };
}
