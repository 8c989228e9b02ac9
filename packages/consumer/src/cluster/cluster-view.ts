import { SendonceError } from '@sendonce/foundation';
import { protocolErrorCodes, protocolErrorName } from '@sendonce/kafka-protocol';
import type { ClusterMetadata, ProtocolTransport, TopicMetadata } from '@sendonce/kafka-protocol/transport';
import { nameOf, type TopicPartition } from '../model/topic-partition.ts';
import { type Incarnation, Incarnations } from './incarnations.ts';

export interface Leader {
  /** The leader's broker ID, or -1 while the partition has no leader. */
  readonly brokerId: number;
  /** The leader epoch, or -1 if it is unknown. */
  readonly epoch: number;
}

const noLeader: Leader = { brokerId: -1, epoch: -1 };

/** After this many failures in a row at a partition's leader, its epoch may be the wrong one, as after a restore of the cluster's metadata. */
const failuresToDoubtLeader = 10;

type Wait = (request: Promise<void>) => Promise<unknown>;

interface KnownTopic {
  readonly errorCode: number;
  readonly topicId: string | undefined;
  /** The leader of each partition, indexed by partition number. */
  readonly leaders: readonly Leader[];
}

/** Cached metadata of the consumer's topics. Its requests never auto-create a topic. */
export class ClusterView {
  /** The brokers in the latest metadata response. */
  brokers: ClusterMetadata['brokers'] = [];
  readonly #transport: ProtocolTransport;
  #topics: ReadonlySet<string>;
  readonly #listeners: (() => void)[] = [];
  readonly #incarnations = new Incarnations();
  /** The first partition count seen for each subscribed topic; 0 if it did not exist. */
  readonly #firstCounts = new Map<string, number>();
  #known: ReadonlyMap<string, KnownTopic> = new Map();
  /** The names of the partitions whose next metadata is accepted whatever its leader epoch. */
  readonly #doubted = new Set<string>();
  #refreshing: Promise<void> | null = null;
  #groupTopics: readonly string[] = [];
  #clusterId: string | undefined;

  constructor(transport: ProtocolTransport, topics: readonly string[]) {
    this.#transport = transport;
    this.#topics = new Set(topics);
  }

  /**
   * Registers a listener that runs after each refresh, before any caller sees the new metadata, to react to new leaders or recreated
   * topics.
   */
  onUpdate(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** The cluster ID from the most recent metadata response that had one. */
  get clusterId(): string | undefined {
    return this.#clusterId;
  }

  /** Refreshes the metadata of all subscribed and watched topics. Concurrent callers share one request. */
  refresh(): Promise<void> {
    this.#refreshing ??= this.#update([...new Set([...this.#topics, ...this.#groupTopics])]).finally(() => {
      this.#refreshing = null;
    });
    return this.#refreshing;
  }

  /** Like {@link refresh}, but never shares a request that was sent before this call, whose response could be outdated. */
  async refreshAfterNow(): Promise<void> {
    if (this.#refreshing !== null) await Promise.allSettled([this.#refreshing]);
    await this.refresh();
  }

  /** Replaces the subscribed topics. Those in `created` count as created after the consumer started. */
  subscribe(topics: readonly string[], created: readonly string[]): void {
    this.#topics = new Set(topics);
    for (const topic of created) this.#firstCounts.set(topic, 0);
  }

  /** Adds these topics to every refresh. The group leader must also watch topics that only other members subscribe to. */
  watch(groupTopics: Iterable<string>): void {
    this.#groupTopics = [...groupTopics];
  }

  /** Returns the broker ID of the partition's leader, or -1 if none is known. */
  leaderOf(partition: TopicPartition): number {
    return this.leaderAndEpochOf(partition).brokerId;
  }

  leaderAndEpochOf({ topic, partition }: TopicPartition): Leader {
    return this.#known.get(topic)?.leaders[partition] ?? noLeader;
  }

  /** Notes how many requests in a row have failed for a partition. If they are many, the next metadata overrides its known leader. */
  noteFailures(partition: TopicPartition, failures: number): void {
    if (failures >= failuresToDoubtLeader) this.#doubted.add(nameOf(partition));
  }

  topicIdOf(topic: string): string | undefined {
    return this.#known.get(topic)?.topicId;
  }

  /** Returns the current incarnation of a subscribed topic, or `undefined` until metadata has shown that the topic exists. */
  incarnationOf(topic: string): Incarnation | undefined {
    return this.#incarnations.of(topic);
  }

  /** Records that the topic was recreated, as shown by a committed or stored offset that belongs to an earlier topic of this name. */
  noteRecreated(topic: string, isMoved = false): void {
    this.#incarnations.noteRecreated(topic, this.#known.get(topic)?.leaders.length ?? 0, isMoved);
  }

  isSubscribed(topic: string): boolean {
    return this.#topics.has(topic);
  }

  /**
   * Whether the view looks for a recreation of the topic. That outlasts the subscription, because a deleted topic stops matching a pattern
   * while its partitions are still assigned.
   */
  isFollowed(topic: string): boolean {
    return this.isSubscribed(topic) || this.incarnationOf(topic) !== undefined;
  }

  isMissing(topic: string): boolean {
    return this.#known.get(topic)?.errorCode === protocolErrorCodes.UNKNOWN_TOPIC_OR_PARTITION;
  }

  /**
   * How many of the topic's partitions existed when this consumer started; `undefined` until
   * metadata has arrived.
   */
  firstCountOf(topic: string): number | undefined {
    return this.incarnationOf(topic)?.recreatedCount ? 0 : this.#firstCounts.get(topic);
  }

  topicNameOf(topicId: string): string | undefined {
    return [...this.#known].find(([, known]) => known.topicId === topicId)?.[0];
  }

  isForbidden(topic: string): boolean {
    return this.#known.get(topic)?.errorCode === protocolErrorCodes.TOPIC_AUTHORIZATION_FAILED;
  }

  /** Returns a message that explains why a topic cannot be read, or `null` if no reason is known. */
  faultOf(topic: string): string | null {
    const known = this.#known.get(topic);
    if (known === undefined || known.errorCode === protocolErrorCodes.NONE) return null;
    if (known.errorCode === protocolErrorCodes.UNKNOWN_TOPIC_OR_PARTITION)
      return `Topic "${topic}" does not exist: it was deleted, has not been created yet, or its name is wrong. ensureTopics creates topics.`;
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

  /** Lists the topic's partitions according to the cached metadata. */
  partitionsOf(topic: string): TopicPartition[] {
    return (this.#known.get(topic)?.leaders ?? []).map((_, partition) => ({ topic, partition }));
  }

  /**
   * Requests the current partition counts of `topics`, which may include topics that only other members subscribe to. If `wait` ends before
   * the request does, cached counts are returned.
   */
  async countPartitions(
    topics: readonly string[],
    wait: Wait = (request) => request,
  ): Promise<ReadonlyMap<string, number>> {
    const known = await this.#requestOrCached([...new Set([...this.#topics, ...topics])], wait);
    const unresolved = [...known].find(([, { errorCode }]) => !finalCodes.includes(errorCode));
    // After a transient error a topic's count is unknown. Reporting 0 would make the assignor revoke its partitions from their owners.
    if (unresolved !== undefined) {
      throw new SendonceError(
        `Cannot get the partitions of topic "${unresolved[0]}": the broker returned ${protocolErrorName(unresolved[1].errorCode)}.`,
        { code: 'TOPIC_UNKNOWN', retriable: true },
      );
    }
    return new Map(topics.map((topic) => [topic, known.get(topic)?.leaders.length ?? 0]));
  }

  /**
   * Refreshes the metadata of `topics`. If that fails or is slow and all of them are cached, returns the cached metadata, so that it does
   * not delay the assignment of known partitions.
   */
  async #requestOrCached(topics: readonly string[], wait: Wait): Promise<ReadonlyMap<string, KnownTopic>> {
    const areCached = (): boolean => topics.every((topic) => this.#known.has(topic));
    const updating = this.#update(topics);
    try {
      await wait(updating);
      if (!areCached()) await updating;
    } catch (error) {
      if (!areCached()) throw error;
    }
    return this.#known;
  }

  async #update(topics: readonly string[]): Promise<void> {
    const metadata: ClusterMetadata = await this.#transport.metadata(topics, { allowAutoTopicCreation: false });
    const isSameCluster = (metadata.clusterId ?? this.#clusterId) === this.#clusterId;
    this.#clusterId = metadata.clusterId ?? this.#clusterId;
    this.brokers = metadata.brokers;
    const known = new Map<string, KnownTopic>();
    for (const each of metadata.topics) {
      const { topic, topicId, errorCode, partitions } = each;
      const isSubscribed = this.#topics.has(topic);
      const isStale = this.isFollowed(topic) && !this.#incarnations.learn(this.#clusterId, each);
      const leaders = this.#leadersOf(each, isSameCluster ? this.#known.get(topic) : undefined);
      const entry = isStale ? this.#known.get(topic) : { errorCode, topicId, leaders };
      if (entry !== undefined) known.set(topic, entry);
      const isCounted = partitions.length > 0 || errorCode === protocolErrorCodes.UNKNOWN_TOPIC_OR_PARTITION;
      if (isSubscribed && isCounted && !this.#firstCounts.has(topic)) this.#firstCounts.set(topic, partitions.length);
    }
    this.#known = known;
    this.#doubted.clear();
    for (const listener of this.#listeners) listener();
  }

  /**
   * Keeps a known leader if the response has a lower epoch. Such a response is from a broker that lags or has lost its controller, and the
   * former leader that it names may serve empty fetches without an error. A recreated topic's epochs start again, so epochs are compared
   * only under the same topic ID.
   */
  #leadersOf({ topic, topicId, partitions }: TopicMetadata, known: KnownTopic | undefined): Leader[] {
    const before = topicId !== undefined && topicId === known?.topicId ? known.leaders : [];
    return partitions.map(({ leader, leaderEpoch }, partition) => {
      const last = before[partition];
      const isOlder = last !== undefined && leaderEpoch >= 0 && leaderEpoch < last.epoch;
      return isOlder && !this.#doubted.has(nameOf({ topic, partition }))
        ? last
        : { brokerId: leader, epoch: leaderEpoch };
    });
  }
}

/**
 * The metadata error codes with which a topic's partition count is certain. The count is 0 for a missing, unauthorized or invalid topic.
 */
const finalCodes: readonly number[] = [
  protocolErrorCodes.NONE,
  protocolErrorCodes.UNKNOWN_TOPIC_OR_PARTITION,
  protocolErrorCodes.TOPIC_AUTHORIZATION_FAILED,
  protocolErrorCodes.INVALID_TOPIC_EXCEPTION,
];
