import { within } from '@sendonce/foundation';
import type { BrokerMetadata, ClusterMetadata, TopicMetadata } from '@sendonce/kafka-protocol/transport';
import { submit } from './connection/api-call.ts';
import { addressText } from './connection/connection-opener.ts';
import type { ControlPorts } from './control-links.ts';
import { metadataRequest } from './protocol/metadata.ts';
import { areAlike, brokersToConfirm, confirms, contradicts, hasShrunk, isMissing } from './topic-change.ts';

/** The longest wait for other brokers, since the response's other topics wait too. A connection that opens later serves the next request. */
const waitMaxMs = 400;
/** Beyond this number, the topics that were described longest ago are forgotten. */
const topicsMax = 10_000;

interface KnownTopic {
  readonly topic: TopicMetadata;
  /** The advertised addresses of the brokers that have described this ID and partition count. */
  readonly describedBy: ReadonlySet<string>;
}

/** A known topic that a response contradicts, and the brokers that can confirm it. */
interface Dispute {
  readonly known: TopicMetadata;
  readonly asked: readonly BrokerMetadata[];
}

type Descriptions = Map<BrokerMetadata, ReadonlyMap<string, TopicMetadata>>;

/**
 * Remembers each topic's last description, and corrects a lagging broker's response by the rules in topic-change.ts. Only that topic's part
 * of the response is replaced, so the client still learns the rest, and the brokers keep taking turns.
 */
export class KnownTopics {
  readonly #options: ControlPorts;
  readonly #topics = new Map<string, KnownTopic>();
  #clusterId: string | undefined;

  constructor(options: ControlPorts) {
    this.#options = options;
  }

  /** Returns the response that came from `address`, with its outdated topics corrected. Never rejects. */
  async correct(cluster: ClusterMetadata, address: string): Promise<ClusterMetadata> {
    if (cluster.clusterId !== this.#clusterId) this.#topics.clear();
    this.#clusterId = cluster.clusterId;
    // An address that is not advertised may be a load balancer's, which leads to another broker each time.
    const sources = cluster.brokers.filter((broker) => addressText(broker) === address);
    const others = cluster.brokers.filter((broker) => !sources.includes(broker));
    const disputes = new Map<TopicMetadata, Dispute>();
    const topics = cluster.topics.map((seen) => {
      const known = this.#topics.get(seen.topic);
      if (known === undefined || !contradicts(seen, known.topic) || known.describedBy.has(address))
        return this.#remember(seen, sources);
      if (hasShrunk(seen, known.topic)) return known.topic;
      const asked = brokersToConfirm(known.topic, others);
      if (asked.length === 0) return this.#remember(seen, sources);
      disputes.set(seen, { known: known.topic, asked });
      return seen;
    });
    if (disputes.size === 0) return { ...cluster, topics };
    const descriptions = await this.#collect([...disputes.values()]);
    if (cluster.clusterId !== this.#clusterId) return cluster;
    const settle = (seen: TopicMetadata, { known, asked }: Dispute): TopicMetadata => {
      const latest = this.#topics.get(seen.topic)?.topic;
      // A concurrent request has found a change while this one waited.
      if (latest !== undefined && !areAlike(latest, known)) return latest;
      const theirs = asked.map((broker) => descriptions.get(broker)?.get(seen.topic));
      const isConfirmed = theirs.every((each) => confirms(each, known));
      return isConfirmed ? this.#remember(theirs[0]!, [asked[0]!]) : this.#remember(seen, sources);
    };
    return {
      ...cluster,
      topics: topics.map((seen) => (disputes.has(seen) ? settle(seen, disputes.get(seen)!) : seen)),
    };
  }

  /** Sends one request to each broker of the disputes, and returns the descriptions that arrive in time. */
  async #collect(disputes: readonly Dispute[]): Promise<Descriptions> {
    const { links, requestTimeoutMs, clock } = this.#options;
    const descriptions: Descriptions = new Map();
    const requests = Array.from(new Set(disputes.flatMap(({ asked }) => asked)), async (broker) => {
      const names = disputes.flatMap(({ known, asked }) => (asked.includes(broker) ? known.topic : []));
      const link = links.linkTo({ host: broker.host, port: broker.port });
      const { clusterId, topics } = await submit(link, metadataRequest(names, false), requestTimeoutMs);
      // A search for a broker would take an open connection to another cluster first.
      if (clusterId !== this.#clusterId) link.closeIdleConnection();
      else descriptions.set(broker, new Map(topics.map((each) => [each.topic, each])));
    });
    // Whatever is wrong with a broker is reported by the requests that need it.
    await within(waitMaxMs, Promise.allSettled(requests), clock);
    return descriptions;
  }

  #remember(topic: TopicMetadata, sources: readonly BrokerMetadata[]): TopicMetadata {
    if (isMissing(topic)) this.#topics.delete(topic.topic);
    if (topic.partitions.length === 0) return topic;
    const before = this.#topics.get(topic.topic);
    const earlier = before !== undefined && areAlike(before.topic, topic) ? before.describedBy : [];
    this.#topics.delete(topic.topic);
    this.#topics.set(topic.topic, { topic, describedBy: new Set([...earlier, ...sources.map(addressText)]) });
    if (this.#topics.size > topicsMax) this.#topics.delete(this.#topics.keys().next().value!);
    return topic;
  }
}
