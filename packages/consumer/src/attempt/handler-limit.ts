/**
 * The option `maxConcurrentHandlers`. Each partition has its own worker, so without a limit the number of running handlers grows with the
 * number of assigned partitions, and may exceed the size of a connection pool. An attempt therefore takes a *slot* before any other step of
 * the pipeline, and waits in a queue if none is free. A released slot passes directly to the longest waiter, so that a busy partition
 * cannot take it back first. A waiter whose partition was paused meanwhile passes the slot on, and queues again when it resumes.
 */

import { SendonceError } from '@sendonce/foundation';
import type { CancelToken } from '../partition/cancel-token.ts';
import type { Partition } from '../partition/partition.ts';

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
    const { token } = partition;
    for (;;) {
      const hasSlot = await this.#acquire(partition, token);
      // No `await` may come between this check and `work`, since another handler could pause or seek there.
      if (hasSlot && !token.isCancelled && !partition.isPaused) break;
      if (hasSlot) this.#release();
      // A revocation does not wait for the end of a pause.
      while (partition.isPaused && partition.isActive && !token.isCancelled) await partition.wait();
      if (token.isCancelled || !partition.isActive)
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
  async #acquire(partition: Partition, token: CancelToken): Promise<boolean> {
    if (this.#free > 0) {
      this.#free--;
      return true;
    }
    const waiter: Waiter = { partition, hasSlot: false };
    this.#waiting.add(waiter);
    partition.handling.enter('awaitingSlot');
    while (!waiter.hasSlot && !token.isCancelled) await partition.wait();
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
