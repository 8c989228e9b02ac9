import { protocolErrorCodes } from '@sendonce/producer-core/transport';
import type { Codecs } from '../config/codecs.ts';
import type { EventLog } from '../config/events.ts';
import type { FaultPlan } from '../config/fault-plan.ts';
import { type ClusterReply, type ClusterRequest, detach, isSilent, requestFields } from './requests.ts';

/** A request as it travels. */
export interface Envelope {
  /** Ties the reply to its request. */
  readonly correlationId: number;
  readonly request: ClusterRequest;
  readonly plan: FaultPlan | null;
  /** Whether the request's bytes are a copy of the sender's. */
  readonly isDetached: boolean;
  /** For a copy that the network made: what was planned for the first one, and came of it. */
  readonly copyOf?: FaultPlan;
}

/** The client's end, as far as the broker sees it. */
export interface SocketClient {
  /** Of a request that wants no answer: that it was worked on. */
  deliver(envelope: Envelope, reply: ClusterReply): void;
  /** The broker closed the connection, or the system did that for a process that died. */
  end(why: string): void;
  /** The connection was reset. */
  reset(why: string): void;
}

/** The broker, as far as its connections need it. */
export interface SocketBroker {
  readonly brokerId: number;
  readonly events: EventLog;
  readonly codecs: Codecs;
  readonly isRunning: boolean;
  /** Counts the processes that this broker has been. */
  readonly life: number;
  handle(envelope: Envelope, done: (reply: ClusterReply) => void): void;
  remember(socket: BrokerSocket): void;
  forget(socket: BrokerSocket): void;
}

/**
 * The broker's end of a connection. One request at a time is worked on, in the order of arrival, and the next one only after
 * its reply, as Kafka does. A client that goes away takes nothing back: what it wrote is still worked on, maybe much later
 * when the broker was frozen, and nobody hears the answer.
 */
export class BrokerSocket {
  readonly #broker: SocketBroker;
  #client: SocketClient | null;
  #inbox: Envelope[] = [];
  #isBusy = false;
  #isDead = false;
  /** The process that accepted the connection. The next one knows nothing of it. */
  readonly #life: number;

  constructor(broker: SocketBroker, client: SocketClient | null) {
    this.#broker = broker;
    this.#client = client;
    this.#life = broker.life;
  }

  receive(envelope: Envelope): void {
    if (this.#isDead || this.#life !== this.#broker.life) return;
    // The broker forgot it when its client had left and nothing was under way, as far as it knew.
    if (this.#client === null) this.#broker.remember(this);
    const mustWait = this.#isBusy || !this.#broker.isRunning;
    const isReady = !mustWait || envelope.isDetached;
    this.#inbox.push(isReady ? envelope : { ...envelope, request: detach(envelope.request), isDetached: true });
    if (!mustWait) this.work();
  }

  /** Works through what has arrived. */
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
        this.#answer(envelope, reply);
        if (!isSynchronous) this.work();
      });
      isSynchronous = false;
    }
    this.#leaveWhenDone();
  }

  /** Looking into the first batch of a codec has to wait for it. What the sender may change meanwhile is copied. */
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

  /** The process died: what it had not worked on is gone, and the client sees the connection break. */
  die(why: string): void {
    this.#isDead = true;
    this.#inbox = [];
    const client = this.#client;
    this.#client = null;
    client?.end(why);
  }

  #answer(envelope: Envelope, reply: ClusterReply): void {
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
      client.reset('the connection was reset before the answer came');
      return;
    }
    if (isSilent(request) && hasError(reply)) {
      // There is no reply that could carry an error: Kafka cuts the connection instead.
      client.end('a batch with acks "none" was refused');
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

/** Answers that say no, although the leader has the batch. */
const storedAllTheSame: readonly number[] = [
  protocolErrorCodes.REQUEST_TIMED_OUT,
  protocolErrorCodes.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
];

function hasError(reply: ClusterReply, but: readonly number[] = []): boolean {
  if (reply.api !== 'produce') return reply.api === 'error';
  return reply.results.some(({ errorCode }) => errorCode !== protocolErrorCodes.NONE && !but.includes(errorCode));
}
