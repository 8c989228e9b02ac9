import type { ProducerIdentity, ProduceTransaction } from '@sendonce/producer-core/transport';
import type { PartitionName } from '../config/partition-name.ts';
import type { JoinAnswer, JoinRequest, MemberIdentity, SyncAnswer, SyncRequest } from './classic-messages.ts';
import type { ConsumerGroup } from './consumer-group.ts';
import type { HeartbeatAnswer, HeartbeatRequest } from './consumer-heartbeat.ts';

export interface OffsetToCommit extends PartitionName {
  readonly offset: number;
  readonly leaderEpoch: number;
  readonly metadata: string;
}

export interface CommitRequest extends MemberIdentity {
  /** The member's epoch, or its generation; -1 for whoever is no member. */
  readonly generation: number;
  readonly offsets: readonly OffsetToCommit[];
  /** Whether the request is of a version that members of KIP-848 may not use. */
  readonly isOld: boolean;
  /** -1: as long as the broker keeps offsets. */
  readonly retentionMs: number;
  /** They count when the transaction commits. */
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
      /** Who asks; null for whoever is no member. */
      readonly memberId: string | null;
      readonly memberEpoch: number;
      /** Null: all that the group committed. */
      readonly partitions: readonly PartitionName[] | null;
      /** Whether an offset that an open transaction may replace is an error. */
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
  /** An error of the request as a whole. */
  | { readonly kind: 'error'; readonly errorCode: number }
  | { readonly kind: 'consumerHeartbeat'; readonly answer: HeartbeatAnswer }
  | { readonly kind: 'join'; readonly joined: JoinAnswer }
  | { readonly kind: 'sync'; readonly synced: SyncAnswer }
  /** One for each member that leaves, or each partition of a commit; one alone for a heartbeat. */
  | { readonly kind: 'errors'; readonly errorCodes: readonly number[] }
  /** -1: nothing was committed. */
  | { readonly kind: 'committed'; readonly offsets: readonly FetchedOffset[] }
  | { readonly kind: 'describedConsumer'; readonly group: ConsumerGroup }
  | { readonly kind: 'describedClassic'; readonly group: DescribedClassicGroup };

/** A group in the list of all. */
export interface ListedGroup {
  readonly groupId: string;
  readonly type: 'classic' | 'consumer';
  readonly state: string;
  readonly protocolType: string;
}
