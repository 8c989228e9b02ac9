import { type Api, type Fields, type Given, metadata, type ValueOf } from '@sendonce/kafka-protocol';
import {
  type ClusterMetadata,
  type MetadataOptions,
  type PartitionResult,
  type ProduceRequest,
  type ProducerIdentity,
  type ProtocolAnswer,
  type ProtocolRequestOptions,
  type ProtocolTransport,
  TransportError,
} from '@sendonce/producer-core/transport';
import { BrokerLinks } from './broker-links.ts';
import { ApiCall } from './connection/api-call.ts';
import { BrokerLink, closedError } from './connection/broker-link.ts';
import { type BrokerAddress, type ConnectionOpener, withResetWarning } from './connection/connection-opener.ts';
import { ControlLinks } from './control-links.ts';
import { type KafkaTransportOptions, type ResolvedOptions, resolveOptions } from './options.ts';
import { anyQuestion } from './protocol/any-request.ts';
import { toldBrokers } from './protocol/broker-addresses.ts';
import { producerIdQuestion } from './protocol/init-producer-id.ts';
import { metadataQuestion } from './protocol/metadata.ts';
import { type ProduceContext, produceQuestion } from './protocol/produce.ts';
import type { Question } from './protocol/question.ts';
import { showsCredentials } from './sasl/mechanisms.ts';
import { socketOpener } from './socket-opener.ts';
import { TextGuard } from './text-guard.ts';

/**
 * A transport to a Kafka cluster (2.8 to 4.x, or whatever speaks its protocol). Opens nothing until it is used.
 *
 * Throws `ConfigError` for an option that is unknown, wrong, or in conflict with another.
 */
export function createKafkaTransport(options: KafkaTransportOptions): ProtocolTransport {
  return new KafkaTransport(resolveOptions(options));
}

/** Produce requests have a connection of their own: nothing that an application asks beside them holds them up. */
const produceConnection = '';

export class KafkaTransport implements ProtocolTransport {
  readonly limits: readonly string[];
  readonly #options: ResolvedOptions;
  readonly #opener: ConnectionOpener;
  readonly #produceContext: ProduceContext;
  readonly #brokerLinks = new BrokerLinks((address) => this.#createLink(address));
  readonly #controlLinks: ControlLinks;
  #isClosed = false;

  constructor(options: ResolvedOptions) {
    this.limits = limitsOf(options);
    this.#options = options;
    const texts = new TextGuard(options.sasl);
    this.#produceContext = { texts, onHints: (brokers) => this.#brokerLinks.learnHints(brokers) };
    this.#opener = withResetWarning(options.connectionOpener ?? socketOpener(options, texts));
    const book = { known: () => this.#brokerLinks.addresses, bootstrap: options.bootstrap };
    const hasCredentials = options.sasl !== undefined;
    this.#controlLinks = new ControlLinks(
      book,
      (address) => this.#createLink(address),
      options.runtime,
      hasCredentials,
    );
  }

  async connect(signal?: AbortSignal): Promise<void> {
    this.#assertOpen();
    if (!signal) {
      await this.#findServingBroker();
      return;
    }
    const aborted = Promise.withResolvers<never>();
    const onAbort = () =>
      aborted.reject(
        new TransportError('Connecting was aborted.', { sent: 'no', code: 'ABORTED', cause: signal.reason }),
      );
    if (signal.aborted) onAbort();
    else signal.addEventListener('abort', onAbort, { once: true });
    try {
      await Promise.race([aborted.promise, this.#findServingBroker(signal)]);
    } finally {
      signal.removeEventListener('abort', onAbort);
    }
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#controlLinks.close();
    this.#brokerLinks.close();
  }

  async metadata(
    topics: readonly string[],
    { allowAutoTopicCreation = true }: MetadataOptions = {},
  ): Promise<ClusterMetadata> {
    const mayCreate = allowAutoTopicCreation && this.#options.allowAutoTopicCreation;
    const cluster = await this.#askAnyBroker(metadataQuestion(topics, mayCreate));
    this.#brokerLinks.learnAll(cluster.brokers);
    this.#controlLinks.prune();
    return cluster;
  }

  initProducerId(): Promise<ProducerIdentity> {
    return this.#askAnyBroker(producerIdQuestion);
  }

  produce(brokerId: number, request: ProduceRequest): Promise<PartitionResult[]> {
    return this.#ask(brokerId, produceConnection, produceQuestion(request, this.#produceContext), request.timeoutMs);
  }

  async request<Q extends Fields, R extends Fields>(
    brokerId: number | null,
    api: Api<Q, R>,
    body: Given<ValueOf<Q>>,
    { timeoutMs, connection, versions }: ProtocolRequestOptions,
  ): Promise<ProtocolAnswer<R>> {
    const question = anyQuestion(api, body, versions);
    const answer =
      brokerId === null
        ? await this.#askAnyBroker(question, timeoutMs)
        : await this.#ask(brokerId, connection, question, timeoutMs);
    const brokers = toldBrokers(api, answer.body);
    if (api.key === metadata.key) this.#brokerLinks.learnAll(brokers);
    else this.#brokerLinks.learnHints(brokers);
    return answer;
  }

  /** A listener tells its versions to everybody. Only the answer to another request shows that it serves us. */
  async #findServingBroker(signal?: AbortSignal): Promise<void> {
    for (let others = (await this.#options.bootstrap()).length - 1; ; others--) {
      try {
        await this.#controlLinks.connected(signal);
        await this.metadata([]);
        return;
      } catch (error) {
        const isItsOwn = error instanceof TransportError && error.retriable && error.code !== 'NO_BROKER_REACHABLE';
        if (others <= 0 || !isItsOwn || signal?.aborted) throw error;
      }
    }
  }

  /** What it rejects with before anything was sent is thrown inside the promise. */
  #ask<Q extends Fields, R extends Fields, T>(
    brokerId: number,
    connection: string,
    question: Question<Q, R, T>,
    timeoutMs: number,
  ): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#assertOpen();
      this.#brokerLinks.to(brokerId, connection).submit(new ApiCall(question, resolve, reject), timeoutMs);
    });
  }

  async #askAnyBroker<Q extends Fields, R extends Fields, T>(
    question: Question<Q, R, T>,
    timeoutMs = this.#options.requestTimeoutMs,
  ): Promise<T> {
    this.#assertOpen();
    const link = await this.#controlLinks.connected();
    try {
      return await new Promise<T>((resolve, reject) => link.submit(new ApiCall(question, resolve, reject), timeoutMs));
    } catch (error) {
      this.#controlLinks.avoid(link);
      throw error;
    }
  }

  #createLink(address: BrokerAddress): BrokerLink {
    this.#assertOpen();
    const { runtime, connectionTimeoutMs, authenticationTimeoutMs, reauthenticationThresholdMs, sasl } = this.#options;
    const mayAuthenticate = sasl !== undefined || this.#options.connectionOpener !== undefined;
    return new BrokerLink({
      address,
      opener: this.#opener,
      runtime,
      clientId: this.#options.clientId,
      openTimeoutMs: connectionTimeoutMs + (mayAuthenticate ? authenticationTimeoutMs : 0),
      usesSasl: mayAuthenticate,
      reauthenticationThresholdMs,
    });
  }

  #assertOpen(): void {
    if (this.#isClosed) throw closedError();
  }
}

function limitsOf({ ssl, sasl, unencryptedCredentialsTo }: ResolvedOptions): string[] {
  const limits: string[] = [];
  if (sasl && !ssl && showsCredentials(sasl)) {
    limits.push(
      `The credentials go unencrypted to ${unencryptedCredentialsTo.join(', ')}: whoever is on the way can read and use them.`,
    );
  }
  const { rejectUnauthorized, checkServerIdentity } = typeof ssl === 'object' ? ssl : {};
  const isOffForAll = process.env.NODE_TLS_REJECT_UNAUTHORIZED === '0';
  if (ssl && !(rejectUnauthorized ?? !isOffForAll)) {
    const setting =
      rejectUnauthorized === false ? 'ssl.rejectUnauthorized is false' : 'NODE_TLS_REJECT_UNAUTHORIZED is 0';
    limits.push(`${setting}: whoever is on the way can pass for the cluster.`);
  } else if (checkServerIdentity !== undefined) {
    limits.push(
      'ssl.checkServerIdentity is your own: whoever has a certificate that it takes can pass for the cluster.',
    );
  }
  return limits;
}
