import { type Runtime, SendonceError } from '@sendonce/foundation';
import type { Partition } from '../partition/partition.ts';
import type { Pass } from '../partition/pass.ts';

/**
 * One gate for each `Runtime` object. A process normally has one runtime, so all its consumers share a gate. They must, because a message
 * of one group that kills the process also kills the handlers of the other groups.
 */
const gates = new WeakMap<Runtime, Gate>();

/** Keeps all consumers of a process from starting other attempts while a suspect (see `suspects.ts`) is running or waiting to run. */
export class Gate {
  readonly #runtime: Runtime;
  readonly #createdAtMs: number;
  readonly #waiting = new Set<Partition>();
  /** The suspects that are running or waiting to run. The first has its turn. */
  readonly #turns = new Set<object>();
  #aloneMs = 0;

  private constructor(runtime: Runtime) {
    this.#runtime = runtime;
    this.#createdAtMs = runtime.monotonicMs();
  }

  static of(runtime: Runtime): Gate {
    const gate = gates.get(runtime) ?? new Gate(runtime);
    gates.set(runtime, gate);
    return gate;
  }

  /** Whether no suspect is running or waiting to run. */
  get isOpen(): boolean {
    return this.#turns.size === 0;
  }

  /** The time since the process's first consumer started. */
  get ageMs(): number {
    return this.#runtime.monotonicMs() - this.#createdAtMs;
  }

  /** How long suspects have had the process to themselves, in total. */
  get aloneMs(): number {
    return this.#aloneMs;
  }

  /** Runs `work` once the suspects that came earlier have run, and keeps the gate closed until it has ended. */
  async alone<T>(partition: Partition, pass: Pass, work: () => Promise<T>): Promise<T> {
    let takenAtMs: number | null = null;
    const turn = {};
    this.#turns.add(turn);
    try {
      await this.waitWhile(() => this.#turns.values().next().value !== turn, partition, pass);
      takenAtMs = this.#runtime.monotonicMs();
      return await work();
    } finally {
      if (takenAtMs !== null) this.#aloneMs += this.#runtime.monotonicMs() - takenAtMs;
      this.#turns.delete(turn);
      for (const waiting of this.#waiting) waiting.wake();
      this.#waiting.clear();
    }
  }

  /**
   * Waits for as long as `isClosed` returns true. It is asked again when the partition or the gate changes, and after `leftMs`.
   * @throws {SendonceError} after a seek or a revocation. The caller then ignores any error, so this does not count as a failure.
   */
  async waitWhile(isClosed: () => boolean, partition: Partition, pass: Pass, leftMs?: () => number): Promise<void> {
    while (isClosed() && !pass.isCancelled) {
      this.#waiting.add(partition);
      await partition.wait(leftMs?.());
    }
    if (pass.isCancelled)
      throw new SendonceError(`Partition ${partition.name} was revoked, or moved by a seek.`, {
        code: 'PARTITION_REVOKED',
      });
  }
}
