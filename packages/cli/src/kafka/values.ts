/**
 * Reads the values of the records that a report shows. A search keeps none, since it holds many more records than it shows: the ends of
 * several partitions, and each event's copies in retry and dead-letter topics.
 */
import { mapConcurrently } from '../model/concurrency.ts';
import type { GapList } from '../model/facts.ts';
import { type Position, positionText } from '../model/sightings.ts';
import type { JsonBytes } from '../records/entries.ts';
import { type Cluster, nameOf } from './cluster.ts';
import { messagesAt } from './records.ts';
import type { Survey } from './survey.ts';

/** Returns what `shown` makes of each value, by the text of its position. A record that has expired since the search is left out. */
export async function valuesAt(
  cluster: Cluster,
  { topics }: Survey,
  positions: readonly Position[],
  shown: (value: Buffer | null) => JsonBytes,
  gaps: GapList,
): Promise<Map<string, JsonBytes>> {
  const values = new Map<string, JsonBytes>();
  const read = async (own: readonly Position[]): Promise<void> => {
    const { topic, partition } = own[0]!;
    const layout = topics.get(topic)!.partitions.find((each) => each.partition === partition)!;
    const offsets = own.map(({ offset }) => Number(offset)).sort((a, b) => a - b);
    for await (const { offset, value } of messagesAt(cluster, layout, offsets))
      values.set(positionText({ topic, partition, offset: String(offset) }), shown(value));
  };
  await mapConcurrently([...Map.groupBy(positions, nameOf).values()], (own) =>
    gaps.read(`topic ${own[0]!.topic}`, read(own)),
  );
  return values;
}
