import { type Runtime, SendonceError } from '@sendonce/foundation';
import type { CancelToken } from '../partition/cancel-token.ts';
import type { Partition } from '../partition/partition.ts';

/**
 * One lock for each `Runtime` object. A process normally has one runtime, so all its consumers share a lock. They must, because a message
 * of one group that kills the process also kills the handlers of the other groups.
 */
const locks = new WeakMap<Runtime, ProcessLock>();

/** Keeps all consumers of a process from starting other attempts while a suspect (see `suspects.ts`) is running or waiting to run. */
export class ProcessLock {
  readonly #runtime: Runtime;
  readonly #createdAtMs: number;
  readonly #waiting = new Set<Partition>();
  /** One entry for each suspect that is running or waiting to run, in order of arrival. The first one has the lock. */
  readonly #tickets = new Set<object>();
  #aloneMs = 0;

  private constructor(runtime: Runtime) {
    this.#runtime = runtime;
    this.#createdAtMs = runtime.monotonicMs();
  }

  static of(runtime: Runtime): ProcessLock {
    const lock = locks.get(runtime) ?? new ProcessLock(runtime);
    locks.set(runtime, lock);
    return lock;
  }

  /** Whether no suspect is running or waiting to run. */
  get isFree(): boolean {
    return this.#tickets.size === 0;
  }

  /** The time since the process's first consumer started. */
  get ageMs(): number {
    return this.#runtime.monotonicMs() - this.#createdAtMs;
  }

  /** How long suspects have had the process to themselves, in total. */
  get aloneMs(): number {
    return this.#aloneMs;
  }

  /** Runs `work` once the suspects that came earlier have run, and keeps the lock until it has ended. */
  async alone<T>(partition: Partition, token: CancelToken, work: () => Promise<T>): Promise<T> {
    let takenAtMs: number | null = null;
    const ticket = {};
    this.#tickets.add(ticket);
    try {
      await this.waitWhile(() => this.#tickets.values().next().value !== ticket, partition, token);
      takenAtMs = this.#runtime.monotonicMs();
      return await work();
    } finally {
      if (takenAtMs !== null) this.#aloneMs += this.#runtime.monotonicMs() - takenAtMs;
      this.#tickets.delete(ticket);
      for (const waiting of this.#waiting) waiting.wake();
      this.#waiting.clear();
    }
  }

  /**
   * Waits for as long as `mustWait` returns true. It is called again when the partition or the lock changes, and after `leftMs`.
   * @throws {SendonceError} after a seek or a revocation. The caller then ignores any error, so this does not count as a failure.
   */
  async waitWhile(
    mustWait: () => boolean,
    partition: Partition,
    token: CancelToken,
    leftMs?: () => number,
  ): Promise<void> {
    while (mustWait() && !token.isCancelled) {
      this.#waiting.add(partition);
      await partition.wait(leftMs?.());
    }
    if (token.isCancelled)
      throw new SendonceError(`Partition ${partition.name} was revoked, or moved by a seek.`, {
        code: 'PARTITION_REVOKED',
      });
  }
}
