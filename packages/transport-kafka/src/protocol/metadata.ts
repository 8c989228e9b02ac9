import { fitsProtocol } from '@sendonce/foundation';
import {
  MalformedMessageError,
  metadata,
  protocolErrorCodes,
  type ValueOf,
  type VersionRange,
  zeroUuid,
} from '@sendonce/kafka-protocol';
import {
  type ClusterMetadata,
  maxPartitions,
  type PartitionMetadata,
  ProtocolError,
  type TopicMetadata,
} from '@sendonce/kafka-protocol/transport';
import { clusterBrokers } from './broker-addresses.ts';
import { maxFrameBytes } from './frame-reader.ts';
import type { RequestSpec } from './request-spec.ts';
import { responseError } from './response-error.ts';

/** Versions before 4 cannot disable topic auto-creation. */
export const metadataVersions: VersionRange = { min: 4, max: 13 };

type Tables = typeof metadata;
type ResponseBody = ValueOf<Tables['response']>;
type TopicResponse = ResponseBody['topics'][number];

/** Some services return more topics than requested; the producer ignores them. */
const spareTopics = 1_000;
/** Room for 10,000 brokers with long names, and for a topic of 20,000 partitions with six replicas each. */
const clusterBytes = 1024 * 1024;
const topicBytes = 2 * 1024 * 1024;

/**
 * An empty topic list requests only the brokers. A name that the protocol cannot carry would fail the request for all topics, so it is left
 * out, and gets the error with which a broker refuses other invalid names.
 */
export function metadataRequest(
  topics: readonly string[],
  allowAutoTopicCreation: boolean,
): RequestSpec<Tables['request'], Tables['response'], ClusterMetadata> {
  const errorCode = protocolErrorCodes.INVALID_TOPIC_EXCEPTION;
  const refused = topics.filter((topic) => !fitsProtocol(topic)).map((topic) => ({ topic, errorCode, partitions: [] }));
  return {
    api: metadata,
    versions: metadataVersions,
    body: { topics: topics.filter(fitsProtocol).map((name) => ({ name })), allowAutoTopicCreation },
    read: (response) => {
      const cluster = readCluster(response, topics.length);
      return { ...cluster, topics: [...cluster.topics, ...refused] };
    },
    // The response must be decoded before its counts can be checked, so limit its size first.
    maxResponseBytes: Math.min(maxFrameBytes, clusterBytes + topics.length * topicBytes),
  };
}

function readCluster(
  { errorCode, clusterId, controllerId, brokers, topics }: ResponseBody,
  requestedTopics: number,
): ClusterMetadata {
  // For example REBOOTSTRAP_REQUIRED (KIP-1102).
  if (errorCode !== 0) throw responseError('the Metadata request', errorCode);
  if (topics.length > requestedTopics + spareTopics)
    throw new MalformedMessageError(
      `the response lists ${topics.length} topics, but ${requestedTopics} were requested`,
    );
  // A ZooKeeper-mode broker accepts clients before the controller has sent it any metadata, and then calls every topic unknown.
  if ((brokers.length === 0 || controllerId < 0) && topics.length > 0 && topics.every(isUnknown))
    throw new ProtocolError(
      'The broker knows none of the topics, and no controller or no brokers. It may still be starting.',
      protocolErrorCodes.BROKER_NOT_AVAILABLE,
      { retriable: true },
    );
  return { ...(clusterId ? { clusterId } : {}), brokers: clusterBrokers(brokers), topics: topics.flatMap(readTopic) };
}

const isUnknown = ({ errorCode }: TopicResponse): boolean =>
  errorCode === protocolErrorCodes.UNKNOWN_TOPIC_OR_PARTITION;

/** The name is null only for topics requested by ID, which this transport never does. */
function readTopic({ errorCode, name, topicId, partitions }: TopicResponse): TopicMetadata | [] {
  if (name === null) return [];
  if (partitions.length > maxPartitions)
    throw new MalformedMessageError(`a topic has ${partitions.length} partitions, the limit is ${maxPartitions}`);
  const known = { topic: name, errorCode, partitions: errorCode === 0 ? inOrder(partitions) : [] };
  return topicId === zeroUuid ? known : { ...known, topicId };
}

const inOrder = (partitions: TopicResponse['partitions']): PartitionMetadata[] =>
  partitions
    .map(({ errorCode, partitionIndex, leaderId, leaderEpoch, replicaNodes, isrNodes, offlineReplicas }) => ({
      partition: partitionIndex,
      errorCode,
      leader: leaderId,
      leaderEpoch,
      replicas: replicaNodes,
      inSyncReplicas: isrNodes,
      offlineReplicas,
    }))
    .sort((a, b) => a.partition - b.partition);
