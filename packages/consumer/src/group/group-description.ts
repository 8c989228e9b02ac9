import type { consumerGroupDescribe } from '@sendonce/kafka-protocol';

function countOf(assignment: {
  readonly topicPartitions: readonly { readonly partitions: readonly number[] }[];
}): number {
  return assignment.topicPartitions.reduce((sum, { partitions }) => sum + partitions.length, 0);
}

type DescribedGroup = ReturnType<typeof consumerGroupDescribe.decodeResponse>['body']['groups'][number];

/** What a ConsumerGroupDescribe response (KIP-848) showed about the progress of the group's assignment. */
export interface Description {
  /** This member's epoch when the group was described. */
  readonly generation: number;
  /** Whether the assignment is still changing: some member lacks partitions of its target assignment, or may have to give some up. */
  readonly isUnsettled: boolean;
  /** The number of partitions in this member's target assignment. */
  readonly targetCount: number;
}

export function descriptionOf(group: DescribedGroup, memberId: string, generation: number): Description {
  // The response omits partitions that a member is still revoking, so those show only as missing from their next owner. The coordinator
  // recomputes the targets only at the next heartbeat, so an assignment epoch behind the group epoch also counts as unsettled.
  const isUnsettled =
    group.assignmentEpoch < group.groupEpoch ||
    group.members.some(({ memberEpoch, assignment, targetAssignment }) =>
      memberEpoch < group.assignmentEpoch
        ? countOf(assignment) + countOf(targetAssignment) > 0
        : countOf(assignment) < countOf(targetAssignment),
    );
  const own = group.members.find((each) => each.memberId === memberId);
  if (own === undefined) return { generation, isUnsettled, targetCount: 0 };
  // If the coordinator has a newer epoch for this member, the heartbeat response with that epoch, and perhaps more partitions, may be
  // lost.
  const isBehind = own.memberEpoch > generation;
  return { generation, isUnsettled: isUnsettled || isBehind, targetCount: countOf(own.targetAssignment) };
}
