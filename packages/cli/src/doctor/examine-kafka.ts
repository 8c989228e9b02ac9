import { metadata } from '@sendonce/kafka-protocol';
import type { Connection } from '../command-line/connection.ts';
import { Cluster } from '../kafka/cluster.ts';
import { readBrokerConfigs, withConfigs } from '../kafka/configs.ts';
import { readProducers } from '../kafka/producers.ts';
import { factOf, type ProducerFacts, partitionsOf, Unknown } from '../model/facts.ts';
import type { Session } from '../model/session.ts';
import { checkConnection, checkFailedConnection } from './connection-checks.ts';
import { type Finding, findingOf, notConnected, skipped } from './finding.ts';
import { checkInternalTopics, internalTopics } from './internal-topic-checks.ts';
import { checkProducers, producerChecks } from './producer-checks.ts';
import { checkTopics, type TopicExpectations, topicChecks } from './topic-checks.ts';
import { isEventHubs } from './topic-settings.ts';

/** Without `names`, it examines every topic that this user may describe. */
export async function examineKafka(
  { options, createTransport }: Connection,
  names: readonly string[],
  expected: TopicExpectations,
  session: Session,
): Promise<Finding[]> {
  const transport = createTransport();
  await using cluster = new Cluster(transport, session);
  try {
    await cluster.connect();
    const brokers = await Promise.all(
      (await cluster.brokerIds()).map(async (id) => ({
        id,
        name: `broker ${id}`,
        response: await factOf(cluster.request(id, metadata, { topics: [] })),
      })),
    );
    const named = new Set([...names, ...expected.retryTopics, ...expected.deadLetterTopics]);
    // Offsets and transactions are stored in the internal topics, so those always count.
    const others = (await cluster.topics(null)).filter(
      ({ name, isInternal }) => !named.has(name) && (names.length === 0 || isInternal),
    );
    const layouts = [...(await cluster.topics([...named])), ...others];
    const topics = await withConfigs(cluster, layouts);
    const hidden = layouts.flatMap(({ name, partitions }): ProducerFacts[] =>
      partitions instanceof Unknown ? [{ name, state: partitions }] : [],
    );
    const partitions = layouts.flatMap(partitionsOf);
    const reached = brokers.find(({ response }) => !(response instanceof Unknown));
    return [
      ...checkConnection({ options, limits: transport.limits ?? [], brokers }),
      ...(reached ? await examineInternalTopics(cluster, reached.id, brokers.length) : []),
      ...checkTopics(topics, expected),
      ...(isEventHubs(layouts)
        ? producerChecks.map((check) => findingOf(check, skipped('The service does not describe producers.', null)))
        : checkProducers([...hidden, ...(await readProducers(cluster, partitions))])),
    ];
  } catch (error) {
    return [...checkFailedConnection(error), ...notConnected('Kafka', [...topicChecks, ...producerChecks])];
  }
}

async function examineInternalTopics(cluster: Cluster, brokerId: number, brokerCount: number): Promise<Finding[]> {
  // Only a request by name tells a missing topic from one that this user may not describe.
  const layouts = await factOf(cluster.topics(internalTopics.map(({ name }) => name)));
  if (layouts instanceof Unknown || layouts.every(({ partitions }) => partitions !== null)) return [];
  const factors = internalTopics.map(({ factor }) => factor);
  return checkInternalTopics({ brokerCount, layouts, settings: await readBrokerConfigs(cluster, brokerId, factors) });
}
