import { indexesByTopic } from '@sendonce/consumer/internal';
import { describeProducers, describeTransactions, listTransactions } from '@sendonce/kafka-protocol';
import { type Fact, factOf, type PartitionLayout, type ProducerFacts, Unknown } from '../model/facts.ts';
import { type Cluster, checkResponse, nameOf, returned } from './cluster.ts';

interface ActiveProducer {
  readonly producerId: bigint;
  readonly lastSequence: number;
  readonly lastTimestamp: bigint;
  readonly coordinatorEpoch: number;
  readonly currentTxnStartOffset: bigint;
}

type Described = readonly [partition: string, producers: Fact<readonly ActiveProducer[]>];

/** A partition with producer churn has a large response. */
const partitionsPerRequest = 100;
const isInTransaction = ({ currentTxnStartOffset }: ActiveProducer): boolean => currentTxnStartOffset >= 0n;
/** Each commit starts a new epoch and resets the sequence (KIP-890). Only a transaction's marker sets the coordinator's epoch. */
const lastSequenceOf = (producer: ActiveProducer): number | null =>
  producer.coordinatorEpoch >= 0 || isInTransaction(producer) ? null : producer.lastSequence;
const openOf = (producers: Fact<readonly ActiveProducer[]> | undefined): ActiveProducer[] =>
  producers instanceof Unknown ? [] : (producers ?? []).filter(isInTransaction);

/**
 * Reads the producers of each partition, and what coordinators know of its open transactions (KIP-664). A transaction counts only if
 * it is open both before and after the coordinators are asked, since otherwise it may simply have ended.
 */
export async function readProducers(
  cluster: Cluster,
  partitions: readonly PartitionLayout[],
): Promise<ProducerFacts[]> {
  const before = await activeProducers(cluster, partitions);
  const withOpen = partitions.filter((partition) => openOf(before.get(nameOf(partition))).length > 0);
  const producerIds = [...before.values()].flatMap(openOf).map(({ producerId }) => producerId);
  const tracked = await factOf(trackedPartitions(cluster, [...new Set(producerIds)]));
  const after = await activeProducers(cluster, withOpen);
  return partitions.map(nameOf).map((name) => {
    const producers = after.get(name) ?? before.get(name) ?? new Unknown('its leader did not describe it');
    if (producers instanceof Unknown) return { name, state: producers };
    const wasOpen = ({ currentTxnStartOffset }: ActiveProducer): boolean =>
      openOf(before.get(name)).some((earlier) => earlier.currentTxnStartOffset === currentTxnStartOffset);
    const transactions = producers.filter(wasOpen).map(({ producerId, currentTxnStartOffset, lastTimestamp }) => ({
      producerId,
      startOffset: currentTxnStartOffset,
      idleMs: Date.now() - Number(lastTimestamp),
      coordinator: tracked instanceof Unknown ? tracked : coordinatorView(tracked.get(producerId), name),
    }));
    return { name, state: { lastSequences: producers.map(lastSequenceOf), transactions } };
  });
}

function coordinatorView(partitions: readonly string[] | undefined, name: string): 'tracks' | 'omits' | 'absent' {
  if (partitions === undefined) return 'absent';
  return partitions.includes(name) ? 'tracks' : 'omits';
}

async function activeProducers(
  cluster: Cluster,
  partitions: readonly PartitionLayout[],
): Promise<Map<string, Fact<readonly ActiveProducer[]>>> {
  const found = new Map<string, Fact<readonly ActiveProducer[]>>();
  for (const [leader, led] of Map.groupBy(partitions, ({ leader }) => leader)) {
    let failure = leader < 0 ? new Unknown('it has no leader') : null;
    for (let from = 0; from < led.length; from += partitionsPerRequest) {
      cluster.session.onProgress(`Reading producers: ${found.size} of ${partitions.length} partitions`);
      const page = led.slice(from, from + partitionsPerRequest);
      const response: Fact<Described[]> = failure ?? (await factOf(describe(cluster, leader, page)));
      // A broker that timed out is not asked again.
      if (response instanceof Unknown) failure = response;
      const entries = response instanceof Unknown ? page.map((each) => [nameOf(each), response] as const) : response;
      for (const [name, producers] of entries) found.set(name, producers);
    }
  }
  return found;
}

async function describe(
  cluster: Cluster,
  leader: number,
  partitions: readonly PartitionLayout[],
): Promise<Described[]> {
  const { topics } = await cluster.request(leader, describeProducers, { topics: indexesByTopic(partitions) });
  return topics.flatMap(({ name: topic, partitions }) =>
    partitions.map(
      ({ partitionIndex: partition, errorCode, activeProducers }): Described => [
        nameOf({ topic, partition }),
        errorCode === 0 ? activeProducers : returned(errorCode),
      ],
    ),
  );
}

/** The partitions in the current transaction of each producer that a coordinator lists. */
async function trackedPartitions(cluster: Cluster, producerIdFilters: bigint[]): Promise<Map<bigint, string[]>> {
  const tracked = new Map<bigint, string[]>();
  if (producerIdFilters.length === 0) return tracked;
  for (const brokerId of await cluster.brokerIds()) {
    const listed = await cluster.request(brokerId, listTransactions, { producerIdFilters });
    checkResponse(listed.errorCode);
    const transactionalIds = listed.transactionStates.map(({ transactionalId }) => transactionalId);
    if (transactionalIds.length === 0) continue;
    const { transactionStates } = await cluster.request(brokerId, describeTransactions, { transactionalIds });
    for (const { errorCode, producerId, topics } of transactionStates) {
      checkResponse(errorCode);
      tracked.set(
        producerId,
        topics.flatMap(({ topic, partitions }) => partitions.map((partition) => nameOf({ topic, partition }))),
      );
    }
  }
  return tracked;
}
