import type { Runtime } from '@sendonce/producer-core/transport';
import type { Observer } from './observer.ts';

/** However many there are, a log has room for one line a minute. */
const repeatAfterMs = 60_000;

/** Tells people that messages were parked or skipped: at once, and then once a minute while it goes on (rule H1). */
export class UnhandledMessages {
  readonly #runtime: Runtime;
  readonly #observer: Observer;
  #reportedAtMs = Number.NEGATIVE_INFINITY;
  #untold = 0;

  constructor(runtime: Runtime, observer: Observer) {
    this.#runtime = runtime;
    this.#observer = observer;
  }

  report(what: string, why: string): void {
    const nowMs = this.#runtime.monotonicMs();
    if (nowMs - this.#reportedAtMs < repeatAfterMs) {
      this.#untold++;
      return;
    }
    const others = this.#untold > 0 ? `, as ${this.#untold} others since this was last said` : '';
    this.#reportedAtMs = nowMs;
    this.#untold = 0;
    this.#observer.warn(`${what}${others}: ${why}`, 'SENDONCE_PUT_ASIDE');
  }
}
