// Buffers freed by retention are reused only if nobody read them, since readers get views.

/** Node allocates smaller buffers from a shared pool. */
const smallestBytes = 4_096;

/**
 * Recycles the buffers of batches deleted by retention. V8 runs a full GC for every dozen megabytes of new buffers,
 * which took a third of total time with 1 KiB records, including the producer's.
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

  /** Returns a buffer from {@link copyOf} to the pool. No view of it may remain. */
  release(copy: Buffer): void {
    if (copy.length < smallestBytes) return;
    if (this.#heldBytes > this.#limitBytes) {
      // The pooled sizes may no longer be in use.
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

/** Rounds up by at most an eighth, so that similar batches can share buffers. */
function capacityFor(bytes: number): number {
  const step = 2 ** (28 - Math.clz32(bytes));
  return Math.ceil(bytes / step) * step;
}
