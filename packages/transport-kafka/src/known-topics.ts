import { type Runtime, within, withResolvers } from '@sendonce/kafka-protocol/common';
import type { BrokerMetadata, ClusterMetadata, TopicMetadata } from '@sendonce/kafka-protocol/transport';
import { submit } from './connection/api-call.ts';
import { addressText } from './connection/connection-opener.ts';
import type { ControlLinks } from './control-links.ts';
import { metadataRequest } from './protocol/metadata.ts';
import {
  contradicts,
  type Decision,
  type Description,
  decide,
  isLedBy,
  isMissing,
  type KnownTopic,
  proofOfChange,
} from './topic-change.ts';

/** How many brokers describe a disputed topic, including the one that has contradicted it. */
const brokersToAsk = 3;
/** The longest wait for them, since the response's other topics wait too. A connection that opens later serves the next request. */
const waitMaxMs = 2_000;
/** Beyond this number, the topics that were described longest ago are forgotten. */
const topicsMax = 10_000;

export interface KnownTopicsOptions {
  readonly links: ControlLinks;
  readonly clock: Runtime;
  readonly requestTimeoutMs: number;
}

interface Dispute {
  readonly known: KnownTopic;
  readonly seen: TopicMetadata;
  readonly asked: readonly BrokerMetadata[];
  readonly descriptions: Description[];
}

/**
 * Remembers each topic's last description, and asks further brokers about a response that contradicts it: see topic-change.ts. Only that
 * topic's part of the response is replaced, so the client still learns the rest, and the brokers keep taking turns.
 */
export class KnownTopics {
  readonly #options: KnownTopicsOptions;
  readonly #topics = new Map<string, KnownTopic>();
  #clusterId: string | undefined;

  constructor(options: KnownTopicsOptions) {
    this.#options = options;
  }

  /** Returns the response that came from `address`, with its outdated topics corrected. Never rejects. */
  async correct(cluster: ClusterMetadata, address: string): Promise<ClusterMetadata> {
    if (cluster.clusterId !== this.#clusterId) this.#topics.clear();
    this.#clusterId = cluster.clusterId;
    // An address that is not advertised may be a load balancer's, which leads to another broker each time.
    const source = cluster.brokers.find((broker) => addressText(broker) === address);
    const disputes = new Map<TopicMetadata, Dispute>();
    for (const seen of cluster.topics) {
      const known = this.#topics.get(seen.topic);
      const descriptions = source === undefined ? [] : [{ brokerId: source.brokerId, address, topic: seen }];
      if (known !== undefined && cluster.brokers.length > 1 && contradicts(seen, known.topic))
        disputes.set(seen, { known, seen, asked: chooseBrokers(cluster.brokers, source, known), descriptions });
      else this.#remember(seen, descriptions);
    }
    if (disputes.size === 0) return cluster;
    const open = [...disputes.values()].filter((each) => !decisionOf(each).isFinal);
    if (open.length > 0) await this.#collect(open, source, cluster.clusterId);
    if (cluster.clusterId !== this.#clusterId) return cluster;
    const topics = cluster.topics.map((seen) => (disputes.has(seen) ? this.#settle(disputes.get(seen)!) : seen));
    return { ...cluster, topics };
  }

  /** Adds the other brokers' descriptions to the disputes, with one request for each broker. */
  async #collect(
    disputes: readonly Dispute[],
    source: BrokerMetadata | undefined,
    clusterId: string | undefined,
  ): Promise<void> {
    const decided = withResolvers<void>();
    const brokers = new Set(disputes.flatMap(({ asked }) => asked.filter((broker) => broker !== source)));
    const requests = Array.from(brokers, async (broker) => {
      const own = new Map(
        disputes.filter(({ asked }) => asked.includes(broker)).map((each) => [each.seen.topic, each]),
      );
      // Whatever is wrong with that broker is reported by the requests that need it.
      for (const topic of await this.#ask(broker, [...own.keys()], clusterId).catch(() => []))
        own.get(topic.topic)?.descriptions.push({ brokerId: broker.brokerId, address: addressText(broker), topic });
      if (disputes.every((each) => decisionOf(each).isFinal)) decided.resolve();
    });
    await within(waitMaxMs, Promise.race([decided.promise, Promise.all(requests)]), this.#options.clock);
  }

  async #ask(
    { host, port }: BrokerMetadata,
    topics: readonly string[],
    clusterId: string | undefined,
  ): Promise<readonly TopicMetadata[]> {
    const { links, requestTimeoutMs } = this.#options;
    const link = links.linkTo({ host, port });
    const response = await submit(link, metadataRequest(topics, false), requestTimeoutMs);
    if (response.clusterId === clusterId) return response.topics;
    // A search for a broker would take an open connection to another cluster first.
    link.closeIdleConnection();
    return [];
  }

  #settle(dispute: Dispute): TopicMetadata {
    const { known, seen, descriptions } = dispute;
    const latest = this.#topics.get(seen.topic);
    // A concurrent request has found a change while this one waited.
    if (latest !== undefined && !areAlike(latest.topic, known.topic)) return latest.topic;
    const { topic } = decisionOf(dispute);
    const isReplaced = topic.topicId !== known.topic.topicId && proofOfChange(known, descriptions) !== null;
    this.#remember(topic, descriptions, isReplaced ? known.topic.topicId : undefined);
    return topic;
  }

  #remember(topic: TopicMetadata, descriptions: readonly Description[], deletedId?: string): void {
    if (isMissing(topic)) this.#topics.delete(topic.topic);
    if (topic.partitions.length === 0) return;
    const before = this.#topics.get(topic.topic);
    const describedBy = new Set(before !== undefined && areAlike(before.topic, topic) ? before.describedBy : []);
    for (const each of descriptions) if (areAlike(each.topic, topic)) describedBy.add(each.address);
    this.#topics.delete(topic.topic);
    this.#topics.set(topic.topic, {
      topic,
      describedBy: [...describedBy],
      deletedId: deletedId ?? before?.deletedId ?? null,
    });
    if (this.#topics.size > topicsMax) this.#topics.delete(this.#topics.keys().next().value!);
  }
}

const decisionOf = ({ known, seen, descriptions, asked }: Dispute): Decision =>
  decide(known, seen, descriptions, asked.length);

const areAlike = (one: TopicMetadata, other: TopicMetadata): boolean =>
  one.topicId === other.topicId && one.partitions.length === other.partitions.length;

/** Prefers a leader, and the brokers that have described the known topic, because each of them can decide alone. */
function chooseBrokers(
  brokers: readonly BrokerMetadata[],
  source: BrokerMetadata | undefined,
  { topic, describedBy }: KnownTopic,
): BrokerMetadata[] {
  const leader = brokers.find((broker) => broker !== source && isLedBy(topic, broker.brokerId));
  const earlier = brokers.filter((broker) => describedBy.includes(addressText(broker)));
  const inOrder = [source, leader, ...earlier, ...brokers].filter((broker) => broker !== undefined);
  return [...new Set(inOrder)].slice(0, brokersToAsk);
}
