import {
  type Api,
  addOffsetsToTxn,
  addPartitionsToTxn,
  apiVersions,
  describeTransactions,
  endTxn,
  type Fields,
  type Given,
  initProducerId,
  txnOffsetCommit,
  type ValueOf,
  type VersionRange,
} from '@sendonce/kafka-protocol';
import type { CoordinatorKey, ProducerIdentity, ProduceTransaction } from '@sendonce/kafka-protocol/transport';
import type { ConsumedOffsets } from './consumed-offsets.ts';
import type { Operation } from './error-actions.ts';

/** A request of the transaction protocol: its body, its destination, and where its response has error codes. */
export interface CoordinatorRequest<Q extends Fields, R extends Fields> {
  readonly operation: Operation;
  readonly api: Api<Q, R>;
  readonly versions: VersionRange;
  /** `null`: any broker. */
  readonly to: CoordinatorKey | null;
  readonly body: Given<ValueOf<Q>>;
  /** The topics whose offsets it commits. */
  readonly consumedTopics?: readonly string[];
  errorCodes(response: ValueOf<R>): readonly number[];
}

const request = <Q extends Fields, R extends Fields>(request: CoordinatorRequest<Q, R>): CoordinatorRequest<Q, R> =>
  request;
const onlyCode = ({ errorCode }: { readonly errorCode: number }): readonly number[] => [errorCode];

/**
 * From v3, the request carries the current producer ID and epoch, and a fenced producer is rejected (KIP-360). `null`: the first
 * request.
 */
export const initProducerIdRequest = (
  transactionalId: string,
  transactionTimeoutMs: number,
  present: ProducerIdentity | null,
) =>
  request({
    operation: 'identity',
    api: initProducerId,
    versions: { min: 3, max: 5 },
    to: { key: transactionalId, keyType: 1 },
    body: {
      transactionalId,
      transactionTimeoutMs,
      ...(present && { producerId: present.producerId, producerEpoch: present.epoch }),
    },
    errorCodes: onlyCode,
  });

export const addPartitionsRequest = (
  transactionalId: string,
  { producerId, epoch }: ProducerIdentity,
  partitions: readonly { readonly topic: string; readonly partition: number }[],
) =>
  request({
    operation: 'partitions',
    api: addPartitionsToTxn,
    versions: { min: 0, max: 3 },
    to: { key: transactionalId, keyType: 1 },
    body: {
      v3AndBelowTransactionalId: transactionalId,
      v3AndBelowProducerId: producerId,
      v3AndBelowProducerEpoch: epoch,
      v3AndBelowTopics: byTopic(partitions).map(([name, own]) => ({
        name,
        partitions: own.map(({ partition }) => partition),
      })),
    },
    errorCodes: ({ resultsByTopicV3AndBelow }) =>
      resultsByTopicV3AndBelow.flatMap(({ resultsByPartition }) =>
        resultsByPartition.map(({ partitionErrorCode }) => partitionErrorCode),
      ),
  });

export const addOffsetsRequest = (transactionalId: string, { producerId, epoch }: ProducerIdentity, groupId: string) =>
  request({
    operation: 'group',
    api: addOffsetsToTxn,
    versions: { min: 0, max: 4 },
    to: { key: transactionalId, keyType: 1 },
    body: { transactionalId, producerId, producerEpoch: epoch, groupId },
    errorCodes: onlyCode,
  });

/**
 * From v3, the request identifies the member, so one that lost its partitions is rejected (KIP-447). From v5, it also adds the
 * group.
 */
export const txnOffsetCommitRequest = (
  { transactionalId, version }: ProduceTransaction,
  { producerId, epoch }: ProducerIdentity,
  { group, offsets }: ConsumedOffsets,
) =>
  request({
    operation: 'offsets',
    api: txnOffsetCommit,
    versions: version === 1 ? { min: 3, max: 4 } : { min: 5, max: 5 },
    to: { key: group.groupId, keyType: 0 },
    body: {
      transactionalId,
      groupId: group.groupId,
      producerId,
      producerEpoch: epoch,
      generationId: group.generationId,
      memberId: group.memberId,
      groupInstanceId: group.groupInstanceId ?? null,
      topics: byTopic(offsets).map(([name, own]) => ({
        name,
        partitions: own.map(({ partition, nextOffset, leaderEpoch, metadata }) => ({
          partitionIndex: partition,
          committedOffset: nextOffset,
          committedLeaderEpoch: leaderEpoch,
          committedMetadata: metadata,
        })),
      })),
    },
    consumedTopics: [...new Set(offsets.map(({ topic }) => topic))],
    errorCodes: ({ topics }) => topics.flatMap(({ partitions }) => partitions.map(({ errorCode }) => errorCode)),
  });

/** From v5, EndTxn also bumps the epoch and returns the new one (KIP-890). */
export const endTxnRequest = (
  { transactionalId, version }: ProduceTransaction,
  { producerId, epoch }: ProducerIdentity,
  end: 'commit' | 'abort',
) =>
  request({
    operation: end,
    api: endTxn,
    versions: version === 1 ? { min: 0, max: 4 } : { min: 5, max: 5 },
    to: { key: transactionalId, keyType: 1 },
    body: { transactionalId, producerId, producerEpoch: epoch, committed: end === 'commit' },
    errorCodes: onlyCode,
  });

/** The current producer ID, epoch and transaction state of the transactional ID (KIP-664). */
export const describeTransactionsRequest = (transactionalId: string) =>
  request({
    operation: 'lookup',
    api: describeTransactions,
    versions: { min: 0, max: 0 },
    to: { key: transactionalId, keyType: 1 },
    body: { transactionalIds: [transactionalId] },
    errorCodes: ({ transactionStates }) => transactionStates.map(({ errorCode }) => errorCode),
  });

const software = { clientSoftwareName: 'sendonce', clientSoftwareVersion: '1' };

/** The finalized feature decides, not the API versions: a broker supports those before the feature is enabled. */
export const apiVersionsRequest = request({
  operation: 'lookup',
  api: apiVersions,
  versions: { min: 3, max: 4 },
  to: null,
  body: software,
  errorCodes: onlyCode,
});

export function transactionVersionIn({ finalizedFeatures }: ValueOf<typeof apiVersions.response>): 1 | 2 {
  return finalizedFeatures.some(({ name, maxVersionLevel }) => name === 'transaction.version' && maxVersionLevel >= 2)
    ? 2
    : 1;
}

/** Whether leaders refuse a batch outside its transaction (KIP-890, Kafka 3.6). They ask the coordinator with AddPartitionsToTxn v4. */
export function verifiesBatches({ apiKeys }: ValueOf<typeof apiVersions.response>): boolean {
  return apiKeys.some(({ apiKey, maxVersion }) => apiKey === addPartitionsToTxn.key && maxVersion >= 4);
}

function byTopic<T extends { readonly topic: string }>(positions: readonly T[]): readonly [string, readonly T[]][] {
  return [...Map.groupBy(positions, ({ topic }) => topic)];
}
