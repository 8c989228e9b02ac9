import {
  type ClusterMetadata,
  type ProtocolTransport,
  protocolErrorCodes,
  protocolErrorName,
  SendonceError,
} from '@sendonce/producer-core/transport';
import type { TopicPartition } from '../model/topic-partition.ts';

export interface Leader {
  /** -1 while there is none. */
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

/** What the cluster last said about the consumer's topics. A question never makes a topic. */
export class ClusterView {
  readonly #transport: ProtocolTransport;
  readonly #topics: ReadonlySet<string>;
  readonly #onUpdate: () => void;
  /** The id that each of its own topics had when it was first heard of. */
  readonly #firstIds = new Map<string, string>();
  /** The partition count of each of its own topics at that time; 0 for one that did not exist. */
  readonly #firstCounts = new Map<string, number>();
  #known: ReadonlyMap<string, KnownTopic> = new Map();
  #refreshing: Promise<void> | null = null;
  #groupTopics: readonly string[] = [];

  /** `onAnswer`: leaders may have moved, and topics have been made again. */
  constructor(transport: ProtocolTransport, topics: readonly string[], onUpdate: () => void = () => {}) {
    this.#transport = transport;
    this.#topics = new Set(topics);
    this.#onUpdate = onUpdate;
  }

  /** Asks for all topics. Who asks meanwhile waits for the same answer. */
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

  /** Includes these topics in every refresh: a group's leader also watches those that only other members read. */
  watch(groupTopics: Iterable<string>): void {
    this.#groupTopics = [...groupTopics];
  }

  /** -1: nobody leads it, as far as is known. */
  leaderOf(partition: TopicPartition): number {
    return this.leaderAndEpochOf(partition).brokerId;
  }

  leaderAndEpochOf({ topic, partition }: TopicPartition): Leader {
    return this.#known.get(topic)?.leaders[partition] ?? noLeader;
  }

  topicIdOf(topic: string): string | undefined {
    return this.#known.get(topic)?.topicId;
  }

  /** Whether another topic had this name before. */
  wasRecreated(topic: string): boolean {
    const topicId = this.topicIdOf(topic);
    return topicId !== undefined && topicId !== this.#firstIds.get(topic);
  }

  /** How many of the topic's partitions existed when this consumer started; `undefined` until a broker has said. */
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
      return `There is no topic "${topic}": it was deleted, is still to be made, or its name is wrong.`;
    if (known.errorCode === protocolErrorCodes.TOPIC_AUTHORIZATION_FAILED)
      return `This user may not read the topic "${topic}": allow it (ACL Read on the topic).`;
    return `The topic "${topic}" can't be read: the broker answered ${protocolErrorName(known.errorCode)}.`;
  }

  /** Topics that can't be read, and why. */
  get faults(): readonly { readonly topic: string; readonly fault: string | null }[] {
    return Array.from(this.#topics, (topic) => ({ topic, fault: this.faultOf(topic) }));
  }

  /** Partitions of each topic, as last heard. A topic that does not exist has none. */
  get partitionCounts(): ReadonlyMap<string, number> {
    return new Map([...this.#known].map(([topic, { leaders }]) => [topic, leaders.length]));
  }

  /** The same, asked now, of topics that other members of the group may have beside ours. */
  async countPartitions(topics: readonly string[]): Promise<ReadonlyMap<string, number>> {
    const known = await this.#requestOrCached([...new Set([...this.#topics, ...topics])]);
    const silent = [...known].find(([, { errorCode }]) => !finalCodes.includes(errorCode));
    // Partitions that are merely not known would be taken from those who have them.
    if (silent !== undefined) {
      throw new SendonceError(
        `The partitions of "${silent[0]}" are not known: the broker answered ${protocolErrorName(silent[1].errorCode)}.`,
        { code: 'TOPIC_UNKNOWN', retriable: true },
      );
    }
    return new Map(topics.map((topic) => [topic, known.get(topic)?.leaders.length ?? 0]));
  }

  /** While no broker answers, what is known is good enough: nobody waits for partitions because others may have been added. */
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

/** Answers that say how many partitions there are: none, where the topic isn't there or must not be read. */
const finalCodes: readonly number[] = [
  protocolErrorCodes.NONE,
  protocolErrorCodes.UNKNOWN_TOPIC_OR_PARTITION,
  protocolErrorCodes.TOPIC_AUTHORIZATION_FAILED,
  protocolErrorCodes.INVALID_TOPIC_EXCEPTION,
];
