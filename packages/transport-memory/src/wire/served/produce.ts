import { protocolErrorCodes as code, produce, zeroUuid } from '@sendonce/kafka-protocol';
import { readBatchHeader } from '@sendonce/producer-core/record-batch';
import type { Acks } from '@sendonce/producer-core/transport';
import { isOneBatch } from '../../log/batch-check.ts';
import type { ProducedPartition } from '../../replication/partition.ts';
import { errorOf, nameOf, serve, unknownById } from './served-api.ts';
import { abortableAs } from './transactions.ts';

const acksByNumber: ReadonlyMap<number, Acks> = new Map([
  [-1, 'all'],
  [1, 'leader'],
  [0, 'none'],
]);

/** The first version in which a leader adds its partition to the transaction by itself. */
const firstThatAddsPartitions = 12;
/** The first version that knows TRANSACTION_ABORTABLE. */
const firstWithAbortable = 11;

const firstWithZstd = 7;
const zstd = 4;

/** Errors that Kafka returns without the log start offset. */
const withoutLogStart: readonly number[] = [
  code.CORRUPT_MESSAGE,
  code.MESSAGE_TOO_LARGE,
  code.NOT_LEADER_OR_FOLLOWER,
  code.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
];

/** The error for a batch that its request does not allow. A malformed batch gets its own error first. */
function refusalOf(batch: Uint8Array, acks: number, version: number): number {
  if (!isOneBatch(batch)) return code.NONE;
  if (version < firstWithZstd && readBatchHeader(batch).codecId === zstd) return code.UNSUPPORTED_COMPRESSION_TYPE;
  return acksByNumber.has(acks) ? code.NONE : code.INVALID_REQUIRED_ACKS;
}

/** Kafka explains few errors. The reason for any rejected batch is in the cluster's events. */
function messageOf({ errorCode, errorMessage, recordErrors }: ProducedPartition, version: number): string | null {
  if (recordErrors !== undefined) return errorMessage ?? null;
  const isUnverified = errorCode === code.TRANSACTION_ABORTABLE && version < firstWithAbortable;
  return isUnverified ? 'Partition was not added to the transaction' : null;
}

export const servedProduce = serve({
  api: produce,
  name: 'produce',
  // As in Kafka, versions 0 to 2 are advertised but rejected: older clients disable compression if they are missing.
  announced: { min: 0, max: 13 },
  read: ({ transactionalId, acks, timeoutMs, topicData }, { controller }, version) => {
    const partitions = topicData.flatMap(({ name, topicId, partitionData }) =>
      partitionData.map(({ index, records }) => ({
        topic: nameOf({ name, topicId }, controller),
        topicId: topicId === zeroUuid ? undefined : topicId,
        partition: index,
        batch: records?.[0] ?? new Uint8Array(),
      })),
    );
    const transaction =
      transactionalId === null
        ? undefined
        : ({ transactionalId, version: version < firstThatAddsPartitions ? 1 : 2 } as const);
    return {
      api: 'produce',
      produce: { acks: acksByNumber.get(acks) ?? 'leader', timeoutMs, partitions, transaction },
      isOwned: true,
      refusals: partitions.map(({ batch }) => refusalOf(batch, acks, version)),
    };
  },
  respond: (reply, { topicData }, { addressOf, controller }, version) => {
    const results = reply.api === 'produce' ? reply.results.values() : null;
    const leaders = new Set<number>();
    const responses = topicData.map(({ name, topicId, partitionData }) => ({
      name,
      topicId,
      partitionResponses: partitionData.map(({ index, records }) => {
        const result = results?.next().value;
        if (result === undefined) return { index, errorCode: errorOf(reply), baseOffset: -1n };
        const { currentLeader, errorCode, recordErrors } = result;
        const isMalformed = errorCode === code.INVALID_RECORD && !isOneBatch(records?.[0] ?? new Uint8Array());
        if (currentLeader !== undefined) leaders.add(currentLeader.brokerId);
        return {
          index,
          errorCode: abortableAs(unknownById(errorCode, topicId, controller), version >= firstWithAbortable),
          baseOffset: result.baseOffset,
          logAppendTimeMs: BigInt(result.logAppendTimeMs),
          logStartOffset: isMalformed || withoutLogStart.includes(errorCode) ? -1n : result.logStartOffset,
          recordErrors: recordErrors?.map(({ batchIndex, message }) => ({
            batchIndex,
            batchIndexErrorMessage: message,
          })),
          errorMessage: messageOf(result, version),
          currentLeader: currentLeader && { leaderId: currentLeader.brokerId, leaderEpoch: currentLeader.leaderEpoch },
        };
      }),
    }));
    return { responses, nodeEndpoints: [...leaders].map((nodeId) => ({ nodeId, ...addressOf(nodeId) })) };
  },
});
