import { AdaptiveTimeout } from '@sendonce/kafka-protocol/common';
import type { Connections, PlannedFetch } from './fetch-plan.ts';
import { FetchSession } from './fetch-session.ts';
import { ResponseSize } from './response-size.ts';

type Use = Pick<PlannedFetch<unknown>, 'kind' | 'maxWaitMs'>;

const sessionConnection = 'fetch 0';
/** Two, so that one response is in transit while the other is handled. */
const backlogConnections = ['fetch 1', 'fetch 2'];
/** Far above what a quota causes. If the broker still throttles after that, it says so again. */
const longestThrottleMs = 300_000;
const reportThrottleEveryMs = 60_000;

/** What the fetcher knows about one broker. */
export class BrokerState {
  readonly brokerId: number;
  /** When bytes of a late response last arrived: a slow link is not a stall. */
  receivingAtMs = Number.NEGATIVE_INFINITY;
  /** When a response was last found to be late, which is checked every second. */
  overdueAtMs = Number.NEGATIVE_INFINITY;
  readonly session = new FetchSession();
  readonly size = new ResponseSize();
  readonly timeout = new AdaptiveTimeout();
  /** Until then, requests name no rack: a follower that this leader recommended has failed. */
  withoutRackUntilMs = Number.NEGATIVE_INFINITY;
  readonly #busy = new Map<string, { readonly kind: Use['kind']; readonly waitsUntilMs: number }>();
  #throttledUntilMs = Number.NEGATIVE_INFINITY;
  #throttleReportedAtMs = Number.NEGATIVE_INFINITY;

  constructor(brokerId: number) {
    this.brokerId = brokerId;
  }

  get throttledUntilMs(): number {
    return this.#throttledUntilMs;
  }

  connectionsAt(nowMs: number): Connections {
    const session = this.#busy.get(sessionConnection);
    return {
      responseBytes: this.size.bytes,
      sessionWaitMs: session === undefined ? null : session.waitsUntilMs - nowMs,
      freeBacklogConnections: backlogConnections.filter((name) => !this.#busy.has(name)).length,
      isHandingOver: [...this.#busy.values()].some(({ kind }) => kind === 'handover'),
    };
  }

  /** The name of a free connection of that kind, which is busy until {@link release}. */
  acquire({ kind, maxWaitMs }: Use, nowMs: number): string | undefined {
    const name = (kind === 'session' ? [sessionConnection] : backlogConnections).find((each) => !this.#busy.has(each));
    if (name !== undefined) this.#busy.set(name, { kind, waitsUntilMs: nowMs + maxWaitMs });
    return name;
  }

  release(connection: string): void {
    this.#busy.delete(connection);
  }

  /** The broker asks for no requests for so long (KIP-219). Returns whether that is worth reporting again. */
  throttle(throttleMs: number, nowMs: number): boolean {
    if (nowMs >= this.#throttledUntilMs) this.size.throttled(throttleMs, nowMs);
    this.#throttledUntilMs = Math.max(this.#throttledUntilMs, nowMs + Math.min(throttleMs, longestThrottleMs));
    if (nowMs - this.#throttleReportedAtMs < reportThrottleEveryMs) return false;
    this.#throttleReportedAtMs = nowMs;
    return true;
  }
}
