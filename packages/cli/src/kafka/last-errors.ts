/** Reads what consumers under `sendonce dev` report about their failing events. See `partition/last-errors.ts` in the consumer. */
import { errorGroupOf, lastErrorsIn } from '@sendonce/consumer/operations';
import type { Position } from '../model/sightings.ts';
import { type Cluster, isInMemory, nameOf } from './cluster.ts';
import { type GroupProgress, progressOf } from './group-progress.ts';
import { commitsOf } from './offsets.ts';
import type { Survey } from './survey.ts';

export interface FailingEvent {
  readonly group: string;
  readonly position: Position;
  /** It is users' text. */
  readonly lastError: string;
  /** Whether the group has passed the event since. */
  readonly isFinished: boolean;
}

/** Returns the events that have failed, each partition's oldest first. A real cluster has none, and is not asked. */
export async function readLastErrors(cluster: Cluster, survey: Survey): Promise<FailingEvent[]> {
  if (!isInMemory(survey.cluster.id)) return [];
  const ofGroups = survey.groups.map(async (group) => {
    // A report is true without these errors.
    const { metadata } = await commitsOf(cluster, errorGroupOf(group.id)).catch(() => ({
      metadata: new Map<string, string>(),
    }));
    const partitions = group.topics.flatMap((name) => survey.topics.get(name)?.partitions ?? []);
    return partitions.flatMap(({ topic, partition }) => {
      const name = nameOf({ topic, partition });
      const progress = progressOf(group, name, survey.ends.get(name));
      return lastErrorsIn(metadata.get(name) ?? '')
        .filter(({ offset }) => offset >= (survey.starts.get(name) ?? 0))
        .sort((a, b) => a.offset - b.offset)
        .map(({ offset, text }) => ({
          group: group.id,
          position: { topic, partition, offset: String(offset) },
          lastError: text,
          isFinished: !isUnfinished(progress, offset),
        }));
    });
  });
  return (await Promise.all(ofGroups)).flat();
}

/** An event that is failing under `holdKeys` is the first of its key. */
function isUnfinished(progress: GroupProgress | null, offset: number): boolean {
  if (progress === null) return true;
  const { committed, held } = progress;
  return offset >= (held?.readTo ?? committed) || held?.keys.some((each) => each.offset === offset) === true;
}
