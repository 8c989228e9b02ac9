import type { TopicSetting } from '@sendonce/producer-core/internal';

type Settings = ReadonlyMap<string, TopicSetting>;

/** Kafka's default retention. */
export const weekMs = 604_800_000;

/** The settings with which Kafka deletes nothing. */
export const keepingAll: Readonly<Record<string, string>> = {
  'retention.ms': '-1',
  'retention.bytes': '-1',
  'cleanup.policy': 'delete',
};

/** Reads a retention setting, in which a negative value means no limit. */
export const limitOf = (value: string): number => (Number(value) < 0 ? Number.POSITIVE_INFINITY : Number(value));

/** Returns those of `keepingAll`'s settings whose present values let Kafka delete records. */
export function deletingSettings(settings: Settings): (TopicSetting & { readonly name: string })[] {
  return [...settings]
    .map(([name, setting]) => ({ name, ...setting }))
    .filter(({ name, value }) =>
      name === 'cleanup.policy' ? value?.includes('compact') : Number.isFinite(limitOf(value ?? '-1')),
    );
}

export function listed(config: Iterable<readonly [string, string | null]>): string {
  return Array.from(config, ([name, value]) => `${name}=${value}`).join(' and ');
}
