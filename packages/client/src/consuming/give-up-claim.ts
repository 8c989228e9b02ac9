import type { CallRecords, Claim } from '@sendonce/postgres';
import { storedName } from './give-up-records.ts';

/**
 * The event's claim as `onGiveUp` gets it, from which other keys derive than for the handler. With the handler's call key, a provider would
 * take a refund for a repeat of the payment. And without a transaction, the failed handler's events have left, so consumers would take the
 * hook's events for their repeats. Providers and topics hold these keys, so the derivation must never change.
 */
export class GiveUpClaim implements Claim {
  readonly hasTransaction: boolean;
  readonly headers: Claim['headers'];
  readonly callRecords: CallRecords;
  readonly #claim: Claim;

  constructor(claim: Claim, callRecords: CallRecords) {
    this.hasTransaction = claim.hasTransaction;
    this.headers = claim.headers;
    this.callRecords = callRecords;
    this.#claim = claim;
  }

  get eventKey(): string {
    return this.#claim.eventKey;
  }

  nextKey(message: object | undefined, subject: string): string | null {
    return this.#claim.nextKey(message, storedName(subject));
  }

  callKey(name: string): string {
    return this.#claim.callKey(storedName(name));
  }

  causeOf(message: object | undefined): string | null {
    return this.#claim.causeOf(message);
  }

  isHandling(topic: string, idempotencyKey: string | Uint8Array): boolean {
    return this.#claim.isHandling(topic, idempotencyKey);
  }
}
