import { hash } from 'node:crypto';

/** What makes two records of a topic the same event. The idempotency key alone would let one of two conflicting events hide the other. */
export interface Identity {
  readonly idempotencyKey: Buffer | null;
  readonly key: Buffer | null;
  /** The value's SHA-256, in hexadecimal. */
  readonly digest: string | null;
}

/** Returns 52 bits of a text's hash, which a number holds exactly. */
export const fingerprintOf = (text: string): number => Number.parseInt(hash('sha256', text).slice(0, 13), 16);

const ofEvent = ({ idempotencyKey, key, digest }: Identity): number =>
  fingerprintOf(`${idempotencyKey?.toString('base64')} ${key?.toString('base64')} ${digest}`);

/** A set of events, at eight bytes each. It is sorted at the first lookup, so add all events before that. */
export class Fingerprints {
  #all = new Float64Array(16);
  #size = 0;
  #isSorted = true;

  get size(): number {
    return this.#size;
  }

  add(event: Identity): void {
    if (this.#size === this.#all.length) {
      const larger = new Float64Array(this.#size * 2);
      larger.set(this.#all);
      this.#all = larger;
    }
    this.#all[this.#size++] = ofEvent(event);
    this.#isSorted = false;
  }

  has(event: Identity): boolean {
    if (!this.#isSorted) this.#all.subarray(0, this.#size).sort();
    this.#isSorted = true;
    const wanted = ofEvent(event);
    let [low, high] = [0, this.#size];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#all[middle]! < wanted) low = middle + 1;
      else high = middle;
    }
    return low < this.#size && this.#all[low] === wanted;
  }
}
