import { wholeNumber } from '@sendonce/producer-core/option-reader';
import { ConfigError, type ProtocolTransport } from '@sendonce/producer-core/transport';
import { listen } from '#listen';
import { Broker, type BrokerState } from './broker/broker.ts';
import type { ClusterRequest } from './broker/requests.ts';
import { Codecs } from './config/codecs.ts';
import { type ClusterEvent, type ClusterEventListener, type ClusterEventType, EventLog } from './config/events.ts';
import {
  type ClusterSettings,
  type MemoryClusterOptions,
  readClusterOptions,
  readTransactionVersion,
  type TopicOptions,
} from './config/options.ts';
import { Faults } from './faults/faults.ts';
import { GroupCoordinators } from './group/coordinators.ts';
import { type ConsumerOptions, MemoryConsumer, readConsumerOptions } from './in-process/consumer.ts';
import { PartitionHandle } from './in-process/partition-handle.ts';
import { MemoryTransport, type MemoryTransportOptions } from './in-process/transport.ts';
import type { DumpRow } from './log/dump.ts';
import { Controller } from './replication/controller.ts';
import { TransactionCoordinators } from './transaction/coordinators.ts';
import type { ClusterAddress } from './wire/listen.ts';
import { type ListenOptions, readListenOptions } from './wire/listen-options.ts';
import type { WireContext } from './wire/served/served-api.ts';
import { SharedMemory } from './wire/shared-memory.ts';
import { WireConnection, type WireSocket } from './wire/wire-connection.ts';

/** One broker of the cluster, as a process. */
export interface BrokerHandle {
  readonly brokerId: number;
  readonly state: BrokerState;
  /** SIGKILL: its connections break, what it had not worked on is gone, its logs stay. */
  kill(): void;
  /** Starts it when it was killed; otherwise stops it cleanly and starts it again. It reads its logs before it serves. */
  restart(): void;
  /** SIGSTOP: nothing breaks, nothing is answered, and what clients write waits in the sockets. */
  pause(): void;
  /** SIGCONT: it works through what waited, and hears of new leaders only then. */
  resume(): void;
}

/** A Kafka cluster in this process. */
export class MemoryCluster {
  /** Things that go wrong on purpose. */
  readonly faults: Faults;
  readonly #settings: ClusterSettings;
  readonly #codecs: Codecs;
  readonly #eventLog: EventLog;
  readonly #controller: Controller;
  readonly #groups: GroupCoordinators;
  readonly #brokers = new Map<number, Broker>();

  /** @internal Use {@link createMemoryCluster}. */
  constructor(settings: ClusterSettings) {
    const { runtime } = settings;
    this.#settings = settings;
    this.#codecs = new Codecs(settings.codecs);
    this.#eventLog = new EventLog(() => runtime.monotonicMs());
    this.#controller = new Controller(settings, this.#codecs, this.#eventLog, (topic) =>
      this.#groups.topicChanged(topic),
    );
    const transactions = new TransactionCoordinators(this.#controller, settings, this.#eventLog.record);
    this.#groups = new GroupCoordinators(this.#controller, settings, this.#eventLog.record);
    this.faults = new Faults(runtime, {
      producerIdBlocks: (delay) => this.#controller.producerIds.slowDown(delay),
      transactionMarkers: (delay) => transactions.slowDown(delay),
    });
    const surroundings = {
      controller: this.#controller,
      groups: this.#groups,
      transactions,
      codecs: this.#codecs,
      events: this.#eventLog,
      runtime,
    };
    for (let brokerId = 1; brokerId <= settings.brokers; brokerId++) {
      const broker = new Broker(brokerId, surroundings);
      this.#brokers.set(brokerId, broker);
      this.#controller.register(broker);
    }
    for (const [name, topic] of settings.topics) this.#controller.addTopic(name, topic);
  }

  /** A new client's transport, with connections of its own. */
  transport(options: MemoryTransportOptions = {}): ProtocolTransport {
    return new MemoryTransport({ ...this.#network, brokers: this.#brokers, context: this.#wireContext }, options);
  }

  /**
   * Speaks Kafka's protocol with a client on a connection that somebody else made, as a simulation does in the process.
   * @internal
   */
  serve(brokerId: number, socket: WireSocket): void {
    const memory = new SharedMemory(Number.POSITIVE_INFINITY);
    new WireConnection(socket, this.#brokers.get(brokerId)!, { ...this.#network, memory, context: this.#wireContext });
  }

  /**
   * Opens a port for each broker, where Kafka clients in any language can connect. `faults` strike their requests as those of
   * {@link transport}. Close it when the test ends, or write `await using`. The cluster needs the platform's runtime.
   * @throws {ConfigError} when a port is taken.
   */
  async listen(options: ListenOptions = {}): Promise<ClusterAddress> {
    return listen(this.#brokers, readListenOptions(options), {
      ...this.#network,
      controller: this.#controller,
    });
  }

  /**
   * Where metadata says that a broker lives: for who makes connections in the process.
   * @internal
   */
  addressOf(brokerId: number): { readonly host: string; readonly port: number } {
    return this.#controller.addressOf(brokerId);
  }

  get #wireContext(): WireContext {
    const controller = this.#controller;
    return {
      controller,
      addressOf: (brokerId) => controller.addressOf(brokerId),
      nowMs: () => this.#settings.runtime.wallClockMs(),
    };
  }

  /** What lies between clients and brokers. */
  get #network() {
    const { runtime, latency } = this.#settings;
    return {
      runtime,
      latency,
      events: this.#eventLog,
      planFaults: (brokerId: number, request: ClusterRequest) => this.faults.plan(brokerId, request),
    };
  }

  /** @throws {ConfigError} when there is no such broker. Ids begin at 1. */
  broker(brokerId: number): BrokerHandle {
    const broker = this.#brokers.get(wholeNumber(undefined, { min: 1 })(brokerId, 'brokerId'));
    if (broker !== undefined) return broker;
    throw new ConfigError(`there is no broker ${brokerId}, only 1 to ${this.#brokers.size}`, ['brokerId']);
  }

  /** @throws {ConfigError} when there is no such partition. */
  partition(topic: string, partition: number): PartitionHandle {
    return new PartitionHandle(this.#controller, topic, partition, () => this.#settings.runtime.random());
  }

  /** The leader's batch headers, as Kafka's log dump shows them. */
  dump(topic: string, partition: number): DumpRow[] {
    return this.partition(topic, partition).log();
  }

  /** @throws {ConfigError} when the topic exists, or an option is wrong. */
  createTopic(topic: string, options: TopicOptions = {}): void {
    this.#controller.createTopic(topic, options);
  }

  /** With its records and its producer state. Made again under the same name it is another topic, with another id. */
  deleteTopic(topic: string): void {
    this.#controller.deleteTopic(topic);
  }

  /** @param partitions How many the topic has then. */
  addPartitions(topic: string, partitions: number): void {
    this.#controller.addPartitions(topic, partitions);
  }

  /** Blocks of producer ids that were on their way are lost with it; none is given twice (M1). */
  restartController(): void {
    this.#controller.producerIds.restart();
  }

  /**
   * Tells clients from now on to speak this version of transactions, as an upgrade of the feature `transaction.version` does.
   * @throws {ConfigError} when it is not 1 or 2.
   */
  setTransactionVersion(version: 1 | 2): void {
    this.#controller.setTransactionVersion(readTransactionVersion(version, 'version'));
  }

  /**
   * Joins a consumer group, which is rebalanced at once.
   * @throws {ConfigError} naming the option that is wrong or unknown.
   */
  consumer(options: ConsumerOptions): MemoryConsumer {
    const read = readConsumerOptions(options);
    return new MemoryConsumer(read, {
      groups: this.#groups,
      partition: ({ topic, partition }) => this.#controller.partition(topic, partition),
      codecs: this.#codecs,
      record: this.#eventLog.record,
    });
  }

  /** The offset of the next record that a group has to process; null when it committed nothing. */
  committedOffset(groupId: string, topic: string, partition: number): number | null {
    return this.#groups.committed(groupId, { topic, partition });
  }

  /** What happened, oldest first: the last ten thousand events or more. A copy. Requests, connections and stored batches are not among them. */
  get events(): readonly ClusterEvent[] {
    return [...this.#eventLog.kept];
  }

  /** How often each kind of event happened since the cluster was made, those that `events` does not keep included. */
  get eventCounts(): Readonly<Partial<Record<ClusterEventType, number>>> {
    return Object.fromEntries(this.#eventLog.counts);
  }

  /**
   * Tells of events while they happen, of requests, connections and stored batches too. Returns how to stop.
   * @param types Which ones; all of them where it is left out.
   */
  onEvent(listener: ClusterEventListener, types?: readonly ClusterEventType[]): () => void {
    return this.#eventLog.listen(listener, types);
  }
}

/**
 * Makes a cluster: brokers, topics, a network between them and their clients.
 * @throws {ConfigError} naming the option that is wrong or unknown.
 */
export function createMemoryCluster(options: MemoryClusterOptions = {}): MemoryCluster {
  return new MemoryCluster(readClusterOptions(options));
}
