import type { ClusterView } from '../cluster/cluster-view.ts';
import type { GroupMember } from '../group/group-member.ts';
import { nameOf, type TopicPartition } from '../model/topic-partition.ts';
import { clusterSource } from '../observe/error-sources.ts';
import type { Observer } from '../observe/observer.ts';
import type { OngoingErrors } from '../observe/ongoing-errors.ts';
import type { AssignedPartitions } from './assigned-partitions.ts';

/** Binds each assigned partition to one incarnation of its topic, and replaces it when the topic or the cluster is another one. */
export class TopicIdentities {
  readonly #cluster: ClusterView;
  readonly #assigned: AssignedPartitions;
  readonly #member: GroupMember;
  readonly #observer: Observer;
  readonly #errors: OngoingErrors;
  readonly #rejoin: () => void;
  #clusterId: string | undefined;

  constructor(
    cluster: ClusterView,
    assigned: AssignedPartitions,
    member: GroupMember,
    observer: Observer,
    errors: OngoingErrors,
    rejoin: () => void,
  ) {
    this.#cluster = cluster;
    this.#assigned = assigned;
    this.#member = member;
    this.#observer = observer;
    this.#errors = errors;
    this.#rejoin = rejoin;
    cluster.onUpdate(() => this.#compare());
  }

  /** Call after each join, with the member's full assignment. */
  assigned(assignment: readonly TopicPartition[]): void {
    for (const each of assignment) this.#assigned.partitions.get(nameOf(each))?.confirmAssignment();
    this.#compare();
  }

  #compare(): void {
    const from = this.#clusterId;
    this.#clusterId = this.#cluster.clusterId;
    for (const partition of this.#assigned.list) {
      const current = this.#cluster.incarnationOf(partition.topic);
      partition.bindTo(current);
      if (partition.incarnation === current) continue;
      // KIP-848 assigns topic IDs, so the new topic may go to another member. Another cluster does not know this member at all.
      const needsAssignment =
        this.#member.groupProtocol === 'consumer' || partition.incarnation?.clusterId !== current?.clusterId;
      this.#assigned.replace(partition, current!, needsAssignment);
      if (needsAssignment) this.#rejoin();
    }
    if (from !== undefined && from !== this.#clusterId) this.#clusterChanged(from, this.#clusterId!);
  }

  #clusterChanged(from: string, to: string): void {
    this.#rejoin();
    this.#observer.event({ type: 'cluster-changed', from, to });
    this.#errors.happened(
      clusterSource,
      `The brokers now belong to cluster ${to} instead of ${from}. The consumer joins its group there, and continues at that group's offsets or else at the beginning of each topic. Unhandled messages of the old cluster are not read. If this is unexpected, check the broker addresses.`,
      'SENDONCE_CLUSTER_CHANGED',
    );
  }
}
