import type { Runtime, TransportError } from '@sendonce/foundation';
import { resultsAfterCopies, SilenceWatch, type WatchedConnection } from '@sendonce/kafka-protocol/transport';
import type { Broker } from '../broker/broker.ts';
import type { ClientConnection } from '../broker/client-connection.ts';
import type { ClusterReply, ClusterRequest } from '../broker/requests.ts';

/** How long the Kafka transport waits for its second connection before it turns to another broker. */
const unresponsiveAfterMs = 2_000;

/** What a watch needs from the rest of the transport and the cluster. */
export interface Surroundings {
  canOthersServe(request: ClusterRequest): boolean;
  /** Whether the request is safe to send twice, and this is still the broker for it. */
  mayCopy(request: ClusterRequest): boolean;
  newConnection(): ClientConnection;
}

interface Call {
  readonly request: ClusterRequest;
  readonly timeoutMs: number;
  readonly resolve: (reply: ClusterReply) => void;
  /** The connections of its copies. */
  readonly copies: ClientConnection[];
}

// See rule T4.
/**
 * Drops a silent connection when the Kafka transport would. An instance watches the requests to one broker that the Kafka
 * transport sends on one connection: either Produce, or Metadata and InitProducerId. They share a connection here, but quick
 * Metadata responses must not shorten the wait for slow Produce responses.
 *
 * One thing differs: this transport knows a lost response from a slow one, and copies only a slow retry. A test that loses several
 * responses in a row then sees an attempt for each.
 */
export class WatchedRequests implements WatchedConnection {
  /** A response that overtakes a lost one is not counted, so that it cannot hide the loss. */
  replies = 0;
  readonly #broker: Broker;
  readonly #around: Surroundings;
  readonly #watch: SilenceWatch<WatchedRequests>;
  /** Oldest first. */
  readonly #calls: Call[] = [];
  #connection: ClientConnection | null = null;

  constructor(broker: Broker, runtime: Runtime, around: Surroundings) {
    this.#broker = broker;
    this.#around = around;
    this.#watch = new SilenceWatch<WatchedRequests>(
      runtime,
      () => this,
      (_, silenceMs) => this.#onSilent(silenceMs),
    );
  }

  get inFlight(): number {
    return this.#calls.length;
  }

  get isResponseDue(): boolean {
    return this.#connection?.awaitedRequest === this.#calls[0]?.request;
  }

  send(
    connection: ClientConnection,
    request: ClusterRequest,
    timeoutMs: number,
    resolve: (reply: ClusterReply) => void,
    reject: (error: TransportError) => void,
  ): void {
    this.#connection = connection;
    const call: Call = {
      request,
      timeoutMs,
      copies: [],
      resolve: (reply) =>
        resolve(
          call.copies.length > 0 && reply.api === 'produce'
            ? { ...reply, results: resultsAfterCopies(reply.results) }
            : reply,
        ),
    };
    this.#calls.push(call);
    this.#watch.start();
    connection.send(
      request,
      timeoutMs,
      (reply) => {
        if (call === this.#calls[0]) this.replies++;
        this.#remove(call);
        call.resolve(reply);
      },
      (error) => {
        if (error.code === 'REQUEST_TIMEOUT') this.#watch.timedOut();
        this.#remove(call);
        reject(error);
      },
    );
  }

  #remove(call: Call): void {
    this.#calls.splice(this.#calls.indexOf(call), 1);
    if (this.#calls.length === 0) this.#watch.finish();
    for (const copy of call.copies) copy.reset('the copied request has ended');
  }

  /** The cluster's state shows what the Kafka transport learns from a second connection, and from other brokers. */
  #onSilent(silenceMs: number): void {
    const call = this.#calls[0]!;
    const { request } = call;
    const { state, isRunning } = this.#broker;
    const isUnresponsive = silenceMs >= this.#watch.thresholdMs + unresponsiveAfterMs;
    if (state === 'paused' && !(isUnresponsive && this.#around.canOthersServe(request))) return;
    const isSlow = isRunning && this.#connection?.awaitsLostResponse === false;
    if (isRunning && request.api === 'produce' && request.produce.mayBeThrottled) this.#watch.backOff();
    else if (isSlow && this.#watch.isRetry && this.#around.mayCopy(request)) this.#copy(call);
    else {
      this.#watch.retried();
      this.#giveUp(call);
    }
  }

  #copy(call: Call): void {
    this.#watch.copied();
    const connection = this.#around.newConnection();
    call.copies.push(connection);
    const onReply = (reply: ClusterReply): void => {
      call.resolve(reply);
      this.#watch.copyResponded();
      this.#giveUp(call);
    };
    connection.send(call.request, call.timeoutMs, onReply, ({ code }) => {
      // A copy that `beforeWrite` has refused says nothing about the broker.
      if (code !== 'WITHDRAWN') this.#giveUp(call);
    });
  }

  #giveUp(call: Call): void {
    if (!this.#calls.includes(call)) return;
    this.#watch.stop();
    const { brokerId, isRunning } = this.#broker;
    const why = `the connection was dropped: broker ${brokerId} sent no response on it for ${Math.round(this.#watch.silenceMs)} ms`;
    this.#connection?.giveUp(call.request, why, isRunning ? 'REQUEST_TIMEOUT' : 'CONNECTION_LOST');
  }
}
