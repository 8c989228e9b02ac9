import type { Runtime, SendonceError } from '@sendonce/foundation';
import type { ConsumerMessage } from '../model/message.ts';
import { nameOf } from '../model/topic-partition.ts';
import type { Observer } from '../observe/observer.ts';

const periodMs = 60_000;
const linesPerPeriod = 5;

/**
 * Logs the errors of a consumer's waiting keys. The report of ongoing errors names only one key a minute, but an operator needs the error of
 * each. An outage fails hundreds of keys in the same way, so only the first few of a minute are logged.
 */
export class HeldKeyLog {
  readonly #runtime: Runtime;
  readonly #observer: Observer;
  #periodFromMs = Number.NEGATIVE_INFINITY;
  #lines = 0;

  constructor(runtime: Runtime, observer: Observer) {
    this.#runtime = runtime;
    this.#observer = observer;
  }

  log({ topic, partition, offset }: ConsumerMessage, error: SendonceError): void {
    const nowMs = this.#runtime.monotonicMs();
    if (nowMs - this.#periodFromMs >= periodMs) [this.#periodFromMs, this.#lines] = [nowMs, 0];
    if (++this.#lines > linesPerPeriod) return;
    const more =
      this.#lines === linesPerPeriod
        ? ' Further keys of this minute are listed only by health() and sendonce status.'
        : '';
    const line = `A key of ${nameOf({ topic, partition })} is held. ${error.message}${more}`;
    this.#observer.warn(line, 'SENDONCE_CONSUMER_TROUBLE', { topic, partition, offset, err: error });
  }
}
