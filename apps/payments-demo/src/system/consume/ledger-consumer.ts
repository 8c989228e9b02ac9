import type { ConsumerLogger, ConsumerMessage } from '@sendonce/consumer';
import type { PaymentsCluster } from '../cluster/payments-cluster.ts';
import type { Database } from '../database/database.ts';
import type { SystemEventEmitter } from '../events.ts';
import type { Format1Payments } from '../format-1-payments.ts';
import { applyPayment, refuse } from '../ledger/ledger.ts';
import { readPayment, tryPaymentId } from '../payment.ts';
import { PaymentConsumer, placeOf, type TelemetryHooks } from './payment-consumer.ts';

export interface LedgerConsumerOptions {
  readonly cluster: PaymentsCluster;
  readonly database: Database;
  readonly format1: Format1Payments;
  readonly events: SystemEventEmitter;
  readonly telemetry: TelemetryHooks;
  readonly logger: ConsumerLogger;
}

/** Applies each payment once: its entries and its business key are committed together, or neither is. */
export function createLedgerConsumer({ database, format1, events, ...options }: LedgerConsumerOptions) {
  return new PaymentConsumer({
    ...options,
    name: 'ledger',
    store: database.keys,
    events,
    async handle(message, { client }) {
      const place = placeOf(message);
      const payment = readPayment(message.value);
      const { paymentId, from, to, amountMinor } = payment;
      if (await format1.hasEffect('entries', paymentId, client)) return () => {};
      const refusal = await applyPayment(client, payment);
      if (refusal === null) {
        const key = keyOf(message);
        return () => void events.emit('payment-applied', { paymentId, key, ...place, from, to, amountMinor });
      }
      await refuse(client, place, paymentId, refusal);
      return () => void events.emit('payment-refused', { paymentId, ...place, reason: refusal });
    },
    async putAside(message, reason) {
      const place = placeOf(message);
      const paymentId = tryPaymentId(message.value);
      await refuse(database, place, paymentId, reason);
      events.emit('payment-refused', { paymentId, ...place, reason });
    },
  });
}

/** The business key in the message's header, for events; the de-duplication reads it by itself. */
export function keyOf({ headers }: ConsumerMessage): string {
  return String(headers.get('idempotency-key') ?? '');
}
