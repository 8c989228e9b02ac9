import {
  alterPartitionReassignments,
  electLeaders,
  listPartitionReassignments,
  protocolErrorCodes,
} from '@sendonce/kafka-protocol';
import { byTopic, errorOf, serve } from './served-api.ts';

/** Election types: 0 is preferred, 1 is unclean. */
const uncleanElection = 1;
const isElectionType = (type: number): boolean => type === 0 || type === uncleanElection;
const { ELECTION_NOT_NEEDED, INVALID_REQUEST } = protocolErrorCodes;

export const servedElectLeaders = serve({
  api: electLeaders,
  name: 'electLeaders',
  announced: electLeaders.versions,
  read: ({ electionType, topicPartitions }, { controller }) => {
    const named = topicPartitions?.flatMap(({ topic, partitions }) =>
      partitions.map((partition) => ({ topic, partition })),
    );
    const partitions = isElectionType(electionType) ? (named ?? controller.partitionNames) : [];
    return { api: 'electLeaders', isUnclean: electionType === uncleanElection, partitions };
  },
  respond: (reply, { electionType, topicPartitions }) => {
    if (reply.api !== 'electLeaders') return { errorCode: errorOf(reply) };
    if (!isElectionType(electionType)) {
      const refusal = { errorCode: INVALID_REQUEST, errorMessage: `Unknown election type ${electionType}` };
      return {
        errorCode: INVALID_REQUEST,
        replicaElectionResults: (topicPartitions ?? []).map(({ topic, partitions }) => ({
          topic,
          partitionResult: partitions.map((partitionId) => ({ partitionId, ...refusal })),
        })),
      };
    }
    return {
      replicaElectionResults: byTopic(
        reply.partitions,
        topicPartitions?.map(({ topic }) => topic),
      ).map(([topic, partitions]) => ({
        topic,
        partitionResult: partitions
          // A request for all partitions reports only those that needed an election.
          .filter(({ errorCode }) => topicPartitions !== null || errorCode !== ELECTION_NOT_NEEDED)
          .map(({ partition, errorCode, errorMessage }) => ({ partitionId: partition, errorCode, errorMessage })),
      })),
    };
  },
});

export const servedAlterPartitionReassignments = serve({
  api: alterPartitionReassignments,
  name: 'alterPartitionReassignments',
  announced: alterPartitionReassignments.versions,
  read: ({ topics, allowReplicationFactorChange }) => ({
    api: 'alterPartitionReassignments',
    mayResize: allowReplicationFactorChange,
    partitions: topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partitionIndex, replicas }) => ({ topic: name, partition: partitionIndex, replicas })),
    ),
  }),
  respond: (reply, { allowReplicationFactorChange, topics }) => {
    if (reply.api !== 'alterPartitionReassignments') return { allowReplicationFactorChange, errorCode: errorOf(reply) };
    return {
      allowReplicationFactorChange,
      errorMessage: topics.length === 0 ? '' : null,
      responses: byTopic(
        reply.partitions,
        topics.map(({ name }) => name),
      ).map(([name, partitions]) => ({
        name,
        partitions: partitions.map(({ partition, errorCode, errorMessage }) => ({
          partitionIndex: partition,
          errorCode,
          errorMessage,
        })),
      })),
    };
  },
});

export const servedListPartitionReassignments = serve({
  api: listPartitionReassignments,
  name: 'listPartitionReassignments',
  announced: listPartitionReassignments.versions,
  read: ({ topics }, { controller }) => ({
    api: 'listPartitionReassignments',
    partitions:
      topics?.flatMap(({ name, partitionIndexes }) =>
        partitionIndexes.map((partition) => ({ topic: name, partition })),
      ) ?? controller.partitionNames,
  }),
  respond: (reply) => {
    if (reply.api !== 'listPartitionReassignments') return { errorCode: errorOf(reply) };
    return {
      errorMessage: null,
      topics: byTopic(reply.partitions).map(([name, partitions]) => ({
        name,
        partitions: partitions.map(({ partition, replicas, adding, removing }) => ({
          partitionIndex: partition,
          replicas,
          addingReplicas: adding,
          removingReplicas: removing,
        })),
      })),
    };
  },
});
