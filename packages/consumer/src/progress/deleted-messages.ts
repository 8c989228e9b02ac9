/**
 * Logs the waiting messages of `holdKeys` that Kafka deletes, each with its record key, so that an operator can repair the key's state. A
 * commit has only a hash of the key. So the key is logged wherever it is known: by the owner that still has the message in memory, and by a
 * later owner when it reads the key's next message.
 */
import { loggedReasonOf } from '../failure/reason.ts';
import type { FailurePolicy } from '../model/failure-policy.ts';
import type { ConsumerMessage } from '../model/message.ts';
import type { Observer } from '../observe/observer.ts';
import { keyTextOf } from '../partition/key-lanes.ts';
import type { Partition } from '../partition/partition.ts';
import { type LogLookup, offsetsAt } from '../partition/start-offsets.ts';

interface Dependencies extends LogLookup {
  readonly onFailure: Pick<FailurePolicy, 'redact'>;
  readonly observer: Observer;
}

export class DeletedMessages {
  readonly #deps: Dependencies;
  readonly #logged = new WeakSet<ConsumerMessage>();
  #isChecking = false;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /**
   * Warns once of each held message that Kafka has deleted, which shows in an offset below its partition's earliest. This method never
   * rejects.
   */
  async check(partitions: readonly Partition[]): Promise<void> {
    const holding = partitions.filter(({ handling }) => (handling.lanes?.waitingCount ?? 0) > 0);
    if (this.#isChecking || holding.length === 0) return;
    this.#isChecking = true;
    // Errors are ignored here, since the fetcher reports unreachable brokers.
    const starts = await offsetsAt(this.#deps, holding, 'earliest').catch(() => null);
    this.#isChecking = false;
    for (const { name, handling } of holding) {
      for (const {
        messages: [message],
      } of handling.lanes?.waiting ?? []) {
        if (message === undefined || message.offset >= (starts?.get(name) ?? 0) || this.#logged.has(message)) continue;
        this.#logged.add(message);
        const advice =
          'Only this process still has it, so it is lost at the next restart or rebalance. Fix its cause, or give it up with sendonce skip.';
        await this.#log(message, Number(message.offset), advice);
      }
    }
  }

  /** Logs that the waiting message at `offset` is lost. `next` is the message with which its key goes on. Never rejects. */
  logLost(offset: number, next: ConsumerMessage): Promise<void> {
    const what = `It is lost, with any others of its key that were deleted. The key goes on at offset ${next.offset}.`;
    return this.#log(next, offset, what);
  }

  async #log({ topic, partition, key }: ConsumerMessage, offset: number, consequence: string): Promise<void> {
    const { observer, onFailure } = this.#deps;
    const text = keyTextOf(key);
    const ofKey = text === null ? 'without a key' : `with the key "${await loggedReasonOf(text, onFailure.redact)}"`;
    const line = `Kafka has deleted the waiting message ${topic}:${partition}:${offset}, ${ofKey}. ${consequence}`;
    observer.warn(line, 'SENDONCE_WAITING_MESSAGE_DELETED', { topic, partition, offset });
  }
}
