import { SendonceError } from '@sendonce/foundation';
import type { Claim, FoundCalls } from '@sendonce/postgres';
import { howToSettle } from '../calls/errors.ts';
import { CallHistory } from '../calls/history.ts';
import { decodeResult } from '../calls/result.ts';
import type { EarlierCall } from '../model/call.ts';

/** The handler's calls, for one run of `onGiveUp`. If one may have paid, the hook can have no effect until it has asked for them. */
export class EarlierCalls {
  /** Its settled calls are those that were refused, or whose results the hook has received. */
  readonly history: CallHistory;
  readonly #claim: Claim;
  readonly #calls: ReturnType<CallHistory['disclose']>;
  #isSeen = false;

  constructor(found: FoundCalls, claim: Claim) {
    this.history = new CallHistory(found);
    this.#calls = this.history.disclose();
    this.#claim = claim;
  }

  list(): EarlierCall[] {
    this.#isSeen = true;
    return this.#calls.map(({ name, result }) => ({
      name,
      idempotencyKey: this.#claim.callKey(name),
      ...(result === undefined ? { outcome: 'unknown' } : { outcome: 'succeeded', result: decodeResult(result) }),
    }));
  }

  /** @throws {SendonceError} `CALL_UNSETTLED` if a call may have had an effect, and the hook has not listed the calls. */
  requireSeen(deed: string): void {
    const name = this.#calls[0]?.name;
    if (name === undefined || this.#isSeen) return;
    throw new SendonceError(
      `The handler's call "${name}" may have had an effect, so onGiveUp cannot ${deed} before it has called earlierCalls(). Call that first, or ask ${howToSettle(this.#claim.callKey(name))}`,
      { code: 'CALL_UNSETTLED' },
    );
  }
}
