import type { Runtime } from '@sendonce/foundation';
import { AdaptiveTimeout, scheduleLastCall } from '@sendonce/foundation';

// A lost response leaves a connection open and silent for the whole request timeout (T4). After three seconds of silence the
// transport opens a second connection, and drops the first only if the second responds before it, or is refused. A broker that
// responds slowly looks the same, so the threshold doubles with each retry, and a slow response sets a longer one. A retry
// that is silent too keeps its connection if it may be copied: see request-copies.ts.
//
// A broker that is silent on every connection may be overloaded. The request then waits for its timeout, or until the cluster stops
// listing that broker.
//
// With `requestTimeoutMs` set or idempotence off, a produce request always gets its whole timeout, since the broker may be
// throttling. Only produce, metadata and producer ID requests are watched, because a broker may hold a fetch or a join on purpose.

const pollIntervalMs = 500;
/** Retries would go out after 3, 9, 21 and 45 s, and then every 30 s. A copied retry times out after 33 s, so the next copy is due 12 s later. */
const afterCopiesTimedOutMs = 12_000;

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
  /** The bytes that have arrived, including those of an incomplete response. */
  readonly receivedBytes?: number;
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
  #seenReceivedBytes = 0;
  #polledAtMs = 0;
  #silenceMs = 0;
  /** How long the connection had been silent when its request was last copied; 0 without a copy. */
  #copiedAfterMs = 0;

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

  /** How long the connection had been silent at the last poll. */
  get silenceMs(): number {
    return this.#silenceMs;
  }

  /** Whether the watch has seen no response since an earlier silence. */
  get isRetry(): boolean {
    return this.#timeout.hasTimedOut;
  }

  /** Notes that the connection is dropped for its silence. The retry starts the watch again, so that it sees a quick response. */
  retried(): void {
    this.#timeout.backOff();
    this.stop();
  }

  /** Notes that the silent request is copied. The copy gets as much time as a retry would. */
  copied(): void {
    this.#timeout.backOff();
    this.#copiedAfterMs = this.#silenceMs;
  }

  /** Notes that a request has used its whole timeout, and stops polling. */
  timedOut(): void {
    const wasCopied = this.#copiedAfterMs > 0;
    this.stop();
    if (!wasCopied) return;
    this.#timeout.succeeded(0);
    this.#timeout.backOff(afterCopiesTimedOutMs);
  }

  /** Notes that a copy got its response first, so that the earlier ones were lost and say nothing about the broker's speed. */
  copyResponded(): void {
    this.#timeout.succeeded(0);
  }

  stop(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = null;
    this.#copiedAfterMs = 0;
  }

  /** Stops polling after the last request has ended, and learns from any response since the last poll. */
  finish(): void {
    this.stop();
    if (this.#watched !== null) {
      this.#silenceMs += Math.min(this.#runtime.monotonicMs() - this.#polledAtMs, pollIntervalMs);
      this.#learn(this.#watched);
    }
    this.#watched = null;
  }

  #learn({ replies }: Connection): void {
    if (replies !== this.#seenReplies) this.#timeout.succeeded(this.#silenceMs);
  }

  readonly #poll = (): void => {
    this.#cancelTimer = null;
    const connection = this.#connection();
    // Every poll counts alike. One is late by the time that the process stood still, which is not the broker's, and Node may run one early.
    this.#silenceMs += pollIntervalMs;
    this.#polledAtMs = this.#runtime.monotonicMs();
    if (connection !== null && connection === this.#watched && !this.#hasProgress(connection)) {
      if (this.#silenceMs >= this.#copiedAfterMs + this.#timeout.ms) this.#onSilent(connection, this.#silenceMs);
    } else {
      if (this.#watched !== null) this.#learn(this.#watched);
      this.#watched = connection;
      this.#silenceMs = 0;
      this.#copiedAfterMs = 0;
    }
    this.#seenReplies = connection?.replies ?? 0;
    this.#seenBufferedBytes = connection?.bufferedBytes ?? 0;
    this.#seenReceivedBytes = connection?.receivedBytes ?? 0;
    if (connection !== null && connection.inFlight > 0)
      this.#cancelTimer = scheduleLastCall(this.#runtime, pollIntervalMs, this.#poll);
  };

  /**
   * A response, or a reason for its absence: bytes are leaving or arriving, the connection is throttled, or the request
   * may be delayed.
   */
  #hasProgress(connection: Connection): boolean {
    return (
      connection.replies !== this.#seenReplies ||
      (connection.bufferedBytes ?? 0) < this.#seenBufferedBytes ||
      (connection.receivedBytes ?? 0) > this.#seenReceivedBytes ||
      connection.isThrottled === true ||
      !connection.isResponseDue
    );
  }
}
