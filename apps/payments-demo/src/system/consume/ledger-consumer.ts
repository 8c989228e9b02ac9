import type { Database } from '../database/database.ts';
import { positionOf, type SystemEventEmitter } from '../events.ts';
import type { Format1Payments } from '../format-1-payments.ts';
import { applyPayment, refusalOf, refuse } from '../ledger/ledger.ts';
import { readPayment, tryPaymentId } from '../payment.ts';
import type { Provider } from '../provider.ts';
import { consuming, keyOf, type PaymentConsumer, retryOrRefuse } from './payment-consumer.ts';

/**
 * Charges and applies each payment once. The charge cannot be rolled back, so it is a `call`, and comes before the transaction. The
 * entries and the business key are then committed together, or neither is.
 */
export function ledgerConsumer(
  database: Database,
  provider: Provider,
  format1: Format1Payments,
  events: SystemEventEmitter,
): PaymentConsumer<'postgres'> {
  return {
    ...consuming,
    groupId: 'ledger',
    async handle(message, { call, client }) {
      const position = positionOf(message);
      const payment = readPayment(message.value);
      const { paymentId, from, to, amountMinor } = payment;
      const charge = await call('charge', async (request) => {
        // Through the pool, since a statement on `client` must not precede a call. Inside it, where the handler holds no connection.
        if (await format1.hasEffect('entries', paymentId)) return null;
        const refusal = await refusalOf(database, payment);
        return { refusal, chargeId: refusal === null ? await provider.charge(payment, request) : null };
      });
      if (charge === null) return null;
      const { refusal } = charge;
      if (refusal === null) {
        await applyPayment(client, payment);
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
