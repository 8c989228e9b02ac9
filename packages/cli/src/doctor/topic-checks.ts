import { type Fact, type TopicFacts, Unknown } from '../model/facts.ts';
import { counted, durationText } from '../model/text.ts';
import { isDeadLetterName, isRetryName, isToolName } from '../model/topic-names.ts';
import {
  type Assessment,
  checkEach,
  type Finding,
  failed,
  findingOf,
  ok,
  skipped,
  unknown,
  warning,
} from './finding.ts';
import { checkReplication, replicationChecks } from './replication-checks.ts';
import { noTopics, withConfig } from './topic-settings.ts';

export const topicChecks = [
  ...replicationChecks,
  'kafka.retry-topics',
  'kafka.compaction',
  'kafka.short-retention',
  'kafka.retention',
] as const;

export interface TopicExpectations {
  /** The retry and dead-letter topics that the user named. Others are recognised by their names. */
  readonly retryTopics: readonly string[];
  readonly deadLetterTopics: readonly string[];
  /** `null` if there is no deduplication store. */
  readonly keyRetentionMs: Fact<number | null>;
}

const dayMs = 86_400_000;
const howToName = 'with --retry-topic and --dead-letter-topic';
const missing = failed('The topic does not exist.', 'Create it, for example with ensureTopics, or correct the name.');

export function checkTopics(topics: readonly TopicFacts[], expected: TopicExpectations): Finding[] {
  const isDeadLetter = ({ name }: TopicFacts) => expected.deadLetterTopics.includes(name) || isDeadLetterName(name);
  const isRetry = ({ name }: TopicFacts) => expected.retryTopics.includes(name) || isRetryName(name);
  const failureTopics = topics.filter((topic) => isRetry(topic) || isDeadLetter(topic));
  const existing = topics.filter(({ partitions }) => partitions !== null);
  const absent = topics.filter((topic) => topic.partitions === null && !failureTopics.includes(topic));
  const own = existing.filter(({ name }) => !isToolName(name));
  const sound = (text: string): Assessment => (own.length > 0 ? ok(text) : noTopics);
  const hasNamed = expected.retryTopics.length + expected.deadLetterTopics.length > 0;
  return [
    ...(absent.length > 0 ? checkEach('kafka.topics', absent, () => missing, missing) : []),
    ...checkReplication(existing),
    ...checkEach(
      'kafka.retry-topics',
      failureTopics,
      checkFailureTopic,
      hasNamed
        ? ok(`${counted(failureTopics.length, 'retry or dead-letter topic')}, none missing or compacted.`)
        : failureTopics.length > 0
          ? ok(
              `Found ${failureTopics.length} by name, none compacted. To look for missing ones, name them ${howToName}.`,
            )
          : skipped('No topic is named like a retry or dead-letter topic.', `Name them ${howToName}.`),
    ),
    ...checkEach(
      'kafka.compaction',
      own.filter((topic) => !failureTopics.includes(topic)),
      checkCompaction,
      sound('No event topic is compacted.'),
    ),
    ...checkEach(
      'kafka.short-retention',
      own,
      (topic) => (isDeadLetter(topic) ? checkDeadLetterRetention(topic) : checkShortRetention(topic)),
      sound('Events are kept for at least 1d, and dead letters without a limit.'),
    ),
    // A dead letter's handler has not committed, so it has no key that could expire.
    ...checkRetention(
      own.filter((topic) => !isDeadLetter(topic)),
      expected.keyRetentionMs,
    ),
  ];
}

function checkFailureTopic(topic: TopicFacts): Assessment | null {
  if (topic.partitions === null) return missing;
  return withConfig(topic, 'cleanup.policy', (policy) =>
    policy.includes('compact')
      ? failed(
          'Compaction deletes failed messages that share a key, and refuses those without one.',
          'Set cleanup.policy=delete.',
        )
      : null,
  );
}

function checkCompaction(topic: TopicFacts): Assessment | null {
  return withConfig(topic, 'cleanup.policy', (policy) =>
    policy.includes('compact')
      ? warning(
          `cleanup.policy is ${policy}: a group that is behind misses every event of a key but the last.`,
          'Set cleanup.policy=delete, unless each record holds the whole state of its key.',
        )
      : null,
  );
}

function withRetention(topic: TopicFacts, evaluate: (retentionMs: number) => Assessment | null): Assessment | null {
  return withConfig(topic, 'cleanup.policy', (policy) =>
    withConfig(topic, 'retention.ms', (value) =>
      evaluate(policy.includes('delete') && Number(value) >= 0 ? Number(value) : Number.POSITIVE_INFINITY),
    ),
  );
}

function checkShortRetention(topic: TopicFacts): Assessment | null {
  return withRetention(topic, (retentionMs) =>
    retentionMs < dayMs
      ? warning(
          `Records are kept for ${durationText(retentionMs)}: a group that is down or blocked for longer loses events.`,
          `Raise retention.ms to at least ${dayMs}.`,
        )
      : null,
  );
}

function checkDeadLetterRetention(topic: TopicFacts): Assessment | null {
  const limited = (limit: string, setting: string): Assessment =>
    warning(
      `Records are kept ${limit}: a dead letter that is not replayed by then is lost.`,
      `Set ${setting}=-1. If dead letters must expire, pass --accept with the name of this check.`,
    );
  return withRetention(topic, (retentionMs) => {
    if (Number.isFinite(retentionMs)) return limited(`for ${durationText(retentionMs)}`, 'retention.ms');
    const bytes = topic.configs instanceof Unknown ? -1 : Number(topic.configs.get('retention.bytes') ?? -1);
    return bytes < 0 ? null : limited(`until a partition has ${bytes} bytes`, 'retention.bytes');
  });
}

function checkRetention(topics: readonly TopicFacts[], keyRetentionMs: Fact<number | null>): Finding[] {
  const check = 'kafka.retention';
  const howToSet = 'Pass the deduplicator’s retentionMs as --key-retention, such as 7d.';
  if (keyRetentionMs instanceof Unknown) return [findingOf(check, unknown(keyRetentionMs, howToSet))];
  if (keyRetentionMs === null) return [findingOf(check, skipped('No deduplication store was found.', howToSet))];
  const keys = durationText(keyRetentionMs);
  const evaluate = (topic: TopicFacts): Assessment | null =>
    withRetention(topic, (retentionMs) => {
      if (retentionMs <= keyRetentionMs) return null;
      return warning(
        `Records are kept for ${durationText(retentionMs)} and keys for ${keys}: a replay of older records repeats their effects.`,
        'Raise the deduplicator’s retentionMs, or lower the topic’s retention.ms, but not below any group’s lag.',
      );
    });
  return checkEach(
    check,
    topics,
    evaluate,
    topics.length > 0
      ? ok(
          `No topic’s retention.ms exceeds the retention of keys, ${keys}. Kafka can keep a record for up to segment.ms longer.`,
        )
      : noTopics,
  );
}
