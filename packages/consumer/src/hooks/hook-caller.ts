import { guarded } from '@sendonce/foundation';
import type { AttemptInfo, AttemptWatch } from '../model/watch.ts';
import type { ConsumerEvent } from '../observe/events.ts';
import type { ConsumerHooks, ConsumerInfo, ConsumerWatch } from './hooks.ts';

/** Calls one consumer's hooks, and the `ConsumerWatch` that `onConsumerStarted` returned for that consumer. Never throws. */
export class HookCaller {
  readonly #hooks: ConsumerHooks;
  #watch: ConsumerWatch | undefined;

  constructor(hooks: ConsumerHooks) {
    this.#hooks = hooks;
  }

  /** Whether a hook may want to follow attempts. This is known before the consumer starts. */
  get mayWatch(): boolean {
    return this.#hooks.onConsumerStarted !== undefined;
  }

  started(consumer: ConsumerInfo): void {
    this.#watch = guarded(() => this.#hooks.onConsumerStarted?.(consumer));
  }

  onEvent(event: ConsumerEvent): void {
    guarded(() => this.#watch?.onEvent?.(event));
    guarded(() => this.#hooks.onEvent?.(event));
  }

  attemptStarted(attempt: AttemptInfo): AttemptWatch | undefined {
    return guarded(() => this.#watch?.onAttempt?.(attempt)) ?? undefined;
  }

  closed(): void {
    guarded(() => this.#watch?.onClosed?.());
  }
}
