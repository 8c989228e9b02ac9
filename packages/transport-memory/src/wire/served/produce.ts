import { protocolErrorCodes as code, produce, type ValueOf, zeroUuid } from '@sendonce/kafka-protocol';
import { headerAt } from '@sendonce/kafka-protocol/record-batch';
import type { Acks, PartitionResult } from '@sendonce/kafka-protocol/transport';
import { codecMask } from '../../config/codecs.ts';
import { isOneBatch } from '../../log/batch-check.ts';
import { transactionalBit } from '../../log/coordinator-batch.ts';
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

/** The low byte, read directly: these checks run for every batch. */
const attributesOf = (batch: Uint8Array): number => batch[headerAt.attributes + 1] ?? 0;

/** A transactional batch without a transactional ID fails the whole request, before any other check. */
function isUnauthorized({ transactionalId, topicData }: ValueOf<typeof produce.request>): boolean {
  const isTransactional = (batch: Uint8Array | undefined): boolean =>
    batch !== undefined && (attributesOf(batch) & transactionalBit) !== 0 && isOneBatch(batch);
  return (
    transactionalId === null &&
    topicData.some(({ partitionData }) => partitionData.some(({ records }) => isTransactional(records?.[0])))
  );
}

/** The error for a batch that its request does not allow. A malformed batch gets its own error first. */
function refusalOf(batch: Uint8Array, acks: number, version: number): number {
  const codecId = attributesOf(batch) & codecMask;
  const isCodecTooNew = version < firstWithZstd && codecId >= zstd;
  if ((!isCodecTooNew && acksByNumber.has(acks)) || !isOneBatch(batch)) return code.NONE;
  if (!isCodecTooNew) return code.INVALID_REQUIRED_ACKS;
  return codecId === zstd ? code.UNSUPPORTED_COMPRESSION_TYPE : code.UNKNOWN_SERVER_ERROR;
}

/** Kafka explains few errors. The reason for any rejected batch is in the cluster's events. */
function messageOf(
  { errorCode, errorMessage, recordErrors }: PartitionResult,
  isMalformed: boolean,
  version: number,
): string | null {
  if (recordErrors !== undefined || (isMalformed && errorCode === code.CORRUPT_MESSAGE)) return errorMessage ?? null;
  if (errorCode === code.POLICY_VIOLATION) return errorMessage ?? null;
  const isUnverified = errorCode === code.TRANSACTION_ABORTABLE && version < firstWithAbortable;
  return isUnverified ? 'Partition was not added to the transaction' : null;
}

export const servedProduce = serve({
  api: produce,
  // As in Kafka, versions 0 to 2 are advertised but rejected: older clients disable compression if they are missing.
  announced: { min: 0, max: 13 },
  read: (body, { controller }, version) => {
    const { transactionalId, acks, timeoutMs, topicData } = body;
    const refusal = isUnauthorized(body) ? code.TRANSACTIONAL_ID_AUTHORIZATION_FAILED : null;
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
      refusals: partitions.map(({ batch }) => refusal ?? refusalOf(batch, acks, version)),
    };
  },
  respond: (reply, body, { addressOf, controller }, version) => {
    const refusal = isUnauthorized(body) ? code.TRANSACTIONAL_ID_AUTHORIZATION_FAILED : null;
    const results = reply.api === 'produce' && refusal === null ? reply.results.values() : null;
    const leaders = new Set<number>();
    const responses = body.topicData.map(({ name, topicId, partitionData }) => ({
      name,
      topicId,
      partitionResponses: partitionData.map(({ index, records }) => {
        const result = results?.next().value;
        if (result === undefined) return { index, errorCode: refusal ?? errorOf(reply), baseOffset: -1n };
        const { currentLeader, errorCode, recordErrors } = result;
        const isMalformed =
          (errorCode === code.INVALID_RECORD || errorCode === code.CORRUPT_MESSAGE) &&
          !isOneBatch(records?.[0] ?? new Uint8Array());
        if (currentLeader !== undefined) leaders.add(currentLeader.brokerId);
        return {
          index,
          errorCode: abortableAs(unknownById(errorCode, topicId, controller), version >= firstWithAbortable),
          baseOffset: result.baseOffset,
          logAppendTimeMs: BigInt(result.logAppendTimeMs),
          logStartOffset: isMalformed ? -1n : result.logStartOffset,
          recordErrors: recordErrors?.map(({ batchIndex, message }) => ({
            batchIndex,
            batchIndexErrorMessage: message,
          })),
          errorMessage: messageOf(result, isMalformed, version),
          currentLeader: currentLeader && { leaderId: currentLeader.brokerId, leaderEpoch: currentLeader.leaderEpoch },
        };
      }),
    }));
    return { responses, nodeEndpoints: [...leaders].map((nodeId) => ({ nodeId, ...addressOf(nodeId) })) };
  },
});
