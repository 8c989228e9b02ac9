import { SendonceError } from '@sendonce/kafka-protocol/common';
import type { ResolvedOptions } from '../options.ts';
import type { Partition } from '../partition/partition.ts';
import type { Step } from './delivery.ts';

/** An attempt holds a slot of `maxConcurrentHandlers` while it runs, and not during the backoff before a retry. */
export function handlerLimit(next: Step, options: ResolvedOptions, limit: HandlerLimit): Step {
  if (options.maxConcurrentHandlers === Number.POSITIVE_INFINITY) return next;
  return (delivery) => (delivery.runShared ? next(delivery) : limit.run(delivery.partition, () => next(delivery)));
}

interface Waiter {
  readonly partition: Partition;
  hasSlot: boolean;
}

/** Bounds the handler calls that run at once across partitions. Slots are granted in the order of their requests. */
export class HandlerLimit {
  readonly #waiting = new Set<Waiter>();
  #free: number;

  constructor(slots: number) {
    this.#free = slots;
  }

  async run<T>(partition: Partition, work: () => T): Promise<Awaited<T>> {
    await this.#acquire(partition);
    partition.handling.enter('holdingSlot');
    try {
      return await work();
    } finally {
      partition.handling.leave('holdingSlot');
      this.#release();
    }
  }

  /** @throws after a seek or a revocation. What an interrupted partition's handler throws is no failure. */
  async #acquire(partition: Partition): Promise<void> {
    const { pass } = partition;
    while (this.#free === 0) {
      const waiter: Waiter = { partition, hasSlot: false };
      this.#waiting.add(waiter);
      partition.handling.enter('awaitingSlot');
      while (!waiter.hasSlot && !pass.isCancelled) await partition.wait();
      partition.handling.leave('awaitingSlot');
      this.#waiting.delete(waiter);
      if (waiter.hasSlot && !pass.isCancelled && !partition.isPaused) return;
      if (waiter.hasSlot) this.#release();
      while (partition.isPaused && !pass.isCancelled) await partition.wait();
      if (pass.isCancelled)
        throw new SendonceError(`Partition ${partition.name} was revoked, or moved by a seek.`, {
          code: 'PARTITION_REVOKED',
        });
    }
    this.#free--;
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
