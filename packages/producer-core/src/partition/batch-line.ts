import type { ProducerBatch } from './batch.ts';
import type { BufferPool } from './buffer-pool.ts';

/**
 * A partition's batches in one line, oldest first. Those with numbers, from the oldest one whose fate matters: some may be settled,
 * acknowledged early, or failed with a fate that is still open. Then those that are closed and have none yet. Then the one that takes
 * records, if there is one. To give a batch its numbers, or to take them back, moves only the border between them.
 */
export class BatchLine {
  readonly #batches: ProducerBatch[] = [];
  #numberedCount = 0;
  readonly #memory: BufferPool;

  constructor(memory: BufferPool) {
    this.#memory = memory;
  }

  get all(): readonly ProducerBatch[] {
    return this.#batches;
  }

  /** How many of them, from the oldest on, carry numbers. */
  get numberedCount(): number {
    return this.#numberedCount;
  }

  get numbered(): readonly ProducerBatch[] {
    return this.#batches.slice(0, this.#numberedCount);
  }

  get unsent(): readonly ProducerBatch[] {
    return this.#batches.slice(this.#numberedCount);
  }

  get oldestUnsent(): ProducerBatch | null {
    return this.#batches[this.#numberedCount] ?? null;
  }

  add(batch: ProducerBatch): void {
    this.#batches.push(batch);
  }

  /** The oldest one without numbers has some now. */
  noteNumbered(): void {
    this.#batches[this.#numberedCount]!.isNumbered = true;
    this.#numberedCount++;
  }

  /**
   * C8: batches that never left use up no number. From the newest back, since a gap may not arise. Returns the first sequence that is free
   * again; `null` when all are in use.
   */
  takeBackNumbers(): number | null {
    let freeSequence: number | null = null;
    while (this.#numberedCount > 0) {
      const batch = this.#batches[this.#numberedCount - 1]!;
      if (batch.left || batch.attempt !== null || batch.state === 'settled') break;
      freeSequence = batch.baseSequence;
      this.#numberedCount--;
      batch.forgetNumbers();
      batch.moveTo('ready');
    }
    return freeSequence;
  }

  /** None keeps its numbers. What is not settled waits for new ones, before everything that never had any. Returns how many those are. */
  takeAllNumbers(): number {
    const numbered = this.#batches.splice(0, this.#numberedCount);
    this.#numberedCount = 0;
    const waiting = numbered.filter(({ state }) => state !== 'settled');
    for (const batch of numbered) {
      if (batch.state === 'settled') this.#forget(batch);
      else {
        batch.forgetNumbers();
        batch.moveTo('ready');
      }
    }
    this.#batches.unshift(...waiting);
    return waiting.length;
  }

  /** Puts two halves, numbered within the range of the whole, in its place. */
  replace(whole: ProducerBatch, halves: readonly ProducerBatch[]): void {
    this.#batches.splice(this.#batches.indexOf(whole), 1, ...halves);
    this.#numberedCount += halves.length - 1;
    whole.moveTo('settled');
    this.#forget(whole);
  }

  /** Drops what no longer counts for the span: the oldest batches, as far as their callers know that they are stored. */
  trim(): void {
    while (this.#numberedCount > 0) {
      const batch = this.#batches[0]!;
      if (batch.state !== 'settled' || !batch.knownStored) break;
      this.#forget(batch);
      // The engine moves the array's start for this. `splice` moves every batch: a quarter of all time, where thousands wait.
      this.#batches.shift();
      this.#numberedCount--;
    }
  }

  remove(batch: ProducerBatch): void {
    const index = this.#batches.indexOf(batch);
    if (index < 0) return;
    this.#batches.splice(index, 1);
    if (index < this.#numberedCount) this.#numberedCount--;
    this.#forget(batch);
  }

  /** Empties it, and returns what was in it. */
  clear(): readonly ProducerBatch[] {
    const batches = this.#batches.splice(0);
    this.#numberedCount = 0;
    for (const batch of batches) this.#forget(batch);
    return batches;
  }

  /** Nothing will be asked about it any more. */
  #forget(batch: ProducerBatch): void {
    batch.isNumbered = false;
    batch.releaseIfDone(this.#memory);
  }
}
