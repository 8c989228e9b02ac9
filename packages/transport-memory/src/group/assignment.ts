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

export const isWithin = (part: Assignment, whole: Assignment): boolean => [...part].every((key) => whole.has(key));

export const areSame = (one: Assignment, other: Assignment): boolean => one.size === other.size && isWithin(one, other);

/** Splits `keys` into those that are in `by` and those that are not. */
export function split(keys: Assignment, by: Assignment): [within: Set<string>, beyond: Set<string>] {
  const within = new Set<string>();
  const beyond = new Set<string>();
  for (const key of keys) (by.has(key) ? within : beyond).add(key);
  return [within, beyond];
}
