import { encodeResult } from '../job/handler-call.ts';
import type { Settings } from '../options.ts';
import type { LeaseClaim, LeaseOperations } from './lease-operations.ts';

/**
 * Implements `context.markDone` for one call of a batch handler. Messages that are marked while a request to the store is in flight share
 * the next request.
 */
export class LeaseMarks {
  /** The marked claims, with the results that the handler gave. */
  readonly results = new Map<LeaseClaim, unknown>();
  /**
   * The errors that `markDone` has thrown for results that cannot be stored. A handler that fails with one of these was interrupted, so its
   * unmarked messages must not count as done.
   */
  readonly errors = new Set<unknown>();
  readonly #operations: LeaseOperations;
  readonly #settings: Settings;
  readonly #byMessage: ReadonlyMap<unknown, LeaseClaim>;
  readonly #queued: LeaseClaim[] = [];
  #sent: Promise<void> = Promise.resolve();
  #isStoreDown = false;
  #isEnded = false;

  constructor(operations: LeaseOperations, settings: Settings, claims: readonly LeaseClaim[]) {
    this.#operations = operations;
    this.#settings = settings;
    this.#byMessage = new Map(claims.map((claim) => [claim.group.message, claim]));
  }

  /** Called when the handler has ended; later marks are ignored. Resolves when the requests for all marks have succeeded or failed. */
  end(): Promise<void> {
    this.#isEnded = true;
    return this.#sent;
  }

  readonly markDone = (message: unknown, result?: unknown): Promise<void> => {
    const claim = this.#byMessage.get(message)!;
    if (this.#isEnded || this.results.has(claim)) return this.#sent;
    // The message is marked before its result is encoded, because its effect has happened even if the result cannot be stored.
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
    // After one failed request, no more are sent from here, because each would probably wait for its own timeout. `lease-handler.ts` marks
    // the remaining keys as done in one request when the handler has ended.
    if (this.#isStoreDown) return;
    await this.#operations.complete(claims).catch(() => {
      this.#isStoreDown = true;
    });
  }
}
