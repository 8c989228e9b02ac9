import { isDeepStrictEqual } from 'node:util';
import type { DecodedRecord } from '@sendonce/kafka-protocol/record-batch';
import { type Cluster, nameOf } from '../kafka/cluster.ts';
import { progressOf } from '../kafka/group-progress.ts';
import { firstMessageOf } from '../kafka/records.ts';
import type { Survey } from '../kafka/survey.ts';
import { mapConcurrently } from '../model/concurrency.ts';
import type { Position } from '../model/sightings.ts';
import { jsonBytes } from '../records/entries.ts';
import type { TypePlaces } from '../records/event-type.ts';
import type { FoundEvent } from '../timeline/events.ts';
import { isAtUnknownType, nextTypeOf, waitingAt } from '../timeline/next-event.ts';
import type { Outcome } from '../timeline/outcome.ts';

/** Tells each waiting event which event its group stands at, since an unknown type holds up the whole partition. */
export function withNextEvents(
  cluster: Cluster,
  survey: Survey,
  events: readonly FoundEvent[],
  typePlaces: TypePlaces | undefined,
  showsValues: boolean,
): Promise<FoundEvent[]> {
  const reads = new Map<string, Promise<DecodedRecord | null>>();
  const explain = async (outcome: Outcome, own: Position, key: FoundEvent['key']): Promise<Outcome> => {
    const group = survey.groups.find(({ id }) => id === outcome.group);
    if (outcome.state !== 'waiting' || !group?.members) return outcome;
    // A code without a blocking record is that of a crash, or of waiting keys. The group then stands at no event.
    if (outcome.code !== null && outcome.blockedAt === undefined) return outcome;
    const progress = progressOf(group, nameOf(own), survey.ends.get(nameOf(own)));
    const from = Math.max(
      Number(outcome.blockedAt?.offset ?? progress?.unreadFrom ?? 0),
      Number(survey.starts.get(nameOf(own)) ?? 0),
    );
    const layout = survey.topics.get(own.topic)?.partitions.find(({ partition }) => partition === own.partition);
    if (layout === undefined) return outcome;
    const range = { ...layout, from, to: Number(own.offset) + 1 };
    const name = `${nameOf(own)}:${from}`;
    // The outcome is true without it, and the search has reported a topic that cannot be read.
    if (!reads.has(name))
      reads.set(
        name,
        firstMessageOf(cluster, range, { maxBytes: 4_096 }).catch(() => null),
      );
    const record = await reads.get(name);
    if (!record) return outcome;
    const position = { topic: own.topic, partition: own.partition, offset: String(record.offset) };
    const isOwn = position.offset === own.offset || (key !== null && isDeepStrictEqual(jsonBytes(record.key), key));
    const showsAnyText = isOwn || isAtUnknownType(outcome);
    const type = nextTypeOf(record, typePlaces?.get(own.topic), { showsValues, showsAnyText });
    return type === null ? outcome : waitingAt(outcome, own, { position, type });
  };
  return mapConcurrently(events, async (event) => ({
    ...event,
    groups: await Promise.all(event.groups.map((outcome) => explain(outcome, event.position!, event.key))),
  }));
}
