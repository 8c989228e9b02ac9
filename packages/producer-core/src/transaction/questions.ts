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
import type { CoordinatorKey } from '../transport/coordinator-lookup.ts';
import type { ProducerIdentity, ProduceTransaction } from '../transport/transport.ts';
import type { ConsumedOffsets } from './consumed-offsets.ts';
import type { Errand } from './verdicts.ts';

/** One of the requests that transactions are made of: what is sent, to whom, and where its answer has error codes. */
export interface Question<Q extends Fields, R extends Fields> {
  readonly errand: Errand;
  readonly api: Api<Q, R>;
  readonly versions: VersionRange;
  /** `null`: any broker. */
  readonly to: CoordinatorKey | null;
  readonly body: Given<ValueOf<Q>>;
  errorCodes(answer: ValueOf<R>): readonly number[];
}

const question = <Q extends Fields, R extends Fields>(asked: Question<Q, R>): Question<Q, R> => asked;
const onlyCode = ({ errorCode }: { readonly errorCode: number }): readonly number[] => [errorCode];

/** Version 3 on takes the present numbers, and refuses who has lost them to a newer producer (KIP-360). `null`: the first question. */
export const identityQuestion = (
  transactionalId: string,
  transactionTimeoutMs: number,
  present: ProducerIdentity | null,
) =>
  question({
    errand: 'identity',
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

export const partitionsQuestion = (
  transactionalId: string,
  { producerId, epoch }: ProducerIdentity,
  partitions: readonly { readonly topic: string; readonly partition: number }[],
) =>
  question({
    errand: 'partitions',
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

export const groupQuestion = (transactionalId: string, { producerId, epoch }: ProducerIdentity, groupId: string) =>
  question({
    errand: 'group',
    api: addOffsetsToTxn,
    versions: { min: 0, max: 4 },
    to: { key: transactionalId, keyType: 1 },
    body: { transactionalId, producerId, producerEpoch: epoch, groupId },
    errorCodes: onlyCode,
  });

/** Version 3 on says who commits, so that a member which has lost its partitions is refused (KIP-447); 5 on adds the group by itself. */
export const offsetsQuestion = (
  { transactionalId, version }: ProduceTransaction,
  { producerId, epoch }: ProducerIdentity,
  { group, offsets }: ConsumedOffsets,
) =>
  question({
    errand: 'offsets',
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
    errorCodes: ({ topics }) => topics.flatMap(({ partitions }) => partitions.map(({ errorCode }) => errorCode)),
  });

/** Version 5 on ends the epoch, too, and answers with the next one (KIP-890). */
export const endQuestion = (
  { transactionalId, version }: ProduceTransaction,
  { producerId, epoch }: ProducerIdentity,
  end: 'commit' | 'abort',
) =>
  question({
    errand: end,
    api: endTxn,
    versions: version === 1 ? { min: 0, max: 4 } : { min: 5, max: 5 },
    to: { key: transactionalId, keyType: 1 },
    body: { transactionalId, producerId, producerEpoch: epoch, committed: end === 'commit' },
    errorCodes: onlyCode,
  });

/** Who has the id now, and how its last transaction stands (KIP-664). */
export const stateQuestion = (transactionalId: string) =>
  question({
    errand: 'identity',
    api: describeTransactions,
    versions: { min: 0, max: 0 },
    to: { key: transactionalId, keyType: 1 },
    body: { transactionalIds: [transactionalId] },
    errorCodes: ({ transactionStates }) => transactionStates.map(({ errorCode }) => errorCode),
  });

const software = { clientSoftwareName: 'sendonce', clientSoftwareVersion: '1' };

/** The finalized feature decides, not the versions that a broker speaks: it speaks them before the feature is on. */
export const featuresQuestion = question({
  errand: 'identity',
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

function byTopic<T extends { readonly topic: string }>(places: readonly T[]): readonly [string, readonly T[]][] {
  return [...Map.groupBy(places, ({ topic }) => topic)];
}
