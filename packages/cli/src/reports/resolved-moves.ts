import type { Cluster } from '../kafka/cluster.ts';
import { resolutionsOf } from '../kafka/resolutions.ts';
import type { SeenMove } from '../model/sightings.ts';
import type { Gaps } from './sources.ts';

/** Adds to each dead letter what was done with it, unless that cannot be read. */
export async function withResolutions(cluster: Cluster, moves: readonly SeenMove[], gaps: Gaps): Promise<SeenMove[]> {
  const topics = Array.from(
    Map.groupBy(moves, ({ position }) => position.topic),
    async ([topic, own]) => {
      if (own[0]!.kind === 'retry') return own;
      const resolutions = await gaps.read(`the resolutions of ${topic}`, resolutionsOf(cluster, topic));
      if (resolutions === null) return own;
      return own.map((move): SeenMove => {
        const { position, time } = move;
        const timestamp = time === null ? -1 : Date.parse(time);
        return { ...move, resolution: resolutions.of({ ...position, offset: BigInt(position.offset), timestamp }) };
      });
    },
  );
  return (await Promise.all(topics)).flat();
}
