import type { DescribedConfig } from '../config/cluster-configs.ts';
import type { PartitionName } from '../config/partition-name.ts';
import type { Placement } from '../replication/placement.ts';

/** The result for one topic, partition or resource of a request. */
export interface Outcome {
  readonly errorCode: number;
  readonly errorMessage: string | null;
}

export const outcome = (errorCode: number, errorMessage: string | null = null): Outcome => ({
  errorCode,
  errorMessage,
});

export interface ConfigEntry {
  readonly name: string;
  readonly value: string | null;
  /** In IncrementalAlterConfigs: 0 sets, 1 deletes, 2 appends to a list and 3 subtracts from one. */
  readonly configOperation?: number;
}

export interface NewTopic {
  readonly name: string;
  /** -1 for the default, as for `replicationFactor`. */
  readonly numPartitions: number;
  readonly replicationFactor: number;
  /** A manual replica assignment. */
  readonly assignments: readonly { readonly partitionIndex: number; readonly brokerIds: readonly number[] }[];
  readonly configs: readonly ConfigEntry[];
}

export interface NewTopicResult extends Outcome {
  readonly name: string;
  /** Absent if the request was rejected. */
  readonly created?: {
    readonly topicId: string | undefined;
    readonly numPartitions: number;
    readonly replicationFactor: number;
    readonly configs: readonly DescribedConfig[];
  };
}

/** A topic by name or by ID; the other is null or zero. */
export interface TopicReference {
  readonly name: string | null;
  readonly topicId: string;
}

export interface NewPartitions {
  readonly name: string;
  /** The new total. */
  readonly count: number;
  /** The replicas of each added partition; null leaves them to the controller. */
  readonly assignments: readonly { readonly brokerIds: readonly number[] }[] | null;
}

/** A partition's target replicas; null cancels its reassignment. */
export interface Reassignment extends PartitionName {
  readonly replicas: readonly number[] | null;
}

export type MovingPartition = PartitionName & Placement;

export interface RecordsToDelete extends PartitionName {
  /** The new log start offset; -1 for the high watermark. */
  readonly offset: number;
}

export interface ConfigResource {
  /** 2 is a topic, 4 a broker. */
  readonly resourceType: number;
  readonly resourceName: string;
}

export interface AlteredResource extends ConfigResource {
  readonly configs: readonly ConfigEntry[];
}

export interface DescribedResource extends Outcome {
  readonly configs: readonly DescribedConfig[];
}

/** A request of an admin client, which the broker completes at once. */
export type AdminRequest =
  | { readonly api: 'createTopics'; readonly topics: readonly NewTopic[]; readonly validateOnly: boolean }
  | { readonly api: 'deleteTopics'; readonly topics: readonly TopicReference[] }
  | { readonly api: 'createPartitions'; readonly topics: readonly NewPartitions[]; readonly validateOnly: boolean }
  | { readonly api: 'deleteRecords'; readonly partitions: readonly RecordsToDelete[] }
  | { readonly api: 'describeConfigs'; readonly resources: readonly ConfigResource[] }
  | {
      readonly api: 'alterConfigs' | 'incrementalAlterConfigs';
      readonly resources: readonly AlteredResource[];
      readonly validateOnly: boolean;
    }
  | { readonly api: 'electLeaders'; readonly partitions: readonly PartitionName[]; readonly isUnclean: boolean }
  /** `mayResize`: whether the replication factor may change. */
  | {
      readonly api: 'alterPartitionReassignments';
      readonly partitions: readonly Reassignment[];
      readonly mayResize: boolean;
    }
  | { readonly api: 'listPartitionReassignments'; readonly partitions: readonly PartitionName[] };

export type AdminReply =
  | { readonly api: 'createTopics'; readonly topics: readonly NewTopicResult[] }
  | { readonly api: 'deleteTopics'; readonly topics: readonly (TopicReference & Outcome)[] }
  | { readonly api: 'createPartitions'; readonly topics: readonly (Outcome & { readonly name: string })[] }
  | { readonly api: 'deleteRecords'; readonly partitions: readonly { errorCode: number; lowWatermark: number }[] }
  | { readonly api: 'describeConfigs'; readonly resources: readonly DescribedResource[] }
  | { readonly api: 'alterConfigs' | 'incrementalAlterConfigs'; readonly resources: readonly Outcome[] }
  | {
      readonly api: 'electLeaders' | 'alterPartitionReassignments';
      readonly partitions: readonly (PartitionName & Outcome)[];
    }
  | { readonly api: 'listPartitionReassignments'; readonly partitions: readonly MovingPartition[] };
