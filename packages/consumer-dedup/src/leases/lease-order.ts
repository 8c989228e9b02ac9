import type { KeyGroup } from '../job/batch-plan.ts';
import type { Isolation } from '../model/handler.ts';

/**
 * Tracks the messages that wait for another consumer's lease, to find the later messages that must wait behind them: those of the same
 * partition with `isolate: 'batch'`, and those of the same record key with `isolate: 'message'`.
 */
export class HeldBack {
  readonly #isolate: Isolation;
  readonly #sequences = new Set<string | null>();

  constructor(isolate: Isolation) {
    this.#isolate = isolate;
  }

  add(group: KeyGroup<unknown>): void {
    const sequence = this.#sequenceOf(group);
    if (sequence !== null) this.#sequences.add(sequence);
  }

  /** Whether `group` must wait behind one of the messages that were added. The caller must have added only messages that precede `group`. */
  has(group: KeyGroup<unknown>): boolean {
    return this.#sequences.size > 0 && this.#sequences.has(this.#sequenceOf(group));
  }

  #sequenceOf({ source, message }: KeyGroup<unknown>): string | null {
    const partition = `${source.partition} ${source.topic}`;
    if (this.#isolate === 'batch') return partition;
    const { key } = message;
    if (typeof key !== 'string' && !(key instanceof Uint8Array)) return null;
    return `${partition} ${Buffer.from(key).toString('latin1')}`;
  }
}

/**
 * Splits messages into the batches that the handler is called with, keeping their order. A message that was tried before may already have
 * had its effect. It gets a handler call of its own, so that another message's failure cannot make it run yet again.
 */
export function splitIntoHandlerCalls<T>(items: readonly T[], wasTried: (item: T) => boolean): T[][] {
  if (items.length === 1) return [[items[0]!]];
  const calls: T[][] = [];
  let together: T[] | null = null;
  for (const item of items) {
    if (wasTried(item)) {
      calls.push([item]);
      together = null;
    } else if (together === null) {
      together = [item];
      calls.push(together);
    } else together.push(item);
  }
  return calls;
}
