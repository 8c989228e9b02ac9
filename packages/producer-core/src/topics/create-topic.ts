// Kafka's defaults keep one copy of a record, whatever the cluster's size. So a new topic gets three replicas, two of which must have each
// record, unless its creator chose otherwise or the cluster's defaults are higher. Metadata lists only the live brokers, and counting them
// would leave a topic that is created during a restart with too few replicas for good. Instead, a request with `validateOnly` shows the
// defaults, and then Kafka is asked for the most durable topic first. Only a refusal leads to the next one, and never a passing error.
import { protocolErrorCodes as codes, protocolErrorName } from '@sendonce/kafka-protocol';
import type { CreatedTopic, NewTopic, TopicAdmin } from './topic-admin.ts';

export interface WantedTopic extends NewTopic {
  /** Whether the replication settings were copied from another topic. They are then only a minimum, while chosen ones stand. */
  readonly isCopied?: boolean | undefined;
}

export interface Creation extends Pick<CreatedTopic, 'errorCode' | 'errorMessage'> {
  /** A warning, if Kafka refused to make the topic durable although the cluster has several brokers. */
  readonly shortfall: string | null;
}

const replicas = 3;
const minInSync = 'min.insync.replicas';
const refusals: readonly number[] = [
  codes.INVALID_REPLICATION_FACTOR,
  codes.INVALID_REPLICA_ASSIGNMENT,
  codes.INVALID_CONFIG,
  codes.INVALID_REQUEST,
  codes.POLICY_VIOLATION,
];

/** Creates a topic that is as durable as the cluster allows. `admin` must address the controller. */
export async function createTopic(admin: TopicAdmin, wanted: WantedTopic): Promise<Creation> {
  const plain = await admin.createTopic(wanted, { validateOnly: true });
  // A policy that refuses the defaults may accept more replicas.
  if (plain.errorCode !== codes.NONE && plain.errorCode !== codes.POLICY_VIOLATION)
    return { ...plain, shortfall: null };
  const [best = wanted, ...others] = choicesFor(wanted, plain);
  const first = await admin.createTopic(best);
  if (!refusals.includes(first.errorCode)) return { ...first, shortfall: null };

  const brokerIds = await knownBrokers(admin);
  const partitions = wanted.partitions ?? plain.numPartitions;
  // Under ZooKeeper, and in Kafka 2.8, a broker that is down gets replicas only if the request names it.
  if (first.errorCode === codes.INVALID_REPLICATION_FACTOR && brokerIds.length >= replicas && partitions > 0) {
    const placed = await admin.createTopic(best, { assignments: assignmentsOn(brokerIds, partitions) });
    if (!refusals.includes(placed.errorCode)) return { ...placed, shortfall: null };
  }
  let result = first;
  for (const choice of others) {
    result = await admin.createTopic(choice);
    if (!refusals.includes(result.errorCode)) break;
  }
  const shortfall = `Topic "${wanted.name}" was created, but Kafka refused three replicas with ${minInSync}=2 (${protocolErrorName(first.errorCode)}), so losing a broker may lose acknowledged records. Raise both with Kafka's admin tools once the cluster allows it.`;
  return { ...result, shortfall: result.errorCode === codes.NONE && brokerIds.length > 1 ? shortfall : null };
}

/**
 * Returns the topics to ask for, the most durable first. `plain` is what Kafka would make of `wanted`. It hides that from a user without
 * DESCRIBE_CONFIGS, and the defaults then count as 1.
 */
function choicesFor(wanted: WantedTopic, plain: CreatedTopic): NewTopic[] {
  const factor = wanted.replicationFactor || plain.replicationFactor;
  const inSync = wanted.config?.[minInSync] ?? plain.configs?.find(({ name }) => name === minInSync)?.value ?? 1;
  const mayRaise = (given: unknown): boolean => wanted.isCopied === true || given === undefined;
  const factors = mayRaise(wanted.replicationFactor) ? [replicas, 2].filter((each) => each > factor) : [];
  const choices = [...factors.map((replicationFactor) => ({ ...wanted, replicationFactor })), wanted];
  // With fewer than three replicas, a minimum of two would stop writes whenever a broker restarts.
  if ((factors[0] ?? factor) < replicas || Number(inSync) >= 2 || !mayRaise(wanted.config?.[minInSync])) return choices;
  return [{ ...choices[0]!, config: { ...wanted.config, [minInSync]: 2 } }, ...choices];
}

/** Returns the live brokers, and then those that are down but hold replicas. */
async function knownBrokers(admin: TopicAdmin): Promise<number[]> {
  const { brokers, topics } = await admin.metadata(null);
  const holders = topics.flatMap(({ partitions }) => partitions.flatMap(({ replicaNodes }) => replicaNodes));
  return [...new Set([...brokers.map(({ nodeId }) => nodeId), ...holders])];
}

function assignmentsOn(brokerIds: readonly number[], partitions: number): number[][] {
  return Array.from({ length: partitions }, (_, partition) =>
    Array.from({ length: replicas }, (_, replica) => brokerIds[(partition + replica) % replicas]!),
  );
}
