/** The events that a group's commits report beside its blockages: those of waiting keys, and those that crash their process. */

import { type Cluster, nameOf } from '../kafka/cluster.ts';
import { withConfigs } from '../kafka/configs.ts';
import { crashesAt, progressOf } from '../kafka/group-progress.ts';
import type { Group } from '../kafka/groups.ts';
import type { PartitionOffsets } from '../kafka/lag.ts';
import type { SurveyedTopic } from '../kafka/survey.ts';
import type { WaitingKey } from '../kafka/waiting-keys.ts';
import { mapConcurrently } from '../model/concurrency.ts';
import { Unknown } from '../model/facts.ts';
import { type Head, headOf } from './held-partitions.ts';
import type { Gaps } from './sources.ts';

export interface ExpiringKey extends WaitingKey {
  /** From when `retention.ms` lets Kafka delete the record; `null` if that is never, or unknown. */
  readonly expiresAt: string | null;
}

/** A message during which the consumer's process has ended, while nothing else ran. */
export interface CrashingEvent extends Head {
  /** At least so many. */
  readonly crashes: number;
}

/** The next record of a partition whose owners keep ending before they advance. */
export interface RepeatedStart extends Head {
  readonly starts: number;
}

/** A healthy consumer's commit may count its own start, and one that a kill has ended. */
const usualStarts = 2;

export async function withExpiry(
  cluster: Cluster,
  { name }: SurveyedTopic,
  keys: readonly WaitingKey[],
  gaps: Gaps,
): Promise<ExpiringKey[]> {
  if (keys.length === 0) return [];
  const { configs } = (await withConfigs(cluster, [{ name, isInternal: false, partitions: [] }]))[0]!;
  const settings = configs instanceof Unknown ? new Map<string, string | null>() : configs;
  const retention = settings.get('retention.ms');
  if (!retention) {
    const reason = configs instanceof Unknown ? configs.reason : 'the broker does not report retention.ms';
    gaps.add(`the retention of topic ${name}`, { reason });
  }
  const isKept = !retention || Number(retention) < 0 || settings.get('cleanup.policy') === 'compact';
  // `toJSON` is null for an unknown timestamp, and for a retention beyond the last date.
  const expiryOf = (since: string | null): string | null =>
    isKept ? null : new Date(Date.parse(since ?? '') + Number(retention)).toJSON();
  return keys.map((key) => ({ ...key, expiresAt: expiryOf(key.since) }));
}

export function crashingIn(
  cluster: Cluster,
  group: Group,
  { partitions }: SurveyedTopic,
  ends: ReadonlyMap<string, bigint>,
): Promise<CrashingEvent[]> {
  const crashing = partitions.flatMap((layout) => {
    const progress = progressOf(group, nameOf(layout), ends.get(nameOf(layout)));
    return [...(progress?.crashes?.byOffset.keys() ?? [])]
      .map((offset) => ({ layout, offset, crashes: crashesAt(progress, offset) }))
      .filter(({ crashes }) => crashes > 0);
  });
  return mapConcurrently(crashing, async ({ layout, offset, crashes }) => {
    const head = await headOf(cluster, { ...layout, from: offset, to: offset + 1 });
    return { ...head, crashes };
  });
}

/** A blockage explains why a partition's owners did not advance, and so does a lack of records. */
export function repeatedStartsIn(group: Group, offsets: readonly PartitionOffsets[]): RepeatedStart[] {
  return offsets.flatMap(({ topic, partition, end, next }) => {
    const name = nameOf({ topic, partition });
    const starts = progressOf(group, name, end ?? undefined)?.crashes?.starts ?? 0;
    if (starts <= usualStarts || next === undefined || group.blockages.has(name)) return [];
    return { position: { topic, partition, offset: next.offset }, key: next.key, starts };
  });
}
