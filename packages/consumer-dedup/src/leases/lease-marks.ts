import { encodeResult } from '../job/runner.ts';
import { DedupConfigError } from '../model/errors.ts';
import type { Settings } from '../options.ts';
import type { Claim, LeaseCalls } from './lease-calls.ts';

/** What one call of a batch handler marks as done. Marks that are made while a request is in flight share the next one. */
export class LeaseMarks {
  /** The marked claims, with the results that the handler gave. */
  readonly results = new Map<Claim, unknown>();
  /** What `markDone` has thrown for a result: the handler has not reached its other messages then. */
  readonly errors = new Set<unknown>();
  readonly #calls: LeaseCalls;
  readonly #settings: Settings;
  readonly #byMessage: ReadonlyMap<unknown, Claim>;
  readonly #queued: Claim[] = [];
  #sent: Promise<void> = Promise.resolve();
  #isStoreDown = false;
  #isEnded = false;

  constructor(calls: LeaseCalls, settings: Settings, claims: readonly Claim[]) {
    this.#calls = calls;
    this.#settings = settings;
    this.#byMessage = new Map(claims.map((claim) => [claim.group.message, claim]));
  }

  /** The handler has ended, and later marks are ignored. Resolves when the store has responded to all marks, or failed to. */
  end(): Promise<void> {
    this.#isEnded = true;
    return this.#sent;
  }

  readonly markDone = (message: unknown, result?: unknown): Promise<void> => {
    const claim = this.#byMessage.get(message);
    if (claim === undefined) {
      throw new DedupConfigError('markDone: takes one of the message objects that the handler was given', ['markDone']);
    }
    if (this.#isEnded || this.results.has(claim)) return this.#sent;
    // The effect is done, even if its result can't be kept.
    this.results.set(claim, result);
    if (this.#queued.push(claim) === 1) this.#sent = this.#sent.then(() => this.#send());
    try {
      if (this.#settings.keepResult) claim.result = encodeResult(result);
    } catch (error) {
      this.errors.add(error);
      throw error;
    }
    return this.#sent;
  };

  async #send(): Promise<void> {
    const claims = this.#queued.splice(0);
    // The runner sends the rest when the handler has ended: each mark would otherwise wait for its own timeout.
    if (this.#isStoreDown) return;
    await this.#calls.complete(claims).catch(() => {
      this.#isStoreDown = true;
    });
  }
}
