import { SendonceError } from '@sendonce/producer-core/transport';
import type { MessageContext } from '../model/handler.ts';
import type { Partition } from '../partition/partition.ts';

type Handler<Input> = (input: Input, context: MessageContext) => unknown;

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

  /** A call holds its slot while it runs, and not during the backoff before a retry. */
  around<Input>(partition: Partition, handle: Handler<Input>): Handler<Input> {
    if (this.#free === Number.POSITIVE_INFINITY) return handle;
    return async (input, context) => {
      await this.#acquire(partition);
      partition.handling.enter('holdingSlot');
      try {
        await handle(input, context);
      } finally {
        partition.handling.leave('holdingSlot');
        this.#release();
      }
    };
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
