import { MalformedMessageError, produce, zeroUuid } from '@sendonce/kafka-protocol';
import type { Acks } from '@sendonce/producer-core/transport';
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

export const servedProduce = serve({
  api: produce,
  name: 'produce',
  // As in Kafka, versions 0 to 2 are advertised but rejected: older clients disable compression if they are missing.
  announced: { min: 0, max: 13 },
  read: ({ transactionalId, acks, timeoutMs, topicData }, { controller }, version) => {
    const read = acksByNumber.get(acks);
    if (read === undefined) throw new MalformedMessageError(`invalid acks value ${acks}`);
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
    return { api: 'produce', produce: { acks: read, timeoutMs, partitions, transaction }, isOwned: true };
  },
  respond: (reply, { topicData }, { addressOf }, version) => {
    const results = reply.api === 'produce' ? reply.results.values() : null;
    const leaders = new Set<number>();
    const responses = topicData.map(({ name, topicId, partitionData }) => ({
      name,
      topicId,
      partitionResponses: partitionData.map(({ index }) => {
        const result = results?.next().value;
        if (result === undefined) return { index, errorCode: errorOf(reply), baseOffset: -1n };
        const { currentLeader } = result;
        if (currentLeader !== undefined) leaders.add(currentLeader.brokerId);
        return {
          index,
          errorCode: abortableAs(unknownById(result.errorCode, topicId), version >= firstWithAbortable),
          baseOffset: result.baseOffset,
          logAppendTimeMs: BigInt(result.logAppendTimeMs),
          logStartOffset: result.logStartOffset,
          errorMessage: result.errorMessage ?? null,
          currentLeader: currentLeader && { leaderId: currentLeader.brokerId, leaderEpoch: currentLeader.leaderEpoch },
        };
      }),
    }));
    return { responses, nodeEndpoints: [...leaders].map((nodeId) => ({ nodeId, ...addressOf(nodeId) })) };
  },
});
