import type {
  ClusterMetadata,
  PartitionResult,
  ProduceRequest,
  ProducerIdentity,
} from '@sendonce/producer-core/transport';
import type { Topic, TopicOptions } from '../config/options.ts';
import type { PartitionName } from '../config/partition-name.ts';
import type { GroupReply, GroupRequest, ListedGroup } from '../group/group-requests.ts';
import type { Placement } from '../replication/placement.ts';
import type {
  DescribedPartition,
  MarkerRequest,
  TransactionReply,
  TransactionRequest,
} from '../transaction/requests.ts';

export type { PartitionName };

/** Those that only the coordinator of their group answers. */
export type GroupApiName =
  | 'joinGroup'
  | 'syncGroup'
  | 'heartbeat'
  | 'leaveGroup'
  | 'offsetCommit'
  | 'offsetFetch'
  | 'offsetDelete'
  | 'consumerGroupHeartbeat'
  | 'consumerGroupDescribe'
  | 'describeGroups'
  | 'deleteGroups'
  | 'txnOffsetCommit';

/** Those that only the coordinator of their transactional id answers. */
export type TransactionApiName =
  | 'addPartitionsToTxn'
  | 'addOffsetsToTxn'
  | 'endTxn'
  | 'describeTransactions'
  | 'listTransactions';

/** Those that are between a client and the place where it got in: the broker's part is to be there. */
export type ConnectionApiName = 'apiVersions' | 'saslHandshake' | 'saslAuthenticate';

export interface FetchRequest {
  /** The answer waits until there are so many bytes, or `maxWaitMs` are over. */
  readonly minBytes: number;
  readonly maxWaitMs: number;
  readonly maxBytes: number;
  /** Whether the answer ends before the first transaction that is open. */
  readonly isReadCommitted: boolean;
  readonly partitions: readonly (PartitionInTerm & { readonly fetchOffset: number; readonly maxBytes: number })[];
}

/** A partition as a client knows it. */
export interface PartitionInTerm extends PartitionName {
  /** The leader epoch in which the client believes that the partition is; -1: it does not say. */
  readonly currentLeaderEpoch: number;
}

export interface FetchedPartition extends PartitionName {
  readonly errorCode: number;
  /** Where the reader is wrong about the leader: the one that the broker knows of. */
  readonly currentLeader?: PartitionResult['currentLeader'];
  readonly highWatermark: number;
  readonly lastStableOffset: number;
  readonly logStartOffset: number;
  /** Transactions whose records the reader has to leave out. */
  readonly aborted: readonly { readonly producerId: bigint; readonly firstOffset: number }[];
  /** Whole batches, the first of which may begin before the offset that was asked for. */
  readonly batches: readonly Uint8Array[];
}

export interface OffsetQuery extends PartitionInTerm {
  /** Milliseconds since 1970, or one of Kafka's negative numbers: -1 for the end, -2 for the beginning. */
  readonly timestampMs: number;
}

export interface FoundOffset extends PartitionName {
  readonly errorCode: number;
  /** -1: none. */
  readonly offset: number;
  readonly timestampMs: number;
  readonly leaderEpoch: number;
}

export interface EpochQuery extends PartitionInTerm {
  readonly leaderEpoch: number;
}

export interface FoundEpochEnd extends PartitionName {
  readonly errorCode: number;
  /** The newest term that had records and is not newer than what was asked for; -1: there is none. */
  readonly leaderEpoch: number;
  readonly endOffset: number;
}

export interface NewTopic {
  readonly topic: string;
  readonly options: TopicOptions;
  /** Broker ids by partition, where the client chose them. */
  readonly assignments: readonly { readonly partition: number; readonly brokerIds: readonly number[] }[];
}

/** The brokers that a partition shall have; null: those that it had before it began to move. */
export interface NewPlace extends PartitionName {
  readonly replicas: readonly number[] | null;
}

export type MovingPartition = PartitionName & Placement;

/** What became of one of the partitions that a request was about. */
export interface PartitionVerdict extends PartitionName {
  readonly errorCode: number;
  readonly errorMessage: string | null;
}

/** What became of one topic that was to be created or deleted. */
export interface TopicResult {
  readonly topic: string;
  readonly errorCode: number;
  readonly errorMessage: string | null;
}

export interface NewTopicResult extends TopicResult {
  /** What the topic is like; null: it was refused. */
  readonly made: Topic | null;
}

type OfConnection = { [K in ConnectionApiName]: { readonly api: K } }[ConnectionApiName];

/** What a client can ask a broker. */
export type ClusterRequest =
  | {
      readonly api: 'produce';
      readonly produce: ProduceRequest;
      /** Whether nobody else uses the batches' bytes, so that a log may keep them. Left out: somebody may. */
      readonly isOwned?: boolean;
    }
  | {
      readonly api: 'initProducerId';
      /** Absent for a producer without transactions. */
      readonly transactional?: {
        readonly transactionalId: string;
        readonly timeoutMs: number;
        /** Of a producer that goes on after an error; null for a new one. */
        readonly identity: ProducerIdentity | null;
      };
    }
  | {
      readonly api: 'metadata';
      readonly topics: readonly string[];
      /** Whether a topic that is missing may be created, where the cluster does that. */
      readonly mayCreate?: boolean;
    }
  | OfConnection
  | { readonly api: 'fetch'; readonly fetch: FetchRequest }
  | { readonly api: 'listOffsets'; readonly partitions: readonly OffsetQuery[]; readonly isReadCommitted: boolean }
  | { readonly api: 'offsetForLeaderEpoch'; readonly partitions: readonly EpochQuery[] }
  | { readonly api: 'createTopics'; readonly topics: readonly NewTopic[]; readonly validateOnly: boolean }
  | { readonly api: 'deleteTopics'; readonly topics: readonly string[] }
  | { readonly api: 'electLeaders'; readonly partitions: readonly PartitionName[]; readonly isUnclean: boolean }
  /** `mayResize`: whether a partition may get more or fewer replicas than it has. */
  | {
      readonly api: 'alterPartitionReassignments';
      readonly partitions: readonly NewPlace[];
      readonly mayResize: boolean;
    }
  | { readonly api: 'listPartitionReassignments'; readonly partitions: readonly PartitionName[] }
  | { readonly api: 'findCoordinator'; readonly of: 'group' | 'transaction'; readonly ids: readonly string[] }
  | { readonly api: GroupApiName; readonly groups: readonly GroupRequest[] }
  | { readonly api: 'listGroups' }
  | { readonly api: TransactionApiName; readonly transaction: TransactionRequest }
  | { readonly api: 'describeProducers'; readonly partitions: readonly PartitionName[] }
  | { readonly api: 'writeTxnMarkers'; readonly markers: readonly MarkerRequest[] };

export type ClusterReply =
  | { readonly api: 'produce'; readonly results: PartitionResult[] }
  | { readonly api: 'initProducerId'; readonly identity: ProducerIdentity }
  | { readonly api: 'metadata'; readonly metadata: ClusterMetadata }
  | OfConnection
  | { readonly api: 'fetch'; readonly partitions: readonly FetchedPartition[] }
  | { readonly api: 'listOffsets'; readonly partitions: readonly FoundOffset[] }
  | { readonly api: 'offsetForLeaderEpoch'; readonly partitions: readonly FoundEpochEnd[] }
  | { readonly api: 'createTopics'; readonly topics: readonly NewTopicResult[] }
  | { readonly api: 'deleteTopics'; readonly topics: readonly TopicResult[] }
  | { readonly api: 'electLeaders' | 'alterPartitionReassignments'; readonly partitions: readonly PartitionVerdict[] }
  | { readonly api: 'listPartitionReassignments'; readonly partitions: readonly MovingPartition[] }
  /** A broker id for each group or transactional id; -1 where no broker is up. */
  | { readonly api: 'findCoordinator'; readonly brokerIds: readonly number[] }
  | { readonly api: GroupApiName; readonly groups: readonly GroupReply[] }
  | { readonly api: 'listGroups'; readonly groups: readonly ListedGroup[] }
  | { readonly api: TransactionApiName; readonly transaction: TransactionReply }
  | { readonly api: 'describeProducers'; readonly partitions: readonly DescribedPartition[] }
  /** For each marker, for each of its partitions. */
  | { readonly api: 'writeTxnMarkers'; readonly errorCodes: readonly (readonly number[])[] }
  /** An error of the request as a whole. */
  | { readonly api: 'error'; readonly errorCode: number };

/** The partitions that a request names. */
export function partitionsOf(request: ClusterRequest): readonly PartitionName[] {
  return namedBy(request).map(({ topic, partition }) => ({ topic, partition }));
}

function namedBy(request: ClusterRequest): readonly PartitionName[] {
  if (request.api === 'produce') return request.produce.partitions;
  if (request.api === 'fetch') return request.fetch.partitions;
  if (request.api === 'listOffsets' || request.api === 'offsetForLeaderEpoch') return request.partitions;
  if (
    request.api === 'electLeaders' ||
    request.api === 'alterPartitionReassignments' ||
    request.api === 'listPartitionReassignments'
  )
    return request.partitions;
  if ('groups' in request)
    return request.groups.flatMap((group) => {
      if (group.kind === 'commit') return group.commit.offsets;
      return 'partitions' in group ? (group.partitions ?? []) : [];
    });
  if ('transaction' in request && request.transaction.kind === 'add')
    return request.transaction.additions.flatMap(({ partitions }) => partitions);
  return [];
}

/** Whether the client wants no answer (acks 0). */
export function isSilent(request: ClusterRequest): request is Extract<ClusterRequest, { api: 'produce' }> {
  return request.api === 'produce' && request.produce.acks === 'none';
}

/** A copy that stays as it is when the sender uses its buffers again: what a socket buffer holds. */
export function detach(request: ClusterRequest): ClusterRequest {
  if (request.api !== 'produce') return request;
  const { produce } = request;
  const partitions = produce.partitions.map((each) => ({ ...each, batch: Buffer.from(each.batch) }));
  return { api: 'produce', produce: { ...produce, partitions } };
}

/** What an event tells of a request. */
export function requestFields(brokerId: number, request: ClusterRequest) {
  return { brokerId, api: request.api, partitions: partitionsOf(request) };
}
