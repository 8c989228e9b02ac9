import type {
  ClusterMetadata,
  PartitionResult,
  ProduceRequest,
  ProducerIdentity,
} from '@sendonce/kafka-protocol/transport';
import type { PartitionName } from '../config/partition-name.ts';
import type { GroupReply, GroupRequest, ListedGroup } from '../group/group-requests.ts';
import type {
  DescribedPartition,
  MarkerRequest,
  TransactionReply,
  TransactionRequest,
} from '../transaction/requests.ts';
import type { AdminReply, AdminRequest } from './admin-messages.ts';

export type { PartitionName };

/** APIs served by the group coordinator. */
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

/** APIs served by the transaction coordinator. */
export type TransactionApiName =
  'addPartitionsToTxn' | 'addOffsetsToTxn' | 'endTxn' | 'describeTransactions' | 'listTransactions';

/** APIs handled by the listener; the broker only has to be running. */
export type ConnectionApiName = 'apiVersions' | 'saslHandshake' | 'saslAuthenticate';

export interface FetchRequest {
  /** The response is delayed until this many bytes are available or `maxWaitMs` has passed. */
  readonly minBytes: number;
  readonly maxWaitMs: number;
  readonly maxBytes: number;
  /** Whether the response stops at the last stable offset. */
  readonly isReadCommitted: boolean;
  /** In an incremental request, only those that are new to the session or have changed. */
  readonly partitions: readonly FetchPartition[];
  readonly session: {
    readonly id: number;
    readonly epoch: number;
    readonly usesTopicIds: boolean;
    readonly forgotten: readonly FetchTarget[];
  };
  /** The client's rack; empty if it has none. */
  readonly rackId: string;
  readonly clientId: string;
}

export interface FetchTarget extends PartitionName {
  /** Set if the request names topics by ID. */
  readonly topicId: string | undefined;
}

export interface FetchPartition extends FetchTarget, PartitionInTerm {
  readonly fetchOffset: number;
  readonly maxBytes: number;
}

/** A partition with the client's view of its leader epoch. */
export interface PartitionInTerm extends PartitionName {
  /** -1 if the client did not specify it. */
  readonly currentLeaderEpoch: number;
}

export interface FetchedPartition extends FetchTarget {
  readonly errorCode: number;
  /** The leader known to the broker, if the client's is stale. */
  readonly currentLeader?: PartitionResult['currentLeader'];
  /** The follower from which the client should fetch instead (KIP-392). */
  readonly preferredReadReplica?: number | undefined;
  readonly highWatermark: number;
  readonly lastStableOffset: number;
  readonly logStartOffset: number;
  /** Aborted transactions, whose records the consumer must skip. */
  readonly aborted: readonly { readonly producerId: bigint; readonly firstOffset: number }[];
  /** Whole batches; the first may start before the requested offset. */
  readonly batches: readonly Uint8Array[];
}

export interface OffsetQuery extends PartitionInTerm {
  /** Milliseconds since the Unix epoch, or a special value: -1 for latest, -2 for earliest. */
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
  /** The largest epoch with records that is at most the requested one; -1 if there is none. */
  readonly leaderEpoch: number;
  readonly endOffset: number;
}

type OfConnection = { [K in ConnectionApiName]: { readonly api: K } }[ConnectionApiName];

/** A decoded client request. */
export type ClusterRequest =
  | {
      readonly api: 'produce';
      readonly produce: ProduceRequest;
      /** If true, nothing else uses the batches' bytes, so the log may keep them without copying. */
      readonly isOwned?: boolean;
      /** An error code per partition, for what only the wire format can get wrong: `acks`, or a codec too new for it. */
      readonly refusals?: readonly number[];
    }
  | {
      readonly api: 'initProducerId';
      /** Absent for a producer without transactions. */
      readonly transactional?: {
        readonly transactionalId: string;
        readonly timeoutMs: number;
        /** The current identity of a producer recovering from an error; null for a new producer. */
        readonly identity: ProducerIdentity | null;
      };
    }
  | {
      readonly api: 'metadata';
      readonly topics: readonly string[];
      /** Whether a missing topic may be auto-created. */
      readonly mayCreate?: boolean;
    }
  | OfConnection
  | { readonly api: 'fetch'; readonly fetch: FetchRequest }
  | { readonly api: 'listOffsets'; readonly partitions: readonly OffsetQuery[]; readonly isReadCommitted: boolean }
  | { readonly api: 'offsetForLeaderEpoch'; readonly partitions: readonly EpochQuery[] }
  | AdminRequest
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
  | {
      readonly api: 'fetch';
      readonly partitions: readonly FetchedPartition[];
      readonly sessionId?: number;
      readonly throttleMs?: number;
    }
  | { readonly api: 'listOffsets'; readonly partitions: readonly FoundOffset[] }
  | { readonly api: 'offsetForLeaderEpoch'; readonly partitions: readonly FoundEpochEnd[] }
  | AdminReply
  /** A broker ID per group or transactional ID; -1 if no coordinator is available. */
  | { readonly api: 'findCoordinator'; readonly brokerIds: readonly number[] }
  | { readonly api: GroupApiName; readonly groups: readonly GroupReply[] }
  | { readonly api: 'listGroups'; readonly groups: readonly ListedGroup[] }
  | { readonly api: TransactionApiName; readonly transaction: TransactionReply }
  | { readonly api: 'describeProducers'; readonly partitions: readonly DescribedPartition[] }
  /** For each marker, for each of its partitions. */
  | { readonly api: 'writeTxnMarkers'; readonly errorCodes: readonly (readonly number[])[] }
  /** A top-level error. */
  | { readonly api: 'error'; readonly errorCode: number };

/** The partitions that a request names. */
export function partitionsOf(request: ClusterRequest): readonly PartitionName[] {
  return namedBy(request).map(({ topic, partition }) => ({ topic, partition }));
}

/** As {@link partitionsOf}, without copying. */
export function namedBy(request: ClusterRequest): readonly PartitionName[] {
  if (request.api === 'produce') return request.produce.partitions;
  if (request.api === 'fetch') return request.fetch.partitions;
  if ('partitions' in request && request.api !== 'describeProducers') return request.partitions;
  if ('groups' in request)
    return request.groups.flatMap((group) => {
      if (group.kind === 'commit') return group.commit.offsets;
      return 'partitions' in group ? (group.partitions ?? []) : [];
    });
  if ('transaction' in request && request.transaction.kind === 'add')
    return request.transaction.additions.flatMap(({ partitions }) => partitions);
  return [];
}

/** Whether the request has no response (acks=0). */
export function isSilent(request: ClusterRequest): request is Extract<ClusterRequest, { api: 'produce' }> {
  return request.api === 'produce' && request.produce.acks === 'none';
}

/** Copies the request's bytes, as a socket buffer does, so that the sender can reuse its buffers. */
export function detach(request: ClusterRequest): ClusterRequest {
  if (request.api !== 'produce') return request;
  const { produce } = request;
  const partitions = produce.partitions.map((each) => ({ ...each, batch: Buffer.from(each.batch) }));
  return { ...request, produce: { ...produce, partitions }, isOwned: false };
}

/** The request's fields for events. */
export function requestFields(brokerId: number, request: ClusterRequest) {
  return { brokerId, api: request.api, partitions: partitionsOf(request) };
}
