import { apiVersions } from '@sendonce/kafka-protocol';
import { type Runtime, type TimerHandle, TransportError } from '@sendonce/producer-core/transport';
import type { BrokerVersions } from '../protocol/api-versions.ts';
import { FrameReader, maxFrameBytes } from '../protocol/frame-reader.ts';
import type { Call, EncodeTarget } from './call.ts';
import { isTlsSocket, type OpenConnection } from './connection-opener.ts';
import { reset } from './reset.ts';

/**
 * Bytes that may wait in the socket before further requests wait outside of it, where they can still be refused as not sent.
 * A little more than one request of the default `maxRequestSize`.
 */
const maxBufferedBytes = 2 * 1024 * 1024;

export interface ConnectionOptions {
  readonly opened: OpenConnection;
  /** For messages. */
  readonly address: string;
  readonly clientId: string;
  readonly runtime: Runtime;
  readonly usesSasl: boolean;
  /** Nothing is sent or answered after this; calls in flight have failed. Called once, never from inside `send`. */
  readonly onClosed: (error: TransportError) => void;
  /** A reply came in, or a reason to wait has gone. */
  readonly onProgress: () => void;
}

/** Requests out, replies in, in one order (T3). Knows no retry, no queue and no time limit; those are the link's. */
export class Connection {
  readonly #options: ConnectionOptions;
  readonly #frames = new FrameReader(
    (frame, ownsBytes) => this.#onFrame(frame, ownsBytes),
    () => this.#inFlight[0]?.longestReplyBytes ?? maxFrameBytes,
  );
  readonly #inFlight: Call[] = [];
  #target: EncodeTarget;
  /** Calls that expect no reply, until the system has taken their bytes. */
  #unanswered: Call[] = [];
  #newUnanswered = 0;
  #correlationId = 0;
  #isFlushScheduled = false;
  #isThrottled = false;
  #throttleTimer: TimerHandle | null = null;
  #closedWith: TransportError | null = null;
  #replies = 0;

  constructor(options: ConnectionOptions) {
    this.#options = options;
    const { clientId, opened } = options;
    this.#target = { pieces: [], clientId, brokerVersions: new Map([[apiVersions.key, apiVersions.versions]]) };
    const { socket } = opened;
    // The first of these ends it. After an error TLS stays open, and after the broker's last word Node would first send what waits.
    socket.on('error', (error) => this.close(this.#lost(error)));
    socket.on('end', () => this.close(this.#lost(null)));
    socket.on('close', () => this.close(this.#lost(null)));
    socket.on('drain', options.onProgress);
    opened.onData((chunk) => this.#onData(chunk));
    if (socket.destroyed || socket.readableEnded) process.nextTick(() => this.close(this.#lost(null)));
  }

  /** As the broker told: until then it is asked for them alone. */
  set brokerVersions(brokerVersions: BrokerVersions) {
    this.#target = { ...this.#target, brokerVersions };
  }

  get canSend(): boolean {
    return !this.#isThrottled && !this.#closedWith && this.#options.opened.socket.writableLength < maxBufferedBytes;
  }

  get isClosed(): boolean {
    return this.#closedWith !== null;
  }

  get inFlight(): number {
    return this.#inFlight.length;
  }

  get replies(): number {
    return this.#replies;
  }

  /** Whether the broker owes an answer that it has no reason to hold back. */
  get isOwedAnswer(): boolean {
    const [next] = this.#inFlight;
    return next !== undefined && !next.mayWait;
  }

  get isThrottled(): boolean {
    return this.#isThrottled;
  }

  /** Bytes that the system has not taken yet. */
  get bufferedBytes(): number {
    return this.#options.opened.socket.writableLength;
  }

  /** Of the session, as the broker told when it began; 0 when it did not. */
  get sessionLifetimeMs(): number {
    return this.#options.opened.sessionLifetimeMs;
  }

  /** The earliest deadline among the calls in flight; Infinity when there is none. */
  get earliestDeadlineMs(): number {
    let earliest = Number.POSITIVE_INFINITY;
    for (const { deadlineMs } of this.#inFlight) earliest = Math.min(earliest, deadlineMs);
    return earliest;
  }

  send(call: Call): void {
    if (this.#closedWith) {
      call.fail(this.#closedWith);
      return;
    }
    const correlationId = this.#correlationId;
    this.#correlationId = (correlationId + 1) & 0x7fff_ffff;
    call.correlationId = correlationId;
    try {
      call.encode(this.#target, correlationId);
    } catch (error) {
      call.fail(error as Error);
      return;
    }
    if (call.expectsReply) this.#inFlight.push(call);
    else {
      this.#unanswered.push(call);
      this.#newUnanswered++;
    }
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    // What is sent in one turn leaves in one system call.
    process.nextTick(this.#flush);
  }

  /**
   * Ends the connection: every call in flight fails with `error`, or with what `errorOf` says about it. Where one was in flight the
   * connection is reset (T4): closed in an orderly way it would go on delivering for seconds what its callers have sent anew by then.
   */
  close(error: TransportError, errorOf: (call: Call) => TransportError = () => error): void {
    if (this.#closedWith) return;
    this.#closedWith = error;
    if (this.#throttleTimer !== null) this.#options.runtime.cancel(this.#throttleTimer);
    const { socket, tcpSocket = socket } = this.#options.opened;
    if (this.#inFlight.length > 0 || this.#unanswered.length > 0) reset(tcpSocket);
    socket.destroy();
    for (const call of this.#inFlight.splice(0)) call.fail(errorOf(call));
    for (const call of this.#unanswered.splice(0)) call.fail(errorOf(call));
    this.#options.onClosed(error);
  }

  readonly #flush = (): void => {
    this.#isFlushScheduled = false;
    if (this.#closedWith) return;
    const { socket } = this.#options.opened;
    const { pieces } = this.#target;
    const last = pieces.pop()!;
    if (pieces.length > 0) socket.cork();
    for (const piece of pieces) socket.write(piece);
    if (this.#newUnanswered === 0) socket.write(last);
    else socket.write(last, this.#onHandedOver(this.#newUnanswered));
    this.#newUnanswered = 0;
    if (pieces.length > 0) socket.uncork();
    pieces.length = 0;
  };

  /** A call without a reply is over when the system has its bytes: the caller may use the batch's memory again after that. */
  #onHandedOver(count: number): (error?: Error | null) => void {
    return (error) => {
      // After a failure the socket's 'close' event follows, which tells the calls.
      if (!error) for (const call of this.#unanswered.splice(0, count)) call.unanswered();
    };
  }

  #onData(chunk: Buffer): void {
    if (this.#closedWith) return;
    try {
      this.#frames.push(chunk);
    } catch (error) {
      this.close(this.#malformed(error as Error));
      return;
    }
    if (!this.#closedWith) this.#options.onProgress();
  }

  #onFrame(frame: Buffer, ownsBytes: boolean): void {
    if (this.#closedWith) return;
    const call = this.#inFlight[0];
    const correlationId = frame.readInt32BE(0);
    if (call === undefined || call.correlationId !== correlationId) {
      throw new Error(
        `a reply to request ${correlationId}, expected was ${call === undefined ? 'none' : call.correlationId}`,
      );
    }
    const throttleTimeMs = call.answer(frame, ownsBytes);
    this.#inFlight.shift();
    this.#replies++;
    if (throttleTimeMs > 0) this.#throttle(throttleTimeMs);
  }

  /** The broker reads nothing from this connection for that long (KIP-219): sending would only fill its buffers and ours. */
  #throttle(ms: number): void {
    const { runtime, onProgress } = this.#options;
    if (this.#throttleTimer !== null) runtime.cancel(this.#throttleTimer);
    this.#isThrottled = true;
    this.#throttleTimer = runtime.schedule(ms, () => {
      this.#isThrottled = false;
      this.#throttleTimer = null;
      onProgress();
    });
  }

  #lost(cause: Error | null): TransportError {
    const how = cause ? `was lost (${cause.message})` : 'was closed by the broker';
    return new TransportError(`The connection to ${this.#options.address} ${how}${this.#securityHint(cause)}.`, {
      sent: 'maybe',
      code: 'CONNECTION_LOST',
      ...(cause ? { cause } : {}),
    });
  }

  /** A listener that expects TLS or SASL drops the connection without an error response. */
  #securityHint(cause: Error | null): string {
    const { usesSasl, opened } = this.#options;
    if (this.#inFlight.length === 0) return '';
    // Every listener responds to ApiVersions before authentication, but a TLS listener cannot read it in plain text.
    if (this.#replies === 0 && !isTlsSocket(opened.socket))
      return '. It never responded: if this listener requires TLS, set `ssl`';
    const isRefusal = cause === null && this.#replies <= 1 && !usesSasl;
    return isRefusal ? '. It closed it at the first request: this listener may require SASL, and no `sasl` is set' : '';
  }

  #malformed(cause: Error): TransportError {
    return new TransportError(
      `${this.#options.address} sent what is not a reply of a Kafka broker: ${cause.message}. The connection was dropped.`,
      {
        sent: 'maybe',
        code: 'MALFORMED_REPLY',
        cause,
      },
    );
  }
}
