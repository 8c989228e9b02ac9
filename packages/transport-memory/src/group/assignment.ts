/** An unordered set of partitions, each as `topicId/partition`. */
export type Assignment = ReadonlySet<string>;

export const noPartitions: Assignment = new Set();

const uuidLength = 22;

export const partitionKey = (topicId: string, partition: number): string => `${topicId}/${partition}`;

export const topicIdOf = (key: string): string => key.slice(0, uuidLength);

export interface TopicPartitions {
  readonly topicId: string;
  readonly partitions: readonly number[];
}

export function toAssignment(topics: readonly TopicPartitions[]): Assignment {
  return new Set(topics.flatMap(({ topicId, partitions }) => partitions.map((each) => partitionKey(topicId, each))));
}

export function byTopic(assignment: Assignment): TopicPartitions[] {
  return [...Map.groupBy(assignment, topicIdOf)].map(([topicId, keys]) => ({
    topicId,
    partitions: keys.map((key) => Number(key.slice(uuidLength + 1))).toSorted((one, other) => one - other),
  }));
}

export const areSame = (one: Assignment, other: Assignment): boolean =>
  one.size === other.size && one.isSubsetOf(other);
