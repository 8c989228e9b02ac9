// A batch that must be retried stays at the front of its partition's queue, with its sequence numbers (rules C3, C4).
//
// Suppose that the broker has stored the sequence numbers 0 to 9. A (10 to 12) and B (13 and 14) are in flight, C is
// queued, and A fails. If A went to the back of the queue, C would be sent first, as 15. The broker expects 10, so it
// would reject both B and C. If A got new numbers instead, and its first attempt had been stored after all, the broker
// would store it a second time.
//
// Java's producer removes a batch from its deque to send it, and inserts a failed one again in sequence order. Here a
// batch stays in its place while it is in flight, so there is no order to restore:
//
//     A 10-12, retrying | B 13-14, in flight | C, closed | D, open
//     <------------ sequenced -------------> <------ unsent ----->
//
// `Partition.next` searches from the front, so it finds A before C. Assigning or releasing sequence numbers only moves
// the boundary between the two parts.

import type { ProducerBatch } from './batch.ts';
import type { BufferPool } from './buffer-pool.ts';

/**
 * A partition's batches, oldest first. Those with sequence numbers (the sequenced ones) come first, from the oldest whose delivery status
 * still matters. So some of them may already be acknowledged, or have failed with an unknown status.
 */
export class BatchQueue {
  readonly #batches: ProducerBatch[] = [];
  #sequencedCount = 0;
  readonly #memory: BufferPool;

  constructor(memory: BufferPool) {
    this.#memory = memory;
  }

  get all(): readonly ProducerBatch[] {
    return this.#batches;
  }

  /** How many batches, counted from the oldest, have sequence numbers. */
  get sequencedCount(): number {
    return this.#sequencedCount;
  }

  get sequenced(): readonly ProducerBatch[] {
    return this.#batches.slice(0, this.#sequencedCount);
  }

  get unsent(): readonly ProducerBatch[] {
    return this.#batches.slice(this.#sequencedCount);
  }

  get oldestUnsent(): ProducerBatch | null {
    return this.#batches[this.#sequencedCount] ?? null;
  }

  add(batch: ProducerBatch): void {
    this.#batches.push(batch);
  }

  /** Notes that the oldest unsent batch has got its sequence numbers, which makes it the newest sequenced one. */
  noteSequenced(): void {
    this.#batches[this.#sequencedCount]!.hasSequence = true;
    this.#sequencedCount++;
  }

  // See rule C8 (the delivery timeout).
  /**
   * Releases the sequence numbers of batches that were never sent, newest first to avoid gaps. Returns the first free
   * sequence number, or `null` if none was released.
   */
  releaseSequences(): number | null {
    let freeSequence: number | null = null;
    while (this.#sequencedCount > 0) {
      const batch = this.#batches[this.#sequencedCount - 1]!;
      if (batch.wasSent || batch.attempt !== null || batch.state === 'settled') break;
      freeSequence = batch.baseSequence;
      this.#sequencedCount--;
      batch.resetProducerState();
      batch.moveTo('ready');
    }
    return freeSequence;
  }

  /** Clears all sequence numbers, as at an epoch bump, and drops the settled batches. Returns how many others must be numbered again. */
  releaseAllSequences(): number {
    const sequenced = this.#batches.splice(0, this.#sequencedCount);
    this.#sequencedCount = 0;
    const waiting = sequenced.filter(({ state }) => state !== 'settled');
    for (const batch of sequenced) {
      if (batch.state === 'settled') this.#forget(batch);
      else {
        batch.resetProducerState();
        batch.moveTo('ready');
      }
    }
    this.#batches.unshift(...waiting);
    return waiting.length;
  }

  /** Replaces a batch that the broker has rejected with the two parts into which it was split. They divide its sequence numbers. */
  replace(whole: ProducerBatch, halves: readonly ProducerBatch[]): void {
    this.#batches.splice(this.#batches.indexOf(whole), 1, ...halves);
    this.#sequencedCount += halves.length - 1;
    whole.moveTo('settled');
    this.#forget(whole);
  }

  /** Drops batches from the front while they are known to be stored and their callers have an outcome, since no resolution needs those. */
  trim(): void {
    while (this.#sequencedCount > 0) {
      const batch = this.#batches[0]!;
      if (batch.state !== 'settled' || !batch.knownStored) break;
      this.#forget(batch);
      // `shift` only moves the array's start. `splice` moves every batch, a quarter of all CPU time if thousands wait.
      this.#batches.shift();
      this.#sequencedCount--;
    }
  }

  remove(batch: ProducerBatch): void {
    const index = this.#batches.indexOf(batch);
    if (index < 0) return;
    this.#batches.splice(index, 1);
    if (index < this.#sequencedCount) this.#sequencedCount--;
    this.#forget(batch);
  }

  clear(): readonly ProducerBatch[] {
    const batches = this.#batches.splice(0);
    this.#sequencedCount = 0;
    for (const batch of batches) this.#forget(batch);
    return batches;
  }

  /** The batch has left the queue and will never be resent, so its memory is released as soon as it is settled and not in flight. */
  #forget(batch: ProducerBatch): void {
    batch.hasSequence = false;
    batch.releaseIfDone(this.#memory);
  }
}
