import { factOf, type TopicFacts, type TopicLayout, Unknown } from '../model/facts.ts';
import { type Cluster, returned } from './cluster.ts';

const topicsPerRequest = 200;
const configurationKeys = [
  'min.insync.replicas',
  'unclean.leader.election.enable',
  'cleanup.policy',
  'retention.ms',
  'retention.bytes',
  'write.caching',
  'redpanda.remote.write',
];

export async function withConfigs(cluster: Cluster, topics: readonly TopicLayout[]): Promise<TopicFacts[]> {
  const facts: TopicFacts[] = [];
  while (facts.length < topics.length) {
    cluster.session.onProgress(`Reading topic settings: ${facts.length} of ${topics.length}`);
    const page = topics.slice(facts.length, facts.length + topicsPerRequest);
    const names = page.map(({ name }) => name);
    const results = await factOf(cluster.admin().describeConfigs('topic', names, configurationKeys));
    const configsOf = (topic: string): TopicFacts['configs'] => {
      if (results instanceof Unknown) return results;
      const { errorCode = 0, configs = [] } = results.find(({ resourceName }) => resourceName === topic) ?? {};
      return errorCode === 0 ? new Map(configs.map(({ name, value }) => [name, value])) : returned(errorCode);
    };
    facts.push(...page.map((topic) => ({ ...topic, configs: configsOf(topic.name) })));
  }
  return facts;
}

/** Returns those of the named settings that the broker shows to this user. */
export async function readBrokerConfigs(
  cluster: Cluster,
  brokerId: number,
  names: string[],
): Promise<ReadonlyMap<string, string | null>> {
  const results = await factOf(cluster.admin(brokerId).describeConfigs('broker', [String(brokerId)], names));
  const configs = results instanceof Unknown ? [] : (results[0]?.configs ?? []);
  return new Map(configs.map(({ name, value }) => [name, value]));
}
