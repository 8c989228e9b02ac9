import type * as kafka from '@sendonce/kafka-protocol';
import type { PartitionName } from '../config/partition-name.ts';

/** The admin APIs whose requests name partitions. */
type PartitionApiName = 'deleteRecords' | 'electLeaders' | 'alterPartitionReassignments' | 'listPartitionReassignments';

export type AdminApiName =
  | 'createTopics'
  | 'deleteTopics'
  | 'createPartitions'
  | 'describeConfigs'
  | 'alterConfigs'
  | 'incrementalAlterConfigs'
  | PartitionApiName;

export type RequestBody<N extends AdminApiName> = kafka.ValueOf<(typeof kafka)[N]['request']>;
export type ResponseBody<N extends AdminApiName> = kafka.Given<kafka.ValueOf<(typeof kafka)[N]['response']>>;

/**
 * Kafka's request, with the name of its API. A request about partitions also has them as a flat list, which faults are
 * matched against and events report. If the request asks for all partitions, the list has all those of the cluster.
 */
export type AdminRequest<N extends AdminApiName = AdminApiName> = {
  [K in N]: { readonly api: K } & RequestBody<K> &
    (K extends PartitionApiName ? { readonly partitions: readonly PartitionName[] } : unknown);
}[N];

export interface AdminReply {
  readonly api: AdminApiName;
  readonly body: ResponseBody<AdminApiName>;
}

/** The result for one topic, partition or resource of a request. */
export interface Outcome {
  readonly errorCode: number;
  readonly errorMessage: string | null;
}

export const outcome = (errorCode: number, errorMessage: string | null = null): Outcome => ({
  errorCode,
  errorMessage,
});

/** A topic that is given by name or by ID. The other field is null or the zero UUID. */
export type TopicReference = RequestBody<'deleteTopics'>['topics'][number];
