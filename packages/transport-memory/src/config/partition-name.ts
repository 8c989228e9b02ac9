export interface PartitionName {
  readonly topic: string;
  readonly partition: number;
}

/** Groups results by topic, in order. A requested topic without partitions appears too, as in Kafka's responses. */
export const byTopic = <T extends { readonly topic: string }>(
  results: readonly T[],
  requested: readonly string[] = [],
): [string, T[]][] => [
  ...new Map([...requested.map((topic): [string, T[]] => [topic, []]), ...Map.groupBy(results, ({ topic }) => topic)]),
];
