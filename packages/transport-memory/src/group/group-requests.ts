import type { ProducerIdentity, ProduceTransaction } from '@sendonce/kafka-protocol/transport';
import type { PartitionName } from '../config/partition-name.ts';
import type { JoinRequest, JoinResponse, MemberIdentity, SyncRequest, SyncResponse } from './classic-messages.ts';
import type { ConsumerGroup } from './consumer-group.ts';
import type { HeartbeatRequest, HeartbeatResponse } from './consumer-heartbeat.ts';

export interface OffsetToCommit extends PartitionName {
  readonly offset: number;
  readonly leaderEpoch: number;
  readonly metadata: string;
}

export interface CommitRequest extends MemberIdentity {
  /** The member epoch or generation; -1 for a non-member. */
  readonly generation: number;
  readonly offsets: readonly OffsetToCommit[];
  /** Whether the request's version is too old for KIP-848 members. */
  readonly isOld: boolean;
  /** -1: the broker's default retention. */
  readonly retentionMs: number;
  /** If set, the offsets take effect when this transaction commits. */
  readonly transaction?: ProduceTransaction & { readonly identity: ProducerIdentity };
}

/** A request to the coordinator of a group. */
export type GroupRequest = { readonly groupId: string } & (
  | { readonly kind: 'consumerHeartbeat'; readonly heartbeat: HeartbeatRequest }
  | { readonly kind: 'join'; readonly join: JoinRequest }
  | { readonly kind: 'sync'; readonly sync: SyncRequest }
  | { readonly kind: 'heartbeat'; readonly identity: MemberIdentity; readonly generation: number }
  | { readonly kind: 'leave'; readonly members: readonly MemberIdentity[] }
  | { readonly kind: 'commit'; readonly commit: CommitRequest }
  | {
      readonly kind: 'committed';
      /** Null for a non-member. */
      readonly memberId: string | null;
      readonly memberEpoch: number;
      /** Null: all partitions with committed offsets. */
      readonly partitions: readonly PartitionName[] | null;
      /** Whether a pending transactional offset is an error (`require_stable`). */
      readonly isStable: boolean;
    }
  | { readonly kind: 'describeConsumer' | 'describeClassic' | 'delete' }
  | { readonly kind: 'deleteOffsets'; readonly partitions: readonly PartitionName[] }
);

export interface FetchedOffset extends OffsetToCommit {
  readonly errorCode: number;
}

export interface DescribedClassicGroup {
  readonly state: string;
  readonly protocolType: string;
  readonly protocol: string;
  readonly members: readonly (MemberIdentity & {
    readonly clientId: string;
    readonly metadata: Uint8Array;
    readonly assignment: Uint8Array;
  })[];
}

export type GroupReply =
  /** A top-level error. */
  | { readonly kind: 'error'; readonly errorCode: number; readonly errorMessage?: string | undefined }
  | { readonly kind: 'consumerHeartbeat'; readonly response: HeartbeatResponse }
  | { readonly kind: 'join'; readonly joined: JoinResponse }
  | { readonly kind: 'sync'; readonly synced: SyncResponse }
  /** One per leaving member or committed partition; a single one for a heartbeat. */
  | { readonly kind: 'errors'; readonly errorCodes: readonly number[] }
  /** The group's committed offsets. A partition for which it has committed nothing has the offset -1. */
  | { readonly kind: 'committed'; readonly offsets: readonly FetchedOffset[] }
  | { readonly kind: 'describedConsumer'; readonly group: ConsumerGroup }
  | { readonly kind: 'describedClassic'; readonly group: DescribedClassicGroup };

/** An entry of a ListGroups response. */
export interface ListedGroup {
  readonly groupId: string;
  readonly type: 'classic' | 'consumer';
  readonly state: string;
  readonly protocolType: string;
}
