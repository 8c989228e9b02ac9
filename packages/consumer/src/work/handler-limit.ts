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
      partition.slotsHeld++;
      try {
        await handle(input, context);
      } finally {
        partition.slotsHeld--;
        this.#release();
      }
    };
  }

  /** @throws after a seek or a revocation. What an interrupted partition's handler throws is no failure. */
  async #acquire(partition: Partition): Promise<void> {
    const { interruptions } = partition;
    const isWanted = (): boolean => partition.interruptions === interruptions;
    while (this.#free === 0) {
      const waiter: Waiter = { partition, hasSlot: false };
      this.#waiting.add(waiter);
      partition.slotsAwaited++;
      while (!waiter.hasSlot && isWanted()) await partition.alarm.wait();
      partition.slotsAwaited--;
      this.#waiting.delete(waiter);
      if (waiter.hasSlot && isWanted() && !partition.isPaused) return;
      if (waiter.hasSlot) this.#release();
      while (partition.isPaused && isWanted()) await partition.alarm.wait();
      if (!isWanted())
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
    next.partition.alarm.ring();
  }
}
