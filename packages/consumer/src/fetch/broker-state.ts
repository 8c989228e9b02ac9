import { longestThrottleMs } from '@sendonce/foundation';
import type { SentRequest } from '@sendonce/kafka-protocol/transport';
import type { Connections, PlannedFetch } from './fetch-plan.ts';
import { FetchSession } from './fetch-session.ts';
import { FetchWindow, nearWindowBytes, slowedAfterMs } from './fetch-window.ts';
import { lateAfterMs } from './recovery.ts';
import { ResponseSize } from './response-size.ts';

type Use = Pick<PlannedFetch<unknown>, 'kind' | 'maxWaitMs' | 'maxBytes'>;

/** A request's use of a connection. Only `BrokerState` changes it. */
export interface Transfer {
  readonly connection: string;
  readonly use: Use;
  readonly atMs: number;
  /** Whether a wide window allowed the request. No other is withdrawn, so that a huge batch gets through on a slow link. */
  readonly isWide: boolean;
  /** Set if the transport reports that it has sent the request. `aheadBytes` is the size of the backlog requests in flight before it. */
  sent: { readonly atMs: number; readonly aheadBytes: number; readonly withdraw: () => void } | null;
  firstByteAtMs: number | null;
  isWithdrawn: boolean;
}

const sessionConnection = 'fetch 0';
/**
 * The connections for partitions with a backlog. Only a wide window uses more than two. It is spread over connections because a broker
 * serves one request at a time on each, and its default `socket.send.buffer.bytes` lets each carry only about 200 KB in a round trip.
 */
const backlogConnections = Array.from({ length: 8 }, (_, index) => `fetch ${index + 1}`);
const reportThrottleEveryMs = 60_000;

/** The fetcher's state for one broker: its connections, fetch session, response size, window and throttling. */
export class BrokerState {
  readonly brokerId: number;
  /** When bytes of a late response last arrived. This distinguishes a slow link from a stalled broker. */
  receivingAtMs = Number.NEGATIVE_INFINITY;
  /** When a response from this broker was last found to be late. A late response updates this every second. */
  overdueAtMs = Number.NEGATIVE_INFINITY;
  readonly session = new FetchSession();
  readonly size = new ResponseSize();
  readonly window = new FetchWindow();
  /** Until this time, requests to this leader omit the consumer's rack, because a follower that it recommended has failed. */
  withoutRackUntilMs = Number.NEGATIVE_INFINITY;
  readonly #busy = new Map<string, Transfer>();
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
    const windowBytes = this.window.bytesAt(this.size.bytes, nowMs);
    const usable = Math.min(backlogConnections.length, Math.ceil(windowBytes / this.size.bytes));
    return {
      responseBytes: Math.floor(windowBytes / usable),
      windowBytes,
      sessionWaitMs: session === undefined ? null : session.use.maxWaitMs + session.atMs - nowMs,
      freeBacklogConnections: Math.max(0, usable - backlogConnections.filter((name) => this.#busy.has(name)).length),
      isHandingOver: this.#busy.values().some(({ use }) => use.kind === 'handover'),
    };
  }

  /** Reserves a free connection for this kind of request until {@link release}. Returns `undefined` if none is free. */
  acquire(use: Use, nowMs: number): Transfer | undefined {
    const names = use.kind === 'session' ? [sessionConnection] : backlogConnections;
    const connection = names.find((each) => !this.#busy.has(each));
    if (connection === undefined) return undefined;
    const isWide = use.kind === 'backlog' && this.window.bytesAt(this.size.bytes, nowMs) > nearWindowBytes;
    const transfer = { connection, use, atMs: nowMs, isWide, sent: null, firstByteAtMs: null, isWithdrawn: false };
    this.#busy.set(connection, transfer);
    return transfer;
  }

  release({ connection }: Transfer): void {
    this.#busy.delete(connection);
  }

  sent(transfer: Transfer, { roundTripMs, withdraw }: SentRequest, nowMs: number): void {
    const aheadBytes = bytesOf(this.#busy.values().filter(({ use, sent }) => use.kind === 'backlog' && sent !== null));
    transfer.sent = { atMs: nowMs, aheadBytes, withdraw };
    this.window.measured(transfer.connection, roundTripMs);
  }

  /** Notes that a part of a response has arrived. If that shows that the link has slowed down, a wide window is withdrawn. */
  progressed(transfer: Transfer, nowMs: number): void {
    transfer.firstByteAtMs ??= nowMs;
    if (nowMs - transfer.firstByteAtMs <= slowedAfterMs) return;
    const wide = [...this.#busy.values()].filter(({ isWide, isWithdrawn }) => isWide && !isWithdrawn);
    if (bytesOf(wide) <= nearWindowBytes) return;
    this.size.slowed();
    this.window.narrow(nowMs);
    for (const each of wide) {
      each.isWithdrawn = each.sent !== null;
      each.sent?.withdraw();
    }
  }

  /** Adapts the response size and the window after a response with `bytes` of records. */
  received({ use, atMs, sent, firstByteAtMs }: Transfer, bytes: number, nowMs: number): void {
    // Without a report of progress, a late response may have been in transit all that time, so it says nothing about the link.
    if (firstByteAtMs === null && nowMs - atMs > use.maxWaitMs + lateAfterMs) return;
    this.size.received(bytes, nowMs - (firstByteAtMs ?? nowMs), nowMs);
    if (sent === null || firstByteAtMs === null) return;
    // The broker may have held a poll. Any other response was due after one round trip, and has shared the link with those ahead of it.
    if (use.kind !== 'backlog') this.window.carried(bytes, nowMs - firstByteAtMs, nowMs);
    else this.window.carried(sent.aheadBytes + bytes, nowMs - sent.atMs - this.window.roundTripMs, nowMs);
  }

  /**
   * Narrows the window after a request has failed. Returns whether the wide window may be the only cause, as when the broker limits
   * connections. The partitions have not failed then, and are fetched again at once.
   */
  failed({ isWide, isWithdrawn, sent }: Transfer, isTimeout: boolean, nowMs: number): boolean {
    if (isTimeout) this.size.timedOut(nowMs);
    if (isTimeout || isWide) this.window.narrow(nowMs);
    return isWithdrawn || (isWide && sent === null);
  }

  /**
   * Records that the broker wants no requests for `throttleMs` (KIP-219). Returns true, at most once a minute, if that should be
   * reported.
   */
  throttle(throttleMs: number, nowMs: number): boolean {
    if (nowMs >= this.#throttledUntilMs) this.size.throttled(throttleMs, nowMs);
    this.#throttledUntilMs = Math.max(this.#throttledUntilMs, nowMs + Math.min(throttleMs, longestThrottleMs));
    this.window.narrow(this.#throttledUntilMs);
    if (nowMs - this.#throttleReportedAtMs < reportThrottleEveryMs) return false;
    this.#throttleReportedAtMs = nowMs;
    return true;
  }
}

function bytesOf(transfers: Iterable<Transfer>): number {
  let bytes = 0;
  for (const { use } of transfers) bytes += use.maxBytes;
  return bytes;
}
