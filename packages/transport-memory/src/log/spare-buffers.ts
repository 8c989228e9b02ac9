/** Node cuts smaller buffers out of slabs that it shares. */
const smallestBytes = 4_096;

/**
 * Buffers of batches that retention removed, for the batches that come. The engine collects its whole heap for every
 * dozen megabytes of new buffers: with records of 1 KiB that was a third of all time, the producer's included.
 */
export class SpareBuffers {
  readonly #limitBytes: number;
  readonly #byCapacity = new Map<number, ArrayBufferLike[]>();
  #heldBytes = 0;

  constructor(limitBytes: number) {
    this.#limitBytes = limitBytes;
  }

  copyOf(bytes: Uint8Array): Buffer {
    if (bytes.length < smallestBytes) return Buffer.from(bytes);
    const capacity = capacityFor(bytes.length);
    const spare = this.#byCapacity.get(capacity)?.pop();
    if (spare !== undefined) this.#heldBytes -= capacity;
    const copy = Buffer.from(spare ?? Buffer.allocUnsafeSlow(capacity).buffer, 0, bytes.length);
    copy.set(bytes);
    return copy;
  }

  /** Takes back what {@link copyOf} gave. Nobody may have a view of it. */
  release(copy: Buffer): void {
    if (copy.length < smallestBytes) return;
    if (this.#heldBytes > this.#limitBytes) {
      // They may all be of sizes that are not sent any more.
      this.#byCapacity.clear();
      this.#heldBytes = 0;
    }
    const capacity = capacityFor(copy.length);
    const spares = this.#byCapacity.get(capacity);
    if (spares === undefined) this.#byCapacity.set(capacity, [copy.buffer]);
    else spares.push(copy.buffer);
    this.#heldBytes += capacity;
  }
}

/** At most an eighth more, so that batches of nearly one size fit one another's buffers. */
function capacityFor(bytes: number): number {
  const step = 2 ** (28 - Math.clz32(bytes));
  return Math.ceil(bytes / step) * step;
}
