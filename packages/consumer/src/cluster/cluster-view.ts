import {
  type ClusterMetadata,
  type ProtocolTransport,
  protocolErrorCodes,
  protocolErrorName,
  SendonceError,
} from '@sendonce/producer-core/transport';
import type { TopicPartition } from '../model/topic-partition.ts';

export interface Leader {
  /** -1 while the partition has no leader. */
  readonly brokerId: number;
  /** -1: unknown. */
  readonly epoch: number;
}

const noLeader: Leader = { brokerId: -1, epoch: -1 };

interface KnownTopic {
  readonly errorCode: number;
  readonly topicId: string | undefined;
  /** By partition. */
  readonly leaders: readonly Leader[];
}

/** Cached metadata of the consumer's topics. Its requests never auto-create a topic. */
export class ClusterView {
  readonly #transport: ProtocolTransport;
  #topics: ReadonlySet<string>;
  readonly #onUpdate: () => void;
  /** The first topic ID seen for each subscribed topic. */
  readonly #firstIds = new Map<string, string>();
  /** The first partition count seen for each subscribed topic; 0 if it did not exist. */
  readonly #firstCounts = new Map<string, number>();
  #known: ReadonlyMap<string, KnownTopic> = new Map();
  #refreshing: Promise<void> | null = null;
  #groupTopics: readonly string[] = [];

  /**
   * `onUpdate` is called after each refresh: leaders may have moved, and topics may have been
   * recreated.
   */
  constructor(transport: ProtocolTransport, topics: readonly string[], onUpdate: () => void = () => {}) {
    this.#transport = transport;
    this.#topics = new Set(topics);
    this.#onUpdate = onUpdate;
  }

  /** Requests metadata for all topics. Concurrent callers share one request. */
  refresh(): Promise<void> {
    this.#refreshing ??= this.#request([...new Set([...this.#topics, ...this.#groupTopics])])
      .then((known) => {
        this.#known = known;
        this.#onUpdate();
      })
      .finally(() => {
        this.#refreshing = null;
      });
    return this.#refreshing;
  }

  /** Replaces the subscribed topics. Those in `created` count as created after the consumer started. */
  subscribe(topics: readonly string[], created: readonly string[]): void {
    this.#topics = new Set(topics);
    for (const topic of created) this.#firstCounts.set(topic, 0);
  }

  /** Includes these topics in every refresh: a group's leader also watches those that only other members read. */
  watch(groupTopics: Iterable<string>): void {
    this.#groupTopics = [...groupTopics];
  }

  /** -1 if no leader is known. */
  leaderOf(partition: TopicPartition): number {
    return this.leaderAndEpochOf(partition).brokerId;
  }

  leaderAndEpochOf({ topic, partition }: TopicPartition): Leader {
    return this.#known.get(topic)?.leaders[partition] ?? noLeader;
  }

  topicIdOf(topic: string): string | undefined {
    return this.#known.get(topic)?.topicId;
  }

  /** Whether the topic was deleted and recreated since the consumer started. */
  wasRecreated(topic: string): boolean {
    const topicId = this.topicIdOf(topic);
    return topicId !== undefined && topicId !== this.#firstIds.get(topic);
  }

  /**
   * How many of the topic's partitions existed when this consumer started; `undefined` until
   * metadata has arrived.
   */
  firstCountOf(topic: string): number | undefined {
    return this.wasRecreated(topic) ? 0 : this.#firstCounts.get(topic);
  }

  topicNameOf(topicId: string): string | undefined {
    return [...this.#known].find(([, known]) => known.topicId === topicId)?.[0];
  }

  isForbidden(topic: string): boolean {
    return this.#known.get(topic)?.errorCode === protocolErrorCodes.TOPIC_AUTHORIZATION_FAILED;
  }

  /** Why a topic can't be read; `null` when it can. */
  faultOf(topic: string): string | null {
    const known = this.#known.get(topic);
    if (known === undefined || known.errorCode === protocolErrorCodes.NONE) return null;
    if (known.errorCode === protocolErrorCodes.UNKNOWN_TOPIC_OR_PARTITION)
      return `Topic "${topic}" does not exist: it was deleted, has not been created yet, or its name is wrong.`;
    if (known.errorCode === protocolErrorCodes.TOPIC_AUTHORIZATION_FAILED)
      return `Not authorized to read topic "${topic}". Grant this user the Read ACL on the topic.`;
    return `Cannot read topic "${topic}": the broker returned ${protocolErrorName(known.errorCode)}.`;
  }

  /** Each subscribed topic, with the reason if it cannot be read. */
  get faults(): readonly { readonly topic: string; readonly fault: string | null }[] {
    return Array.from(this.#topics, (topic) => ({ topic, fault: this.faultOf(topic) }));
  }

  /** Cached partition counts; 0 for a topic that does not exist. */
  get partitionCounts(): ReadonlyMap<string, number> {
    return new Map([...this.#known].map(([topic, { leaders }]) => [topic, leaders.length]));
  }

  /** Fresh partition counts, also for topics that only other members subscribe to. */
  async countPartitions(topics: readonly string[]): Promise<ReadonlyMap<string, number>> {
    const known = await this.#requestOrCached([...new Set([...this.#topics, ...topics])]);
    const unresolved = [...known].find(([, { errorCode }]) => !finalCodes.includes(errorCode));
    // Counting unknown partitions as missing would revoke them from their owners.
    if (unresolved !== undefined) {
      throw new SendonceError(
        `Cannot get the partitions of topic "${unresolved[0]}": the broker returned ${protocolErrorName(unresolved[1].errorCode)}.`,
        { code: 'TOPIC_UNKNOWN', retriable: true },
      );
    }
    return new Map(topics.map((topic) => [topic, known.get(topic)?.leaders.length ?? 0]));
  }

  /**
   * Falls back to cached metadata, so that a failed request does not delay the assignment of known
   * partitions.
   */
  async #requestOrCached(topics: readonly string[]): Promise<ReadonlyMap<string, KnownTopic>> {
    try {
      this.#known = await this.#request(topics);
    } catch (error) {
      if (!topics.every((topic) => this.#known.has(topic))) throw error;
    }
    return this.#known;
  }

  async #request(topics: readonly string[]): Promise<ReadonlyMap<string, KnownTopic>> {
    const metadata: ClusterMetadata = await this.#transport.metadata(topics, { allowAutoTopicCreation: false });
    for (const { topic, topicId, errorCode, partitions } of metadata.topics) {
      if (!this.#topics.has(topic)) continue;
      if (topicId !== undefined && !this.#firstIds.has(topic)) this.#firstIds.set(topic, topicId);
      const isCounted = partitions.length > 0 || errorCode === protocolErrorCodes.UNKNOWN_TOPIC_OR_PARTITION;
      if (isCounted && !this.#firstCounts.has(topic)) this.#firstCounts.set(topic, partitions.length);
    }
    return new Map(
      metadata.topics.map(({ topic, errorCode, topicId, partitions }) => [
        topic,
        {
          errorCode,
          topicId,
          leaders: partitions.map(({ leader, leaderEpoch }) => ({ brokerId: leader, epoch: leaderEpoch })),
        },
      ]),
    );
  }
}

/** Results that settle the partition count, which is 0 for a missing or unauthorized topic. */
const finalCodes: readonly number[] = [
  protocolErrorCodes.NONE,
  protocolErrorCodes.UNKNOWN_TOPIC_OR_PARTITION,
  protocolErrorCodes.TOPIC_AUTHORIZATION_FAILED,
  protocolErrorCodes.INVALID_TOPIC_EXCEPTION,
];
