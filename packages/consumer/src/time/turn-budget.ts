/**
 * One fetch response can wake hundreds of partitions, and each then starts a batch of messages. Their values are decoded and hashed in
 * microtasks, so the process serves nothing else until all are done. `TimeSlicer` cannot prevent that: by the time that the clock shows the
 * first partition's work, all the others have started theirs.
 *
 * So workers charge the size of the messages that they start to a budget. Once it is spent, the remaining workers wait for the next turn of
 * the event loop, and continue in the order in which they came. One worker's messages are never split, so batches keep their size.
 *
 * A large backlog can keep the process from serving requests. A consumer that decodes or deduplicates starts about 2 MiB of events in one
 * turn of the event loop, but never splits a batch, so lower `maxBatchMessages` if events are large. A consumer that does neither has no
 * such limit, so parse values in `decode`, and not in `handleBatch`. If many handlers end together, one turn can also decode `concurrency`
 * events of each partition.
 *
 * If other work makes the turns of the event loop long, a consumer that decodes or deduplicates slows down, since it starts about 2 MiB of
 * events in each. With turns of 50 ms, it handles about 40 MiB a second. Move the other work to a worker thread.
 */
import type { Runtime } from '@sendonce/foundation';
import type { ConsumerMessage } from '../model/message.ts';

/** A lower limit slows the consumer in a busy process, where turns are rare. */
const turnBytes = 2 * 1024 * 1024;
/** A message's fixed cost in time, as a number of bytes. */
const bytesPerMessage = 512;

/** Limits the bytes of the messages that a consumer's workers start in one turn of the event loop. */
export class TurnBudget {
  readonly #runtime: Runtime;
  readonly #startedAtOnce: number;
  #bytes = 0;
  #renewal: Promise<void> | null = null;

  /** `startedAtOnce` is how many of a partition's messages start without waiting for a handler to end. */
  constructor(runtime: Runtime, startedAtOnce: number) {
    this.#runtime = runtime;
    this.#startedAtOnce = startedAtOnce;
  }

  /** While the budget is spent, a promise that resolves when it is renewed; otherwise `null`. */
  get renewal(): Promise<void> | null {
    return this.#renewal;
  }

  /** Charges the messages that start at once. If all were charged, a partition would wait until the others had handled all of theirs. */
  charge(messages: readonly ConsumerMessage[]): void {
    for (const { value } of messages.slice(0, this.#startedAtOnce))
      this.#bytes += bytesPerMessage + (value?.length ?? 0);
    if (this.#bytes < turnBytes) return;
    // The renewal is scheduled before any worker waits for it, so that a handler that awaits I/O loses no further turn.
    this.#renewal ??= new Promise((resolve) =>
      this.#runtime.endOfTurn(() => {
        this.#renewal = null;
        this.#bytes = 0;
        resolve();
      }),
    );
  }
}
