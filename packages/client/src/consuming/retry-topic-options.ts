import type { TopicOptions } from '@sendonce/producer-core';
import type { TopicSetting } from '@sendonce/producer-core/internal';
import { limitOf, weekMs } from '../kafka/retention.ts';

/** What Kafka reports of an existing topic. */
export interface TopicFacts {
  readonly partitions: number;
  readonly replicationFactor: number;
  readonly settings: ReadonlyMap<string, TopicSetting>;
}

/** The settings that a retry topic takes from its source topics. Each function rates a value, and a higher rating is safer. */
const safety: Readonly<Record<string, (value: string) => number>> = {
  'min.insync.replicas': Number,
  'unclean.leader.election.enable': (value) => (value.toLowerCase() === 'false' ? 1 : 0),
  'max.message.bytes': Number,
  'retention.bytes': limitOf,
  'retention.ms': limitOf,
};

export const settingNames: readonly string[] = [...Object.keys(safety), 'cleanup.policy'];

/**
 * Returns the options of a retry topic. It holds the only copy of a message that will still be handled, so each setting gets the safest
 * value that any source topic has. If the retry topic exists, only the settings in which it is less safe are returned.
 */
export function retryTopicOptions(
  sources: readonly TopicFacts[],
  retentionMs: number,
  existing: TopicFacts | undefined,
): TopicOptions {
  const config: Record<string, string> = { 'cleanup.policy': 'delete' };
  for (const [name, measure] of Object.entries(safety)) {
    const candidates = name === 'retention.ms' ? retentionsOf(sources, retentionMs) : settingsOf(sources, name);
    const safest = candidates.find((one) => candidates.every((other) => measure(one.value!) >= measure(other.value!)));
    if (safest === undefined) continue;
    const current = existing?.settings.get(name)?.value;
    // A new topic is not given a value that its source only inherits from the broker, since hosted services refuse to set some settings,
    // even to the value that they have.
    if (current ? measure(current) < measure(safest.value!) : safest.isOwn) config[name] = safest.value!;
  }
  const most = (field: 'partitions' | 'replicationFactor'): number | undefined =>
    sources.length === 0 ? undefined : Math.max(...sources.map((source) => source[field]));
  return { partitions: most('partitions'), replicationFactor: most('replicationFactor'), config };
}

/** Returns the settings that an existing retry topic needs so that it deletes no event within `afterMs`. */
export function correctionsFor(
  settings: TopicFacts['settings'],
  afterMs: number,
  retentionMs: number,
): Record<string, string> {
  return {
    ...(settings.get('cleanup.policy')?.value?.includes('compact') && { 'cleanup.policy': 'delete' }),
    ...(limitOf(settings.get('retention.ms')?.value ?? '-1') <= afterMs && { 'retention.ms': String(retentionMs) }),
  };
}

function settingsOf(sources: readonly TopicFacts[], name: string): TopicSetting[] {
  return sources.flatMap(({ settings }) => settings.get(name) ?? []).filter(({ value }) => value !== null);
}

function retentionsOf(sources: readonly TopicFacts[], leastMs: number): TopicSetting[] {
  const expiring = sources.filter(({ settings }) => settings.get('cleanup.policy')?.value?.includes('delete'));
  const values = [...settingsOf(expiring, 'retention.ms').map(({ value }) => value), String(leastMs)];
  return values.map((value) => ({ value, isOwn: true }));
}

/**
 * Returns the minimum retention of a retry topic whose delay is `afterMs`. It is a week, or the retention of the deduplication keys if that
 * is shorter, since reading a message again after its key has expired would repeat its effect. But it is always at least the delay plus a
 * margin, so that no message expires before it is due.
 */
export function leastRetentionMs(afterMs: number, keyRetentionMs: number = weekMs): number {
  return Math.ceil(Math.max(Math.min(weekMs, keyRetentionMs), afterMs + Math.min(afterMs, weekMs)));
}
