import type { TopicLayout } from '../model/facts.ts';
import { counted } from '../model/text.ts';
import { type Finding, warning } from './finding.ts';

export const internalTopicsCheck = 'kafka.internal-topics';

/** Kafka creates these topics on first use, and only if it has as many brokers as the setting `factor` asks for. */
export const internalTopics = [
  { name: '__consumer_offsets', factor: 'offsets.topic.replication.factor', users: 'Consumer groups', also: '' },
  {
    name: '__transaction_state',
    factor: 'transaction.state.log.replication.factor',
    users: 'Kafka transactions',
    also: ' and transaction.state.log.min.isr=1',
  },
] as const;

export interface InternalTopicFacts {
  readonly brokerCount: number;
  /** The broker settings that could be read. */
  readonly settings: ReadonlyMap<string, string | null>;
  readonly layouts: readonly TopicLayout[];
}

/**
 * Reports the internal topics that Kafka cannot create. These are warnings, since a service that only publishes needs neither topic. Hosted
 * services and ACLs often hide the settings, which is no finding: it would change the exit code for a sound cluster.
 */
export function checkInternalTopics({ brokerCount, settings, layouts }: InternalTopicFacts): Finding[] {
  return internalTopics.flatMap(({ name, factor, users, also }) => {
    const replicas = Number(settings.get(factor) ?? 0);
    const isMissing = layouts.some((each) => each.name === name && each.partitions === null);
    if (!isMissing || replicas <= brokerCount) return [];
    const assessment = warning(
      `${users} cannot work: ${factor} is ${replicas}, so ${counted(brokerCount, 'broker')} cannot create ${name}.`,
      `Start more brokers, or for development restart Kafka with ${factor}=1${also}.`,
    );
    return [{ check: internalTopicsCheck, ...assessment, subjects: [name] }];
  });
}
