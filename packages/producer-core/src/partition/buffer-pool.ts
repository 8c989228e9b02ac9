/** Capacities that are kept for reuse. A batch starts in the one that its partition filled last time, if memory is plentiful. */
const smallestBytes = 4 * 1024;
const growthFactor = 4;

// See rule C14 (backpressure).
/**
 * Batch buffers, bounded by `bufferMemory`. What counts is the capacity handed out, and what is held for callers
 * whose records wait outside a batch.
 */
export class BufferPool {
  readonly limitBytes: number;
  readonly largestPooledBytes: number;
  readonly #free = new Map<number, Buffer[]>();
  #freeBytes = 0;
  #usedBytes = 0;
  #hasFreed = false;
  #onFreed: () => void = () => {};

  constructor(limitBytes: number, batchSize: number) {
    this.limitBytes = limitBytes;
    this.largestPooledBytes = Math.min(batchSize, limitBytes);
  }

  /** Sets the callback that admits records waiting for memory. Called by {@link admitWaiters}. */
  whenFreed(onFreed: () => void): void {
    this.#onFreed = onFreed;
  }

  /** Offers memory freed since the last call to waiting records. Call only when no state is half updated. */
  admitWaiters(): void {
    if (!this.#hasFreed) return;
    this.#onFreed();
    this.#hasFreed = false;
  }

  get usedBytes(): number {
    return this.#usedBytes;
  }

  get availableBytes(): number {
    return this.limitBytes - this.#usedBytes;
  }

  /** A new batch's buffer. The records that `hintBytes` expects may never come, so they get room only in the first half of the memory. */
  acquireFirst(neededBytes: number, hintBytes: number): Buffer | null {
    const isPlentiful = (this.#usedBytes + this.#capacityFor(hintBytes)) * 2 <= this.limitBytes;
    return this.acquire(neededBytes, isPlentiful ? hintBytes : 0);
  }

  /**
   * A buffer of at least `neededBytes`, of `hintBytes` where there is room for it; `null` when memory is full. `replacedBytes` count
   * as room for the hint, and the caller must release a buffer of that size at once.
   */
  acquire(neededBytes: number, hintBytes: number, replacedBytes = 0): Buffer | null {
    let capacity = this.#capacityFor(Math.max(neededBytes, hintBytes));
    if (capacity > this.availableBytes + replacedBytes) {
      capacity = this.#capacityFor(neededBytes);
      if (capacity > this.availableBytes) {
        capacity = neededBytes;
        if (capacity > this.availableBytes) return null;
      }
    }
    this.#usedBytes += capacity;
    const free = this.#free.get(capacity);
    const buffer = free?.pop();
    if (buffer !== undefined) {
      this.#freeBytes -= capacity;
      return buffer;
    }
    if (this.#freeBytes + this.#usedBytes > this.limitBytes) this.#forgetFree();
    // Not from Node's shared slab: a reused buffer must own its memory.
    return Buffer.allocUnsafeSlow(capacity);
  }

  release(buffer: Buffer): void {
    const capacity = buffer.length;
    this.#usedBytes -= capacity;
    this.#hasFreed = true;
    if (capacity > this.largestPooledBytes || capacity !== this.#capacityFor(capacity)) return;
    // What waits for reuse and what is in use never exceed the limit together, so the process's memory has the same bound.
    if (this.#freeBytes + this.#usedBytes + capacity > this.limitBytes) return;
    const free = this.#free.get(capacity);
    if (free === undefined) this.#free.set(capacity, [buffer]);
    else free.push(buffer);
    this.#freeBytes += capacity;
  }

  /** Counts bytes that lie outside the pool's buffers: compressed batches, waiting records. */
  charge(bytes: number): void {
    this.#usedBytes += bytes;
  }

  discharge(bytes: number): void {
    this.#usedBytes -= bytes;
    this.#hasFreed = true;
  }

  #forgetFree(): void {
    this.#free.clear();
    this.#freeBytes = 0;
  }

  #capacityFor(bytes: number): number {
    if (bytes > this.largestPooledBytes) return bytes;
    let capacity = smallestBytes;
    while (capacity < bytes) capacity *= growthFactor;
    return Math.min(capacity, Math.max(this.largestPooledBytes, bytes));
  }
}
