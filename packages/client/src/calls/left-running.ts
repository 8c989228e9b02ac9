import type { Runtime } from '@sendonce/kafka-protocol/common';
import { after } from './request.ts';

// The functions of calls that still run although their call has failed (see request.ts).
//
// A function is left running when its time is up, or earlier when the consumer gives up its partition. A rebalance often returns the
// partition to the same consumer, which then handles the event again. That run waits for the function for the rest of its time, and gets
// its result. Once the time is up, a second request may start beside the function, and the caller reports that.

interface Left {
  readonly deadlineMs: number;
  /** Resolves when the function has ended, and its result has been kept. */
  readonly ended: Promise<void>;
  hasResult: boolean;
}

/** A function that never ends is never removed, so only this many keys are remembered, and this many functions for each. */
const maxKeys = 10_000;
const maxPerKey = 10;

export class LeftRunning {
  readonly #byKey = new Map<string, Left[]>();
  readonly #runtime: Runtime;

  constructor(runtime: Runtime) {
    this.#runtime = runtime;
  }

  /** Remembers a function until it has ended. `keep` gets its result, and must not reject. Its error is ignored. */
  add(key: string, running: Promise<unknown>, deadlineMs: number, keep: (result: unknown) => Promise<void>): void {
    const onResult = (result: unknown): Promise<void> => {
      left.hasResult = true;
      return keep(result);
    };
    const ended = running.then(onResult, () => {}).then(() => this.#remove(key, left));
    const left: Left = { deadlineMs, ended, hasResult: false };
    this.#byKey.set(key, [left, ...(this.#byKey.get(key) ?? [])].slice(0, maxPerKey));
    if (this.#byKey.size > maxKeys) this.#byKey.delete(this.#byKey.keys().next().value!);
  }

  has(key: string): boolean {
    return this.#byKey.has(key);
  }

  /** Resolves when the functions with this key have ended or used up their time, or when `abandoned` aborts. */
  async wait(key: string, abandoned: AbortSignal): Promise<void> {
    for (const left of this.#byKey.get(key) ?? []) {
      const leftMs = left.deadlineMs - this.#runtime.monotonicMs();
      if (leftMs > 0 && !abandoned.aborted) {
        const { promise, resolve } = Promise.withResolvers<void>();
        const stop = after(leftMs, abandoned, this.#runtime, resolve);
        await Promise.race([left.ended, promise]);
        stop();
      }
      if (left.hasResult && !abandoned.aborted) await left.ended;
    }
  }

  #remove(key: string, left: Left): void {
    const others = this.#byKey.get(key)?.filter((each) => each !== left) ?? [];
    if (others.length > 0) this.#byKey.set(key, others);
    else this.#byKey.delete(key);
  }
}
