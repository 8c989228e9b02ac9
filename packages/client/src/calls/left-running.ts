import type { Runtime } from '@sendonce/foundation';
import { dropOldest } from './drop-oldest.ts';
import { after } from './request.ts';

// The functions of calls that still run although their call has failed (see request.ts), and the late results that they return.
//
// A function is left running when its time is up, or earlier when the consumer gives up its partition. A rebalance may return the
// partition to the same consumer, which then handles the event again. That run waits for the function for the rest of its time. Once the
// time is up, a second request may start beside the function, and the caller reports that.
//
// A late result stays here until the store has recorded it, or a run takes it instead of sending its request. Otherwise a function that
// always outlasts its timeout would be repeated for ever.

interface Running {
  readonly deadlineMs: number;
  readonly ended: Promise<void>;
}

/** A function that never ends is never removed, so only this many keys are remembered, and this many functions for each. */
const maxKeys = 10_000;
const maxPerKey = 10;
const maxResults = 1_000;

/** Its methods take a call's idempotency key. */
export class LeftRunning {
  readonly #functions = new Map<string, Running[]>();
  readonly #results = new Map<string, string | null>();
  readonly #runtime: Runtime;

  constructor(runtime: Runtime) {
    this.#runtime = runtime;
  }

  /** Remembers a function until it has ended. `onResult` gets its result, and must not throw. Its error is ignored. */
  add(key: string, work: Promise<unknown>, deadlineMs: number, onResult: (result: unknown) => void): void {
    const remove = (): void => {
      const others = this.#functions.get(key)?.filter((each) => each !== running) ?? [];
      if (others.length > 0) this.#functions.set(key, others);
      else this.#functions.delete(key);
    };
    const ended = work.then((result) => {
      remove();
      onResult(result);
    }, remove);
    const running: Running = { deadlineMs, ended };
    this.#functions.set(key, [running, ...(this.#functions.get(key) ?? [])].slice(0, maxPerKey));
    dropOldest(this.#functions, maxKeys);
  }

  isRunning(key: string): boolean {
    return this.#functions.has(key);
  }

  /** Resolves when the latest function with this key has ended or used up its time, or when `abandoned` aborts. */
  async wait(key: string, abandoned: AbortSignal): Promise<void> {
    const [latest] = this.#functions.get(key) ?? [];
    const leftMs = latest === undefined ? 0 : latest.deadlineMs - this.#runtime.monotonicMs();
    if (leftMs <= 0 || abandoned.aborted) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const stop = after(leftMs, abandoned, this.#runtime, resolve);
    await Promise.race([latest!.ended, promise]);
    stop();
  }

  keepResult(key: string, json: string | null): void {
    dropOldest(this.#results.set(key, json), maxResults);
  }

  /**
   * Removes and returns a late result. Returns `undefined` if there is none, since `null` is the result of a function that returned
   * nothing.
   */
  takeResult(key: string): string | null | undefined {
    const json = this.#results.get(key);
    this.#results.delete(key);
    return json;
  }
}
