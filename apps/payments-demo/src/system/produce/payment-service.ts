import { randomUUID } from 'node:crypto';
import type { Client } from '@sendonce/client';
import type { ClientKey } from '../client-key.ts';
import type { SystemEventEmitter } from '../events.ts';
import { type Payment, type PaymentOrder, paymentRecord } from '../payment.ts';
import {
  AccountUnknownError,
  KeyReusedError,
  PaymentError,
  SameAccountError,
  UnavailableError,
} from './payment-errors.ts';
import { PaymentRequests, UnknownAccountError } from './payment-requests.ts';

export interface Acceptance {
  readonly payment: Payment;
  /** The same request had been accepted before. */
  readonly replayed: boolean;
}

/**
 * Takes payments in. The request and its record commit in one transaction, and the outbox's relay sends the record, so an accepted
 * payment reaches Kafka whatever fails afterwards. A client that got no response repeats the request with the same key.
 */
export class PaymentService {
  readonly #transaction: Client['transaction'];
  readonly #events: SystemEventEmitter;

  constructor(transaction: Client['transaction'], events: SystemEventEmitter) {
    this.#transaction = transaction;
    this.#events = events;
  }

  /** @throws {PaymentError} */
  async pay(order: PaymentOrder, clientKey: ClientKey): Promise<Acceptance> {
    if (order.from === order.to) throw new SameAccountError();
    const acceptance = await this.#transaction(async ({ client, publish }) => {
      const { payment, isNew } = await new PaymentRequests(client).accept(clientKey, randomUUID(), order);
      if (!isSameOrder(payment, order)) throw new KeyReusedError();
      if (isNew) await publish(paymentRecord(payment, clientKey));
      return { payment, replayed: !isNew };
    }).catch((error: unknown) => {
      if (error instanceof UnknownAccountError) throw new AccountUnknownError(error.message);
      throw error instanceof PaymentError ? error : new UnavailableError(error);
    });
    const { payment, replayed } = acceptance;
    this.#events.emit('payment-accepted', { paymentId: payment.paymentId, key: clientKey.key, replayed });
    return acceptance;
  }

  /** Releases without an outbox stored a request before they sent it. Completes those that they left pending. */
  async acceptPending(): Promise<void> {
    await this.#transaction(async ({ client, publish }) => {
      const unapplied = await new PaymentRequests(client).acceptPending();
      await publish(unapplied.map((request) => paymentRecord(request.payment, request)));
    });
  }
}

function isSameOrder(one: PaymentOrder, other: PaymentOrder): boolean {
  return (
    one.from === other.from &&
    one.to === other.to &&
    one.amountMinor === other.amountMinor &&
    one.currency === other.currency
  );
}
