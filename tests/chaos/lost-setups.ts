/**
 * A response that is lost while connecting costs the whole request timeout, which is a stated limit (docs/reference/connecting.md). Such a
 * fault outlasts the injection of faults, so a client's recovery is due only after that timeout. The evidence comes from the proxy, so
 * that a setup which hangs for no reason is not excused.
 */
import { apiKeys, type FaultKind } from '@sendonce/test-services';

const setupTimeoutMs = 30_000;
/** The requests that set up a connection for produce requests, in their order. */
const setupRequests: readonly number[] = [apiKeys.apiVersions, apiKeys.metadata];

export class LostSetups {
  #timeoutAtMs = Number.NEGATIVE_INFINITY;

  /** `nth` is 1 for a connection's first request. */
  noteFault(kind: FaultKind, apiKey: number, nth: number, nowMs: number): void {
    const isLoss = kind === 'lose-request' || kind === 'lose-reply';
    if (isLoss && setupRequests[nth - 1] === apiKey) this.#timeoutAtMs = nowMs + setupTimeoutMs;
  }

  /** Returns the time until the last setup that has lost a request or response times out. */
  waitLeftMs(nowMs: number): number {
    return Math.max(0, Math.round(this.#timeoutAtMs - nowMs));
  }
}
