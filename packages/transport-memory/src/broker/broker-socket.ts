import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { Codecs } from '../config/codecs.ts';
import type { EventLog } from '../config/events.ts';
import type { FaultPlan } from '../config/fault-plan.ts';
import { type ClusterReply, type ClusterRequest, detach, isSilent, requestFields } from './requests.ts';

/** A request in transit. */
export interface Envelope {
  /** Matches the response to its request. */
  readonly correlationId: number;
  readonly request: ClusterRequest;
  readonly plan: FaultPlan | null;
  /** Whether the request's bytes are a copy of the sender's. */
  readonly isDetached: boolean;
  /** For an injected duplicate: the original's fault plan and outcome. */
  readonly copyOf?: FaultPlan;
}

/** The client's end, as seen by the broker. */
export interface SocketClient {
  /** For an acks=0 request, signals only that it was processed. */
  deliver(envelope: Envelope, reply: ClusterReply): void;
  /** The broker closed the connection, or its process died. */
  end(why: string): void;
  /** The connection was reset. */
  reset(why: string): void;
}

/** What a connection needs from its broker. */
export interface SocketBroker {
  readonly brokerId: number;
  readonly events: EventLog;
  readonly codecs: Codecs;
  readonly isRunning: boolean;
  /** The broker's incarnation, incremented on each restart. */
  readonly incarnation: number;
  handle(envelope: Envelope, done: (reply: ClusterReply) => void): void;
  remember(socket: BrokerSocket): void;
  forget(socket: BrokerSocket): void;
}

/**
 * The broker's end of a connection. As in Kafka, requests are processed one at a time in arrival order, each after the
 * previous response. Requests from a disconnected client are still processed, possibly much later if the broker is
 * paused, and their responses are discarded.
 */
export class BrokerSocket {
  readonly #broker: SocketBroker;
  #client: SocketClient | null;
  #inbox: Envelope[] = [];
  #isBusy = false;
  #isDead = false;
  /** The broker incarnation that accepted the connection. */
  readonly #incarnation: number;

  constructor(broker: SocketBroker, client: SocketClient | null) {
    this.#broker = broker;
    this.#client = client;
    this.#incarnation = broker.incarnation;
  }

  receive(envelope: Envelope): void {
    if (this.#isDead || this.#incarnation !== this.#broker.incarnation) return;
    // The broker dropped this socket when its client disconnected with no request pending.
    if (this.#client === null) this.#broker.remember(this);
    const mustWait = this.#isBusy || !this.#broker.isRunning;
    const isReady = !mustWait || envelope.isDetached;
    this.#inbox.push(isReady ? envelope : { ...envelope, request: detach(envelope.request), isDetached: true });
    if (!mustWait) this.work();
  }

  /** Processes the queued requests. */
  work(): void {
    while (this.#inbox.length > 0 && !this.#isBusy && !this.#isDead && this.#broker.isRunning) {
      const envelope = this.#inbox[0]!;
      if (envelope.copyOf?.wasRefused) {
        this.#inbox.shift();
        continue;
      }
      this.#isBusy = true;
      const { request } = envelope;
      const missingCodecs = request.api === 'produce' ? this.#broker.codecs.missingFor(request.produce.partitions) : [];
      if (missingCodecs.length > 0) {
        void this.#loadCodecs(missingCodecs);
        return;
      }
      this.#inbox.shift();
      let isSynchronous = true;
      this.#broker.handle(envelope, (reply) => {
        this.#isBusy = false;
        this.#respond(envelope, reply);
        if (!isSynchronous) this.work();
      });
      isSynchronous = false;
    }
    this.#leaveWhenDone();
  }

  /**
   * The first batch of a codec waits for it to load. Queued requests are copied, since senders may reuse their buffers.
   */
  async #loadCodecs(codecIds: readonly number[]): Promise<void> {
    const first = this.#inbox[0]!;
    if (!first.isDetached) this.#inbox[0] = { ...first, request: detach(first.request), isDetached: true };
    await Promise.all(codecIds.map((codecId) => this.#broker.codecs.load(codecId)));
    this.#isBusy = false;
    this.work();
  }

  /** The client closed its end. */
  clientLeft(): void {
    this.#client = null;
    this.#leaveWhenDone();
  }

  /** The broker died: unprocessed requests are lost and the connection breaks. */
  die(why: string): void {
    this.#isDead = true;
    this.#inbox = [];
    const client = this.#client;
    this.#client = null;
    client?.end(why);
  }

  #respond(envelope: Envelope, reply: ClusterReply): void {
    const { request, plan } = envelope;
    if (plan !== null) {
      const wasDone = plan.answers.some(({ when }) => when === 'after');
      plan.wasRefused = !wasDone && hasError(reply, storedAllTheSame);
    }
    const client = this.#client;
    if (client === null) return;
    if (plan?.reset === 'after') {
      this.#broker.events.record({
        type: 'connection-reset',
        when: 'after',
        ...requestFields(this.#broker.brokerId, request),
      });
      client.reset('the connection was reset before the response arrived');
      return;
    }
    if (isSilent(request) && hasError(reply)) {
      // With acks=0 there is no response to carry an error, so Kafka closes the connection.
      client.end('a batch with acks "none" was rejected');
      return;
    }
    if (plan?.loseReply && !isSilent(request)) {
      this.#broker.events.record({ type: 'reply-lost', ...requestFields(this.#broker.brokerId, request) });
      return;
    }
    client.deliver(envelope, reply);
  }

  #leaveWhenDone(): void {
    if (this.#client === null && this.#inbox.length === 0 && !this.#isBusy) this.#broker.forget(this);
  }
}

/** Errors returned even though the leader appended the batch. */
const storedAllTheSame: readonly number[] = [
  protocolErrorCodes.REQUEST_TIMED_OUT,
  protocolErrorCodes.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
];

function hasError(reply: ClusterReply, but: readonly number[] = []): boolean {
  if (reply.api !== 'produce') return reply.api === 'error';
  return reply.results.some(({ errorCode }) => errorCode !== protocolErrorCodes.NONE && !but.includes(errorCode));
}
