import type { Database } from '../database/database.ts';
import { positionOf, type SystemEventEmitter } from '../events.ts';
import type { Format1Payments } from '../format-1-payments.ts';
import { applyPayment, refuse } from '../ledger/ledger.ts';
import { readPayment, tryPaymentId } from '../payment.ts';
import { consuming, keyOf, type PaymentConsumer, retryOrRefuse } from './payment-consumer.ts';

/** Applies each payment once: its entries and its business key are committed together, or neither is. */
export function ledgerConsumer(
  database: Database,
  format1: Format1Payments,
  events: SystemEventEmitter,
): PaymentConsumer<'postgres'> {
  return {
    ...consuming,
    groupId: 'ledger',
    async handle(message, { client }) {
      const position = positionOf(message);
      const payment = readPayment(message.value);
      const { paymentId, from, to, amountMinor } = payment;
      if (await format1.hasEffect('entries', paymentId, client)) return null;
      const refusal = await applyPayment(client, payment);
      if (refusal === null) {
        const key = keyOf(message);
        return () => void events.emit('payment-applied', { paymentId, key, ...position, from, to, amountMinor });
      }
      await refuse(client, position, paymentId, refusal);
      return () => void events.emit('payment-refused', { paymentId, ...position, reason: refusal });
    },
    onFailure: retryOrRefuse(async (message, reason) => {
      const position = positionOf(message);
      const paymentId = tryPaymentId(message.value);
      await refuse(database, position, paymentId, reason);
      events.emit('payment-refused', { paymentId, ...position, reason });
    }),
  };
}
