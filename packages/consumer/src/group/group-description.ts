import type { consumerGroupDescribe } from '@sendonce/kafka-protocol';

function countOf(assignment: {
  readonly topicPartitions: readonly { readonly partitions: readonly number[] }[];
}): number {
  return assignment.topicPartitions.reduce((sum, { partitions }) => sum + partitions.length, 0);
}

type DescribedGroup = ReturnType<typeof consumerGroupDescribe.decodeResponse>['body']['groups'][number];

/** What a description of the group showed. */
export interface Description {
  /** This member's epoch at the time. */
  readonly generation: number;
  /** A member lacks partitions that it is meant to have, or may have to give up some. */
  readonly isUnsettled: boolean;
  /** How many partitions this member is meant to have. */
  readonly targetCount: number;
}

export function descriptionOf(group: DescribedGroup, memberId: string, generation: number): Description {
  // A description omits the partitions that a member is still revoking. They show as missing from their next owner.
  // The targets are recomputed only with the next heartbeat.
  const isUnsettled =
    group.assignmentEpoch < group.groupEpoch ||
    group.members.some(({ memberEpoch, assignment, targetAssignment }) =>
      memberEpoch < group.assignmentEpoch
        ? countOf(assignment) + countOf(targetAssignment) > 0
        : countOf(assignment) < countOf(targetAssignment),
    );
  const own = group.members.find((each) => each.memberId === memberId);
  if (own === undefined) return { generation, isUnsettled, targetCount: 0 };
  // The response with its new epoch, and perhaps more partitions, may have been lost.
  const isBehind = own.memberEpoch > generation;
  return { generation, isUnsettled: isUnsettled || isBehind, targetCount: countOf(own.targetAssignment) };
}
