import type { Runtime } from '@sendonce/producer-core/transport';
import type { Observer } from './observer.ts';

/** At most one log line a minute. */
const repeatAfterMs = 60_000;

/**
 * Logs dead-lettered and skipped messages: the first at once, then at most once a minute (rule H1).
 */
export class UnhandledMessages {
  readonly #runtime: Runtime;
  readonly #observer: Observer;
  #reportedAtMs = Number.NEGATIVE_INFINITY;
  #suppressed = 0;

  constructor(runtime: Runtime, observer: Observer) {
    this.#runtime = runtime;
    this.#observer = observer;
  }

  report(what: string, why: string): void {
    const nowMs = this.#runtime.monotonicMs();
    if (nowMs - this.#reportedAtMs < repeatAfterMs) {
      this.#suppressed++;
      return;
    }
    const others =
      this.#suppressed > 0 ? ` (${this.#suppressed} more dead-lettered or skipped since the last warning)` : '';
    this.#reportedAtMs = nowMs;
    this.#suppressed = 0;
    this.#observer.warn(`${what}${others}: ${why}`, 'SENDONCE_PUT_ASIDE');
  }
}
