import { setTimeout as sleep } from 'node:timers/promises';
import type { Producer } from '@sendonce/producer-core';
import type { PaymentRequest } from './payment.ts';

const accounts = 100;
const retryPauseMs = 300;
const requestTimeoutMs = 15_000;
/** Clients wait while so many payments are under way, so that a slow machine builds no backlog. */
const maxUnderWay = 300;
const approvalEvery = 37;

/** Clients that pay, and send the same request to the next instance until it is accepted. */
export class Clients {
  /** The IDs that the service returned. */
  readonly accepted: string[] = [];
  readonly wrongResponses: string[] = [];
  /** Payments that another application has stored in Kafka once more. */
  resent = 0;
  #started = 0;
  readonly #urls: readonly string[];
  readonly #other: Producer;

  constructor(urls: readonly string[], other: Producer) {
    this.#urls = urls;
    this.#other = other;
  }

  /** Starts `rate` payments a second while `work` runs, and resolves when all of them are accepted. */
  async payDuring(rate: number, progress: { readonly completed: number }, work: () => Promise<void>): Promise<void> {
    const open = new Set<Promise<void>>();
    const timer = setInterval(() => {
      if (this.#started - progress.completed >= maxUnderWay + this.#started / approvalEvery) return;
      const paying: Promise<void> = this.#pay(++this.#started).finally(() => open.delete(paying));
      open.add(paying);
    }, 1_000 / rate);
    await work().finally(() => clearInterval(timer));
    await Promise.all(open);
  }

  async #pay(number: number): Promise<void> {
    const request: PaymentRequest = {
      key: `payment-${number}`,
      method: number % 2 === 0 ? 'card' : 'transfer',
      account: `account-${number % accounts}`,
      amount: 1 + (number % 500),
      needsApproval: number % approvalEvery === 0,
    };
    const id = await this.#post(request, number >> 1);
    this.accepted.push(id);
    // As a client does that has lost the response.
    if (number % 11 === 0 && (await this.#post(request, number)) !== id)
      this.wrongResponses.push(`${request.key} got another ID when it was repeated`);
    // As an application does that was restarted and has forgotten. Only a transfer's event has a key that it can know.
    if (number % 26 !== 1) return;
    const value = JSON.stringify({ ...request, id });
    const record = { topic: 'payments', key: request.account, value, headers: { 'idempotency-key': id } };
    if (await this.#other.send(record).catch(() => null)) this.resent++;
  }

  async #post(request: PaymentRequest, firstTurn: number): Promise<string> {
    for (let turn = firstTurn; ; turn++) {
      try {
        const url = `${this.#urls[turn % this.#urls.length]}/payments`;
        const signal = AbortSignal.timeout(requestTimeoutMs);
        const response = await fetch(url, { method: 'POST', body: JSON.stringify(request), signal });
        const body = await response.text();
        if (response.ok) return JSON.parse(body) as string;
        if (response.status !== 503) this.wrongResponses.push(`${request.key}: ${response.status} ${body}`);
      } catch {
        // No response came, so the payment may or may not be accepted.
      }
      // Unreferenced, so that a run that has failed can end.
      await sleep(retryPauseMs, undefined, { ref: false });
    }
  }
}
