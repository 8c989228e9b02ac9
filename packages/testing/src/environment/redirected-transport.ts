import type { MemoryCluster } from '@sendonce/transport-memory';

type Transport = ReturnType<MemoryCluster['transport']>;

/** The options of a Kafka transport that mean the same in memory. The others say how to reach the brokers. */
type KeptOptions = Pick<NonNullable<Parameters<MemoryCluster['transport']>[0]>, 'clientId' | 'allowAutoTopicCreation'>;

const joins: readonly string[] = ['JoinGroup', 'ConsumerGroupHeartbeat'];

/**
 * What `createKafkaTransport` returns under `environment()`. The bed recognises it in the options of a producer or consumer, and gives those
 * a transport of each test's Kafka instead. Any other user, such as a wrapper, sees each reset as a cluster that was replaced.
 */
export class RedirectedTransport implements Transport {
  readonly clientId: string | undefined;
  readonly #options: KeptOptions;
  readonly #kafka: () => MemoryCluster;
  readonly #onJoin: () => void;
  #link: { readonly kafka: MemoryCluster; readonly transport: Transport };
  #isClosed = false;

  /** `onJoin` is called if a consumer that the bed does not know joins a group. */
  constructor(kafka: () => MemoryCluster, onJoin: () => void, { clientId, allowAutoTopicCreation }: KeptOptions) {
    this.clientId = clientId;
    this.#options = { clientId: clientId || undefined, allowAutoTopicCreation };
    this.#kafka = kafka;
    this.#onJoin = onJoin;
    this.#link = { kafka: kafka(), transport: this.on(kafka()) };
  }

  /** Returns a transport to one test's Kafka. It keeps the `clientId`, since consumers with different ones may have different handlers. */
  on(kafka: MemoryCluster): Transport {
    return kafka.transport(this.#options);
  }

  get clusterId(): string | undefined {
    return this.#link.transport.clusterId;
  }

  readonly connect: Transport['connect'] = (signal) => this.#current.connect(signal);
  readonly metadata: Transport['metadata'] = (topics, options) => this.#current.metadata(topics, options);
  readonly initProducerId: Transport['initProducerId'] = () => this.#current.initProducerId();
  readonly produce: Transport['produce'] = (brokerId, request) => this.#current.produce(brokerId, request);

  readonly request: Transport['request'] = (brokerId, api, body, options) => {
    if (joins.includes(api.name)) this.#onJoin();
    return this.#current.request(brokerId, api, body, options);
  };

  readonly close = (): Promise<void> => {
    this.#isClosed = true;
    return this.#link.transport.close();
  };

  /** The earlier transport is left open, since a closed one would fail its requests for good. It keeps no process alive. */
  get #current(): Transport {
    const kafka = this.#kafka();
    if (kafka !== this.#link.kafka && !this.#isClosed) this.#link = { kafka, transport: this.on(kafka) };
    return this.#link.transport;
  }
}

/**
 * Returns a client's option `kafka` for one test, in place of `given`. Only a cluster that `createsTopics` needs to know whether the client's
 * transports may ask for that, and only then is a function of the service's called to find out.
 */
export function redirectedKafka(given: unknown, kafka: MemoryCluster, createsTopics: boolean): object {
  const source: KeptOptions & { transport?(): Transport } = Object(given);
  if (!createsTopics) return kafka;
  const { allowAutoTopicCreation } = source;
  if (typeof source.transport !== 'function') return { transport: () => kafka.transport({ allowAutoTopicCreation }) };
  const sample = source.transport();
  void sample.close();
  return sample instanceof RedirectedTransport ? { transport: () => sample.on(kafka) } : kafka;
}
