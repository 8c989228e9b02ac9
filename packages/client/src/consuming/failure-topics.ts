import type { FailurePolicy, RetryTopic } from '@sendonce/consumer';
import type { KafkaAccess } from '@sendonce/consumer/operations';
import { backoffMs, platformRuntime, type TimerHandle, within } from '@sendonce/foundation';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import type { Log } from '../model/log.ts';
import { DeadLetterKeeper, type EnsureTopics } from './dead-letter-keeper.ts';
import { FormerRetryTopics } from './former-retry-topics.ts';
import type { ConsumeOptions } from './options.ts';

/** How long a start waits for the first checks, which otherwise go on in the background. */
const startWaitMs = 10_000;
const checkEveryMs = 600_000;
const backoff = { retryBackoffMs: 1_000, retryBackoffMaxMs: 60_000 };

/** Looks after a consumer's dead-letter topic and former retry topics, from its start until it closes. */
export class FailureTopics {
  readonly #options: ConsumeOptions;
  readonly #access: KafkaAccess;
  readonly #deadLetters: DeadLetterKeeper | null;
  readonly #formerRetries: FormerRetryTopics;
  readonly #timers = new Set<TimerHandle>();
  #state: 'starting' | 'running' | 'closed' = 'starting';

  constructor(
    options: ConsumeOptions,
    { deadLetterTopic, delays = [] }: Pick<FailurePolicy, 'deadLetterTopic' | 'delays'>,
    { transport, ensureTopics, log }: { transport: ProtocolTransport; ensureTopics: EnsureTopics; log: Log },
  ) {
    const onRetry = (error: unknown): void => {
      if (this.#state !== 'starting') throw error;
    };
    this.#options = options;
    this.#access = { transport, runtime: options.runtime ?? platformRuntime, onRetry };
    this.#deadLetters =
      deadLetterTopic === undefined ? null : new DeadLetterKeeper(deadLetterTopic, this.#access, ensureTopics, log);
    this.#formerRetries = new FormerRetryTopics(options, delays, this.#access);
  }

  /** The problems for `health()`. */
  get reasons(): string[] {
    if (this.#state === 'closed') return [];
    const reasons = [this.#deadLetters?.reason ?? [], this.#formerRetries.reasons].flat();
    return reasons.map((reason) => `Group ${this.#options.groupId}: ${reason}`);
  }

  /** Starts the checks, and returns the former retry topics that the consumer must read. Never rejects. */
  readonly prepare = async (isConnected: boolean): Promise<RetryTopic[]> => {
    const deadLetters = this.#deadLetters;
    const kept = Promise.withResolvers<void>();
    if (deadLetters === null) kept.resolve();
    else void this.#repeat(async () => deadLetters.check(await deadLetters.keep(this.#options).finally(kept.resolve)));
    const searched = this.#repeat(async () => ((await this.#formerRetries.check()) ? checkEveryMs : null));
    if (isConnected) await within(startWaitMs, Promise.all([kept.promise, searched]), this.#access.runtime);
    if (this.#state === 'starting') this.#state = 'running';
    return this.#formerRetries.take();
  };

  readonly close = (): void => {
    this.#state = 'closed';
    for (const timer of this.#timers) this.#access.runtime.cancel(timer);
  };

  /**
   * Runs `check`, which returns the time until it is due again, or `null` to end. Resolves after the first run. Errors only lead to another
   * try, since the consumer reports an outage itself.
   */
  async #repeat(check: () => Promise<number | null>, failures = 0): Promise<void> {
    const { runtime } = this.#access;
    const dueInMs = await check().catch(() => undefined);
    if (dueInMs === null || this.#state === 'closed') return;
    const failed = dueInMs === undefined ? failures + 1 : 0;
    const pauseMs = dueInMs ?? backoffMs(backoff, failed, runtime.random());
    const timer = runtime.schedule(Math.min(Math.max(pauseMs, backoff.retryBackoffMs), checkEveryMs), () => {
      this.#timers.delete(timer);
      void this.#repeat(check, failed);
    });
    this.#timers.add(timer);
  }
}
