import { longestThrottleMs } from '@sendonce/foundation';
import type { Connections, PlannedFetch } from './fetch-plan.ts';
import { FetchSession } from './fetch-session.ts';
import { ResponseSize } from './response-size.ts';

type Use = Pick<PlannedFetch<unknown>, 'kind' | 'maxWaitMs'>;

const sessionConnection = 'fetch 0';
/** The connections for partitions with a backlog. There are two, so that one response can be in transit while the other is handled. */
const backlogConnections = ['fetch 1', 'fetch 2'];
const reportThrottleEveryMs = 60_000;

/** The fetcher's state for one broker: its connections, fetch session, response size and throttling. */
export class BrokerState {
  readonly brokerId: number;
  /** When bytes of a late response last arrived. This distinguishes a slow link from a stalled broker. */
  receivingAtMs = Number.NEGATIVE_INFINITY;
  /** When a response from this broker was last found to be late. A late response updates this every second. */
  overdueAtMs = Number.NEGATIVE_INFINITY;
  readonly session = new FetchSession();
  readonly size = new ResponseSize();
  /** Until this time, requests to this leader omit the consumer's rack, because a follower that it recommended has failed. */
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

  /** Reserves a free connection for this kind of request until {@link release}. Returns its name, or `undefined` if none is free. */
  acquire({ kind, maxWaitMs }: Use, nowMs: number): string | undefined {
    const name = (kind === 'session' ? [sessionConnection] : backlogConnections).find((each) => !this.#busy.has(each));
    if (name !== undefined) this.#busy.set(name, { kind, waitsUntilMs: nowMs + maxWaitMs });
    return name;
  }

  release(connection: string): void {
    this.#busy.delete(connection);
  }

  /**
   * Records that the broker wants no requests for `throttleMs` (KIP-219). Returns true, at most once a minute, if that should be
   * reported.
   */
  throttle(throttleMs: number, nowMs: number): boolean {
    if (nowMs >= this.#throttledUntilMs) this.size.throttled(throttleMs, nowMs);
    this.#throttledUntilMs = Math.max(this.#throttledUntilMs, nowMs + Math.min(throttleMs, longestThrottleMs));
    if (nowMs - this.#throttleReportedAtMs < reportThrottleEveryMs) return false;
    this.#throttleReportedAtMs = nowMs;
    return true;
  }
}
