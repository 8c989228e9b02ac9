/**
 * The option `maxConcurrentHandlers`. Each partition has its own worker, so without a limit the number of running handlers grows with the
 * number of assigned partitions, and may exceed the size of a connection pool. An attempt therefore takes a *slot* before any other step of
 * the pipeline, and waits in a queue if none is free. A released slot passes directly to the longest waiter, so that a busy partition
 * cannot take it back first. A waiter whose partition was paused meanwhile passes the slot on, and queues again when it resumes.
 */

import { SendonceError } from '@sendonce/foundation';
import type { Partition } from '../partition/partition.ts';
import type { Pass } from '../partition/pass.ts';

interface Waiter {
  readonly partition: Partition;
  hasSlot: boolean;
}

/** Limits how many handler calls run at once across all partitions. Slots are granted in the order of their requests. */
export class HandlerLimit {
  readonly #waiting = new Set<Waiter>();
  #free: number;

  constructor(slots: number) {
    this.#free = slots;
  }

  get hasWaiters(): boolean {
    return this.#waiting.size > 0;
  }

  /**
   * Runs `work` in a slot.
   * @throws {SendonceError} after a seek or a revocation. The caller then ignores any error, so this does not count as a failure.
   */
  async run<T>(partition: Partition, work: () => T): Promise<Awaited<T>> {
    const { pass } = partition;
    for (;;) {
      const hasSlot = await this.#acquire(partition, pass);
      // No `await` may come between this check and `work`, since another handler could pause or seek there.
      if (hasSlot && !pass.isCancelled && !partition.isPaused) break;
      if (hasSlot) this.#release();
      // A revocation does not wait for the end of a pause.
      while (partition.isPaused && partition.isActive && !pass.isCancelled) await partition.wait();
      if (pass.isCancelled || !partition.isActive)
        throw new SendonceError(`Partition ${partition.name} was revoked, or moved by a seek.`, {
          code: 'PARTITION_REVOKED',
        });
    }
    partition.handling.enter('holdingSlot');
    try {
      return await work();
    } finally {
      partition.handling.leave('holdingSlot');
      this.#release();
    }
  }

  /** Waits for a slot, and resolves with false if the attempt is given up first. */
  async #acquire(partition: Partition, pass: Pass): Promise<boolean> {
    if (this.#free > 0) {
      this.#free--;
      return true;
    }
    const waiter: Waiter = { partition, hasSlot: false };
    this.#waiting.add(waiter);
    partition.handling.enter('awaitingSlot');
    while (!waiter.hasSlot && !pass.isCancelled) await partition.wait();
    partition.handling.leave('awaitingSlot');
    this.#waiting.delete(waiter);
    return waiter.hasSlot;
  }

  #release(): void {
    const [next] = this.#waiting;
    if (next === undefined) {
      this.#free++;
      return;
    }
    this.#waiting.delete(next);
    next.hasSlot = true;
    next.partition.wake();
  }
}
