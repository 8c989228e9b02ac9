import type { MemoryCluster } from '@sendonce/transport-memory';

type Transport = ReturnType<MemoryCluster['transport']>;

const joins: readonly string[] = ['JoinGroup', 'ConsumerGroupHeartbeat'];

/**
 * What `createKafkaTransport` returns under `environment()`. The bed recognises it in the options of a producer or consumer, and gives those
 * a transport of each test's Kafka instead. Any other user, such as a wrapper, sees each reset as a cluster that was replaced.
 *
 * @limit Test bed: Under `environment()`, a reset does not restart a producer whose transport is wrapped, as that of `sendonce/kafkajs` is.
 * It warns that the cluster has changed, and its unsent records reach the next test. Await each send.
 */
export class RedirectedTransport implements Transport {
  readonly #kafka: () => MemoryCluster;
  readonly #onJoin: () => void;
  #link: { readonly kafka: MemoryCluster; readonly transport: Transport };
  #isClosed = false;

  /** `onJoin` is called if a consumer that the bed does not know joins a group. */
  constructor(kafka: () => MemoryCluster, onJoin: () => void) {
    this.#kafka = kafka;
    this.#onJoin = onJoin;
    this.#link = { kafka: kafka(), transport: kafka().transport() };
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
    if (kafka !== this.#link.kafka && !this.#isClosed) this.#link = { kafka, transport: kafka.transport() };
    return this.#link.transport;
  }
}
