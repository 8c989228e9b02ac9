import { DedupConfigError, type LeaseLostError } from '../model/errors.ts';
import type { KeyGroup } from './batch-plan.ts';
import type { LeaseKeeper } from './lease-keeper.ts';
import { type Handled, type Held, handled, type LeaseMarks } from './lease-marks.ts';
import { encodeResult } from './runner.ts';

/** A message that the handler has marked as done. */
export interface Marked {
  readonly result: unknown;
  readonly kept: string | null;
  /** `undefined` until the store has responded; `null` when it has marked the key. */
  refusal?: LeaseLostError | null;
}

/** What one call of a batch handler marks as done. Marks that are made while a request is in flight share the next one. */
export class LeaseProgress<M> {
  readonly marked = new Map<KeyGroup<M>, Marked>();
  readonly #held: readonly Held<M>[];
  readonly #marks: LeaseMarks;
  readonly #keeper: LeaseKeeper;
  readonly #keepResult: boolean;
  #byMessage: ReadonlyMap<unknown, Held<M>> | null = null;
  #queued: Handled<M>[] = [];
  #sent: Promise<void> = Promise.resolve();
  #isStoreDown = false;
  #isEnded = false;
  readonly #resultErrors = new Set<unknown>();

  constructor(held: readonly Held<M>[], marks: LeaseMarks, keeper: LeaseKeeper, keepResult: boolean) {
    this.#held = held;
    this.#marks = marks;
    this.#keeper = keeper;
    this.#keepResult = keepResult;
  }

  /** The handler has ended, and later marks are ignored. Resolves when the store has responded to all marks, or failed to. */
  end(): Promise<void> {
    this.#isEnded = true;
    return this.#sent;
  }

  /** Whether `markDone` threw this: then the handler has not reached its other messages. */
  threw(error: unknown): boolean {
    return this.#resultErrors.has(error);
  }

  readonly markDone = (message: unknown, result?: unknown): Promise<void> => {
    this.#byMessage ??= new Map(this.#held.map((one) => [one.group.message, one]));
    const one = this.#byMessage.get(message);
    if (one === undefined) {
      throw new DedupConfigError('markDone: takes one of the message objects that the handler was given', ['markDone']);
    }
    if (this.#isEnded || this.marked.has(one.group)) return this.#sent;
    let kept: string | null = null;
    try {
      if (this.#keepResult) kept = encodeResult(result);
    } catch (error) {
      this.#resultErrors.add(error);
      throw error;
    } finally {
      // The effect is done, even if its result can't be kept.
      this.marked.set(one.group, { result, kept });
      if (this.#queued.push(handled(one, kept)) === 1) this.#sent = this.#sent.then(() => this.#send());
    }
    return this.#sent;
  };

  async #send(): Promise<void> {
    const done = this.#queued;
    this.#queued = [];
    // The runner sends the rest when the handler has ended: each mark would otherwise wait for its own timeout.
    if (this.#isStoreDown) return;
    this.#keeper.handled(done);
    try {
      const taken = await this.#marks.mark(done);
      for (const { group } of done) this.marked.get(group)!.refusal = taken.get(group) ?? null;
    } catch {
      this.#isStoreDown = true;
    }
  }
}
