import { randomUUID } from 'node:crypto';
import type { ClientKey } from '../client-key.ts';
import type { RestartableClient } from '../crashes.ts';
import type { SystemEventEmitter } from '../events.ts';
import type { Guards } from '../guards.ts';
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
  /** The payments that are on their way to Kafka without an outbox. */
  readonly sending = new Set<string>();
  readonly #sendonce: RestartableClient;
  readonly #events: SystemEventEmitter;
  readonly #guards: Guards;

  constructor(sendonce: RestartableClient, events: SystemEventEmitter, guards: Guards) {
    this.#sendonce = sendonce;
    this.#events = events;
    this.#guards = guards;
  }

  /** @throws {PaymentError} */
  async pay(order: PaymentOrder, clientKey: ClientKey): Promise<Acceptance> {
    if (order.from === order.to) throw new SameAccountError();
    const hasOutbox = this.#guards.areOn;
    const newId = randomUUID();
    // Before the commit, so that a reconciliation never takes the payment for lost.
    if (!hasOutbox) this.sending.add(newId);
    const acceptance = await this.#sendonce
      .transaction(async ({ client, publish }) => {
        const { payment, isNew } = await new PaymentRequests(client).accept(clientKey, newId, order);
        if (!isSameOrder(payment, order)) throw new KeyReusedError();
        if (isNew && hasOutbox) await publish(paymentRecord(payment, clientKey));
        return { payment, replayed: !isNew };
      })
      .catch((error: unknown) => {
        this.sending.delete(newId);
        if (error instanceof UnknownAccountError) throw new AccountUnknownError(error.message);
        throw error instanceof PaymentError ? error : new UnavailableError(error);
      });
    const { payment, replayed } = acceptance;
    if (replayed) this.sending.delete(newId);
    else if (!hasOutbox) void this.#sendUnguarded(payment, clientKey);
    const isInOutbox = !replayed && hasOutbox;
    this.#events.emit('payment-accepted', { paymentId: payment.paymentId, key: clientKey.key, replayed, isInOutbox });
    return acceptance;
  }

  /** Sends after the commit, as a service without an outbox does. If this send fails, nothing repeats it. Do not copy it. */
  async #sendUnguarded(payment: Payment, clientKey: ClientKey): Promise<void> {
    try {
      await (await this.#sendonce.running()).producer.send(paymentRecord(payment, clientKey));
    } catch {
      // The producer's hooks report it as `payment-failed`.
    } finally {
      this.sending.delete(payment.paymentId);
    }
  }

  /** Releases without an outbox stored a request before they sent it. Completes those that they left pending. */
  async acceptPending(): Promise<void> {
    await this.#sendonce.transaction(async ({ client, publish }) => {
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
