import { offsetCommit, offsetDelete, offsetFetch, protocolErrorCodes, txnOffsetCommit } from '@sendonce/kafka-protocol';
import type { ClusterReply } from '../../broker/requests.ts';
import { toInt64 } from '../../config/int64.ts';
import { byTopic } from '../../config/partition-name.ts';
import type { GroupReply } from '../../group/group-requests.ts';
import { errorAt, groupReply, partitionsByIndex, serve } from './served-api.ts';
import { abortableAs } from './transactions.ts';

interface CommittedTopic {
  readonly name: string;
  readonly partitions: readonly {
    readonly partitionIndex: number;
    readonly committedOffset: bigint;
    readonly committedLeaderEpoch: number;
    readonly committedMetadata: string | null;
  }[];
}

const offsetsOf = (topics: readonly CommittedTopic[]) =>
  topics.flatMap(({ name, partitions }) =>
    partitions.map(({ partitionIndex, committedOffset, committedLeaderEpoch, committedMetadata }) => ({
      topic: name,
      partition: partitionIndex,
      offset: Number(committedOffset),
      leaderEpoch: committedLeaderEpoch,
      metadata: committedMetadata ?? '',
    })),
  );

function resultsOf(
  reply: ClusterReply,
  topics: readonly { readonly name: string; readonly partitions: readonly { readonly partitionIndex: number }[] }[],
  translate = (errorCode: number) => errorCode,
) {
  let index = 0;
  return topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(({ partitionIndex }) => ({
      partitionIndex,
      errorCode: translate(errorAt(reply, index++)),
    })),
  }));
}

/** The first version that members of KIP-848 may use. */
const firstWithMemberEpochs = 9;

export const servedOffsetCommit = serve({
  api: offsetCommit,
  // The last version names topics by their ids; Kafka 4.1 does not announce it either.
  announced: { min: 2, max: 9 },
  read: (
    { groupId, memberId, groupInstanceId, generationIdOrMemberEpoch, retentionTimeMs, topics },
    _context,
    version,
  ) => ({
    api: 'offsetCommit',
    groups: [
      {
        kind: 'commit',
        groupId,
        commit: {
          memberId,
          instanceId: groupInstanceId,
          generation: generationIdOrMemberEpoch,
          offsets: offsetsOf(topics),
          isOld: version < firstWithMemberEpochs,
          retentionMs: Number(retentionTimeMs),
        },
      },
    ],
  }),
  respond: (reply, { topics }) => ({ topics: resultsOf(reply, topics) }),
});

/** The first version that needs no prior AddOffsetsToTxn. */
const firstThatAddsOffsets = 5;
/** The first version that knows TRANSACTION_ABORTABLE. */
const firstWithAbortable = 4;

export const servedTxnOffsetCommit = serve({
  api: txnOffsetCommit,
  read: (
    { transactionalId, groupId, producerId, producerEpoch, generationId, memberId, groupInstanceId, topics },
    _context,
    version,
  ) => ({
    api: 'txnOffsetCommit',
    groups: [
      {
        kind: 'commit',
        groupId,
        commit: {
          memberId,
          instanceId: groupInstanceId,
          generation: generationId,
          offsets: offsetsOf(topics),
          isOld: false,
          retentionMs: -1,
          transaction: {
            transactionalId,
            version: version < firstThatAddsOffsets ? 1 : 2,
            identity: { producerId, epoch: producerEpoch },
          },
        },
      },
    ],
  }),
  respond: (reply, { topics }, _context, version) => ({
    topics: resultsOf(reply, topics, (errorCode) => abortableAs(errorCode, version >= firstWithAbortable)),
  }),
});

/** The first version that asks for several groups. */
const firstForSeveral = 8;

export const servedOffsetFetch = serve({
  api: offsetFetch,
  // The last version names topics by their ids; Kafka 4.1 does not announce it either.
  announced: { min: 1, max: 9 },
  read: ({ groupId, topics, groups, requireStable }, _context, version) => {
    const requested = version < firstForSeveral ? [{ groupId, memberId: null, memberEpoch: -1, topics }] : groups;
    return {
      api: 'offsetFetch',
      groups: requested.map((group) => ({
        kind: 'committed',
        groupId: group.groupId,
        memberId: group.memberId,
        memberEpoch: group.memberEpoch,
        partitions: group.topics && partitionsByIndex(group.topics),
        isStable: requireStable,
      })),
    };
  },
  respond: (reply, { topics, groups }, _context, version) =>
    version < firstForSeveral
      ? fetchedOf(groupReply(reply), topics)
      : {
          groups: groups.map((group, index) => ({
            groupId: group.groupId,
            ...fetchedOf(groupReply(reply, index), group.topics),
          })),
        },
});

function fetchedOf(reply: GroupReply, requested: readonly { readonly name: string }[] | null) {
  const { NONE, UNKNOWN_SERVER_ERROR } = protocolErrorCodes;
  if (reply.kind !== 'committed')
    return { errorCode: reply.kind === 'error' ? reply.errorCode : UNKNOWN_SERVER_ERROR, topics: [] };
  return {
    errorCode: NONE,
    topics: byTopic(
      reply.offsets,
      requested?.map(({ name }) => name),
    ).map(([name, offsets]) => ({
      name,
      partitions: offsets.map(({ partition, offset, leaderEpoch, metadata, errorCode }) => ({
        partitionIndex: partition,
        committedOffset: toInt64(offset),
        committedLeaderEpoch: leaderEpoch,
        metadata,
        errorCode,
      })),
    })),
  };
}

export const servedOffsetDelete = serve({
  api: offsetDelete,
  read: ({ groupId, topics }) => ({
    api: 'offsetDelete',
    groups: [
      {
        kind: 'deleteOffsets',
        groupId,
        partitions: topics.flatMap(({ name, partitions }) =>
          partitions.map(({ partitionIndex }) => ({ topic: name, partition: partitionIndex })),
        ),
      },
    ],
  }),
  respond: (reply, { topics }) => {
    if (groupReply(reply).kind === 'error') return { errorCode: errorAt(reply, 0) };
    return { topics: resultsOf(reply, topics) };
  },
});
