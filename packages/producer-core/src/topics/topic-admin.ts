import { defaultRequestTimeoutMs } from '@sendonce/foundation';
import type { Api, Fields, Given, ValueOf, VersionRange } from '@sendonce/kafka-protocol';
import * as kafka from '@sendonce/kafka-protocol';
import type { ProtocolResponse, ProtocolTransport } from '@sendonce/kafka-protocol/transport';

type Send = <Q extends Fields, R extends Fields>(
  api: Api<Q, R>,
  body: Given<ValueOf<Q>>,
  options?: { readonly versions?: VersionRange; readonly connection?: string },
) => Promise<ProtocolResponse<R>>;
export type RequestOptions = Parameters<Send>[2];
export type BodyOf<A extends { readonly response: Fields }> = ValueOf<A['response']>;
export type CreatedTopic = BodyOf<typeof kafka.createTopics>['topics'][number];
export type NewTopic = {
  readonly name: string;
  readonly partitions?: number | undefined;
  readonly replicationFactor?: number | undefined;
  readonly config?: Readonly<Record<string, unknown>> | undefined;
};

const adminOptions = { timeoutMs: defaultRequestTimeoutMs, connection: 'admin' };
const resourceTypes = { topic: 2, broker: 4 };

/** Builds the admin requests about topics. Each method sends one request, and leaves error codes and retries to its caller. */
export class TopicAdmin {
  protected readonly send: Send;

  constructor(send: Send) {
    this.send = send;
  }

  /** Addresses one broker, or with `null` any broker. Called on a subclass, it returns an instance of that. */
  static at<T>(
    this: new (
      send: Send,
    ) => T,
    transport: ProtocolTransport,
    brokerId: number | null = null,
    options = adminOptions,
  ): T {
    return new this((api, body, own) => transport.request(brokerId, api, body, { ...options, ...own }));
  }

  /** Describes these topics without creating them, or with `null` every topic that this user may describe. */
  async metadata(names: readonly string[] | null, options?: RequestOptions): Promise<BodyOf<typeof kafka.metadata>> {
    const topics = names?.map((name) => ({ name })) ?? null;
    return (await this.send(kafka.metadata, { topics, allowAutoTopicCreation: false }, options)).body;
  }

  /** `assignments` lists the brokers of each partition, and replaces the topic's counts. */
  async createTopic(
    { name, partitions = -1, replicationFactor, config = {} }: NewTopic,
    { validateOnly = false, assignments = [] }: { validateOnly?: boolean; assignments?: readonly number[][] } = {},
  ): Promise<CreatedTopic> {
    const isAssigned = assignments.length > 0;
    const topic = {
      name,
      numPartitions: isAssigned ? -1 : partitions,
      // A count that was copied from another topic is 0 on Azure Event Hubs, which lists no replicas. -1 asks for the broker's default.
      replicationFactor: isAssigned ? -1 : replicationFactor || -1,
      assignments: assignments.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds })),
      configs: Object.entries(config).map(([setting, value]) => ({ name: setting, value: String(value) })),
    };
    return (await this.send(kafka.createTopics, { topics: [topic], timeoutMs: 10_000, validateOnly })).body.topics[0]!;
  }

  /** Sets these settings of a topic, and leaves its others. Returns the error code. */
  async setTopicConfigs(resourceName: string, config: Readonly<Record<string, string>>): Promise<number> {
    const configs = Object.entries(config).map(([name, value]) => ({ name, configOperation: 0, value }));
    const resources = [{ resourceType: resourceTypes.topic, resourceName, configs }];
    return (await this.send(kafka.incrementalAlterConfigs, { resources })).body.responses[0]!.errorCode;
  }

  async describeConfigs(
    type: 'topic' | 'broker',
    names: readonly string[],
    configurationKeys: readonly string[],
  ): Promise<BodyOf<typeof kafka.describeConfigs>['results']> {
    const resourceType = resourceTypes[type];
    const resources = names.map((resourceName) => ({ resourceType, resourceName, configurationKeys }));
    return (await this.send(kafka.describeConfigs, { resources })).body.results;
  }
}
