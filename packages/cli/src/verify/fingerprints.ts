import { fingerprintOf } from '../model/fingerprint.ts';
import { indexInSorted, NumberList } from '../model/number-list.ts';

/** What makes two records of a topic the same event. The idempotency key alone would let one of two conflicting events hide the other. */
export interface Identity {
  readonly idempotencyKey: Buffer | null;
  readonly key: Buffer | null;
  /** The value's SHA-256, in hexadecimal. */
  readonly digest: string | null;
}

const ofEvent = ({ idempotencyKey, key, digest }: Identity): number =>
  fingerprintOf(`${idempotencyKey?.toString('base64')} ${key?.toString('base64')} ${digest}`);

/** A set of events, at eight bytes each. It is sorted at the first lookup, so add all events before that. */
export class Fingerprints {
  readonly #all = new NumberList();
  #isSorted = true;

  get size(): number {
    return this.#all.length;
  }

  add(event: Identity): void {
    this.#all.push(ofEvent(event));
    this.#isSorted = false;
  }

  has(event: Identity): boolean {
    if (!this.#isSorted) this.#all.view.sort();
    this.#isSorted = true;
    return indexInSorted(this.#all.view, ofEvent(event)) !== null;
  }
}
