import type { Runtime, TransportError } from '@sendonce/kafka-protocol/common';
import { SilenceWatch, type WatchedConnection } from '@sendonce/kafka-protocol/transport';
import type { Broker } from '../broker/broker.ts';
import type { ClientConnection } from '../broker/client-connection.ts';
import type { ClusterReply, ClusterRequest } from '../broker/requests.ts';

/** How long the Kafka transport waits for its second connection before it turns to another broker. */
const unresponsiveAfterMs = 2_000;

// See rule T4.
/**
 * Drops a silent connection when the Kafka transport would. An instance watches the requests to one broker that the Kafka
 * transport sends on one connection: either Produce, or Metadata and InitProducerId. They share a connection here, but quick
 * Metadata responses must not shorten the wait for slow Produce responses.
 *
 * One thing differs: this transport knows a lost response from a slow one, and gives only the latter's retry extra time. Tests that lose
 * several responses in a row have time limits of their own, which the extra time would exceed.
 */
export class WatchedRequests implements WatchedConnection {
  /** A response that overtakes a lost one is not counted, so that it cannot hide the loss. */
  replies = 0;
  readonly #broker: Broker;
  readonly #canOthersServe: (request: ClusterRequest) => boolean;
  readonly #watch: SilenceWatch<WatchedRequests>;
  /** Oldest first. */
  readonly #requests: ClusterRequest[] = [];
  #connection: ClientConnection | null = null;

  constructor(broker: Broker, runtime: Runtime, canOthersServe: (request: ClusterRequest) => boolean) {
    this.#broker = broker;
    this.#canOthersServe = canOthersServe;
    this.#watch = new SilenceWatch<WatchedRequests>(
      runtime,
      () => this,
      (_, silenceMs) => this.#onSilent(silenceMs),
    );
  }

  get inFlight(): number {
    return this.#requests.length;
  }

  get isResponseDue(): boolean {
    return this.#connection?.awaitedRequest === this.#requests[0];
  }

  send(
    connection: ClientConnection,
    request: ClusterRequest,
    timeoutMs: number,
    resolve: (reply: ClusterReply) => void,
    reject: (error: TransportError) => void,
  ): void {
    this.#connection = connection;
    this.#requests.push(request);
    this.#watch.start();
    connection.send(
      request,
      timeoutMs,
      (reply) => {
        if (request === this.#requests[0]) this.replies++;
        this.#remove(request);
        resolve(reply);
      },
      (error) => {
        this.#remove(request);
        reject(error);
      },
    );
  }

  #remove(request: ClusterRequest): void {
    this.#requests.splice(this.#requests.indexOf(request), 1);
    if (this.#requests.length === 0) this.#watch.finish();
  }

  /** The cluster's state shows what the Kafka transport learns from a second connection, and from other brokers. */
  #onSilent(silenceMs: number): void {
    const request = this.#requests[0]!;
    const isUnresponsive = silenceMs >= this.#watch.thresholdMs + unresponsiveAfterMs;
    if (this.#broker.state === 'paused' && !(isUnresponsive && this.#canOthersServe(request))) return;
    if (this.#broker.isRunning && request.api === 'produce' && request.produce.mayBeThrottled) {
      this.#watch.backOff();
      return;
    }
    const isSlow = this.#broker.isRunning && this.#connection?.awaitsLostResponse === false;
    const retryWaitMs = request.api === 'produce' ? request.produce.retryWaitMs : Number.POSITIVE_INFINITY;
    this.#watch.retried(isSlow ? retryWaitMs : 0);
    const why = `the connection was dropped: broker ${this.#broker.brokerId} sent no response on it for ${Math.round(silenceMs)} ms`;
    this.#connection?.giveUp(request, why, this.#broker.isRunning ? 'REQUEST_TIMEOUT' : 'CONNECTION_LOST');
  }
}
