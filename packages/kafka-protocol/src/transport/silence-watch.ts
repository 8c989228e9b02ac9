import type { Runtime } from '../runtime/runtime.ts';
import { AdaptiveTimeout } from '../time/adaptive-timeout.ts';
import { scheduleLastCall } from '../time/last-call.ts';

// Dead connections are detected after three seconds (T4). A lost response leaves a connection open and silent for the
// whole request timeout. The transport opens a second connection, and drops the first if only the second responds. If
// neither does, the producer looks for another leader. The threshold adapts to slow brokers. With `requestTimeoutMs`
// set or idempotence off, a produce request waits as long as the second responds, since the broker may be throttling.
// Calls to `request()` skip this, because fetches and joins wait by design.

const pollIntervalMs = 500;

/** What a {@link SilenceWatch} reads from a connection. */
export interface WatchedConnection {
  /** How many responses have arrived in the order of their requests. */
  readonly replies: number;
  readonly inFlight: number;
  /** Whether the next response is one that the broker has no reason to delay. */
  readonly isResponseDue: boolean;
  /** Whether the broker has announced a throttle time that has not passed yet. */
  readonly isThrottled?: boolean;
  /** Bytes that the operating system has not accepted yet. */
  readonly bufferedBytes?: number;
}

/**
 * Detects connections that are dead but not closed (a middlebox dropped its state, or the broker is frozen). TCP does
 * not report these, and the request timeout is much longer.
 *
 * Polls twice a second while requests are in flight, which avoids a timer per request.
 */
export class SilenceWatch<Connection extends WatchedConnection> {
  readonly #runtime: Runtime;
  readonly #connection: () => Connection | null;
  readonly #onSilent: (connection: Connection, silenceMs: number) => void;
  readonly #timeout = new AdaptiveTimeout(Number.POSITIVE_INFINITY);
  #cancelTimer: (() => void) | null = null;
  #watched: Connection | null = null;
  #seenReplies = 0;
  #seenBufferedBytes = 0;
  #silentSinceMs = 0;

  constructor(
    runtime: Runtime,
    connection: () => Connection | null,
    onSilent: (connection: Connection, silenceMs: number) => void,
  ) {
    this.#runtime = runtime;
    this.#connection = connection;
    this.#onSilent = onSilent;
  }

  /** Starts polling, unless already started. */
  start(): void {
    if (this.#cancelTimer !== null) return;
    this.#watched = null;
    this.#poll();
  }

  /** How long a connection may be silent before it is reported, which happens at every poll from then on. */
  get thresholdMs(): number {
    return this.#timeout.ms;
  }

  backOff(): void {
    this.#timeout.backOff();
  }

  stop(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = null;
  }

  /** Stops polling after the last request has ended, and learns from any response since the last poll. */
  finish(): void {
    this.stop();
    if (this.#watched !== null) this.#learn(this.#watched, this.#runtime.monotonicMs());
    this.#watched = null;
  }

  #learn(connection: Connection, nowMs: number): void {
    if (connection.replies !== this.#seenReplies) this.#timeout.succeeded(nowMs - this.#silentSinceMs);
  }

  readonly #poll = (): void => {
    this.#cancelTimer = null;
    const connection = this.#connection();
    const nowMs = this.#runtime.monotonicMs();
    if (connection !== null && connection === this.#watched && !this.#hasProgress(connection)) {
      const silenceMs = nowMs - this.#silentSinceMs;
      if (silenceMs >= this.#timeout.ms) this.#onSilent(connection, silenceMs);
    } else {
      if (connection !== null && connection === this.#watched) this.#learn(connection, nowMs);
      this.#watched = connection;
      this.#silentSinceMs = nowMs;
    }
    this.#seenReplies = connection?.replies ?? 0;
    this.#seenBufferedBytes = connection?.bufferedBytes ?? 0;
    if (connection !== null && connection.inFlight > 0)
      this.#cancelTimer = scheduleLastCall(this.#runtime, pollIntervalMs, this.#poll);
  };

  /**
   * A response, or a reason for its absence: buffered bytes are draining, the connection is throttled, or the request
   * may be delayed.
   */
  #hasProgress(connection: Connection): boolean {
    return (
      connection.replies !== this.#seenReplies ||
      (connection.bufferedBytes ?? 0) < this.#seenBufferedBytes ||
      connection.isThrottled === true ||
      !connection.isResponseDue
    );
  }
}
