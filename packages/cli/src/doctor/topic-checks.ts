import { type Fact, type PartitionLayout, type TopicFacts, Unknown } from '../model/facts.ts';
import { counted, durationText } from '../model/text.ts';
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

export const topicChecks = [
  'kafka.replication-factor',
  'kafka.min-insync-replicas',
  'kafka.unclean-elections',
  'kafka.retry-topics',
  'kafka.retention',
] as const;

export interface TopicExpectations {
  /** The retry and dead-letter topics that the user named. Others are recognised by their names. */
  readonly retryTopics: readonly string[];
  readonly deadLetterTopics: readonly string[];
  /** `null` if there is no deduplication store. */
  readonly keyRetentionMs: Fact<number | null>;
}

const retryName = /(^|[._-])retr(y|ies)($|[._\d-])/i;
const deadLetterName = /(^|[._-])(dlq|dlt|dead[._-]?letters?|parked)($|[._-])/i;
const grant = 'Grant DESCRIBE and DESCRIBE_CONFIGS on the topics, or name only those that this user may describe.';
const missing = failed('The topic does not exist.', 'Create it, for example with ensureTopics, or correct the name.');

export function checkTopics(topics: readonly TopicFacts[], expected: TopicExpectations): Finding[] {
  const isDeadLetter = ({ name }: TopicFacts) => expected.deadLetterTopics.includes(name) || deadLetterName.test(name);
  const isRetry = ({ name }: TopicFacts) => expected.retryTopics.includes(name) || retryName.test(name);
  const failureTopics = topics.filter((topic) => isRetry(topic) || isDeadLetter(topic));
  const existing = topics.filter(({ partitions }) => partitions !== null);
  const absent = topics.filter((topic) => topic.partitions === null && !failureTopics.includes(topic));
  const forEach = (check: string, evaluate: (topic: TopicFacts) => Assessment | null, sound: string): Finding[] =>
    checkEach(
      check,
      existing,
      evaluate,
      existing.length > 0 ? ok(`${sound} on ${counted(existing.length, 'topic')}.`) : noTopics,
    );
  const hasNamed = expected.retryTopics.length + expected.deadLetterTopics.length > 0;
  return [
    ...(absent.length > 0 ? checkEach('kafka.topics', absent, () => missing, missing) : []),
    ...forEach('kafka.replication-factor', checkReplicationFactor, 'At least 3 replicas'),
    ...forEach('kafka.min-insync-replicas', checkMinInSync, 'At least 2, with a replica to spare,'),
    ...forEach('kafka.unclean-elections', checkUncleanElections, 'Disabled'),
    ...checkEach(
      'kafka.retry-topics',
      failureTopics,
      checkFailureTopic,
      hasNamed
        ? ok(`${counted(failureTopics.length, 'retry or dead-letter topic')}, none missing or compacted.`)
        : skipped(
            `Found ${failureTopics.length} by name, none compacted. Missing ones were not looked for.`,
            'Name them with --retry-topic and --dead-letter-topic.',
          ),
    ),
    // A dead letter has had no effect, so it needs no key. Topics with a leading underscore belong to Kafka and its tools.
    ...checkRetention(
      existing.filter((topic) => !topic.name.startsWith('_') && !isDeadLetter(topic)),
      expected.keyRetentionMs,
    ),
  ];
}

export const noTopics: Assessment = unknown(
  new Unknown('there is no topic that this user may describe'),
  'Create the topics, or grant DESCRIBE on them.',
);

function withPartitions(
  { partitions }: TopicFacts,
  evaluate: (fewest: (field: 'replicas' | 'inSyncReplicas') => number) => Assessment | null,
): Assessment | null {
  if (partitions instanceof Unknown) return unknown(partitions, grant);
  const layout: readonly PartitionLayout[] = partitions ?? [];
  return evaluate((field) => layout.reduce((least, each) => Math.min(least, each[field]), Number.POSITIVE_INFINITY));
}

function withConfig(
  { configs }: TopicFacts,
  name: string,
  evaluate: (value: string) => Assessment | null,
): Assessment | null {
  if (configs instanceof Unknown) return unknown(configs, grant);
  const value = configs.get(name);
  return value ? evaluate(value) : unknown(new Unknown(`the broker does not report ${name}`), 'Ask your provider.');
}

function checkReplicationFactor(topic: TopicFacts): Assessment | null {
  const remedy = 'In production, use 3 brokers and 3 replicas. kafka-reassign-partitions.sh adds replicas.';
  return withPartitions(topic, (fewest) => {
    if (fewest('replicas') < 2)
      return failed('Replication factor 1: losing a broker loses acknowledged records.', remedy);
    return fewest('replicas') < 3
      ? warning('Replication factor 2: a restart stops writes or risks them.', remedy)
      : null;
  });
}

function checkMinInSync(topic: TopicFacts): Assessment | null {
  const remedy = 'Set min.insync.replicas=2, with replication factor 3.';
  return withConfig(topic, 'min.insync.replicas', (value) =>
    withPartitions(topic, (fewest) => {
      const [minimum, replicas] = [Number(value), fewest('replicas')];
      const setting = `min.insync.replicas is ${minimum}`;
      if (minimum < 2) return failed(`${setting}: a record that only the leader has may be acknowledged.`, remedy);
      if (minimum > replicas) return failed(`${setting}, above the replication factor, so it cannot be met.`, remedy);
      if (minimum > fewest('inSyncReplicas'))
        return failed(
          `${setting}, but fewer replicas are in sync: writes fail.`,
          'Restore the replicas; do not lower it.',
        );
      return minimum === replicas ? warning(`${setting}, all replicas: a restart stops writes.`, remedy) : null;
    }),
  );
}

function checkUncleanElections(topic: TopicFacts): Assessment | null {
  return withConfig(topic, 'unclean.leader.election.enable', (value) =>
    value.toLowerCase() === 'false'
      ? null
      : failed(
          'A replica that lacks acknowledged records may become leader.',
          'Set unclean.leader.election.enable=false.',
        ),
  );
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

function checkRetention(topics: readonly TopicFacts[], keyRetentionMs: Fact<number | null>): Finding[] {
  const check = 'kafka.retention';
  const howToSet = 'Pass the deduplicator’s retentionMs as --key-retention, such as 7d.';
  if (keyRetentionMs instanceof Unknown) return [findingOf(check, unknown(keyRetentionMs, howToSet))];
  if (keyRetentionMs === null) return [findingOf(check, skipped('No deduplication store is in use.', howToSet))];
  const keys = durationText(keyRetentionMs);
  const evaluate = (topic: TopicFacts): Assessment | null =>
    withConfig(topic, 'cleanup.policy', (policy) =>
      withConfig(topic, 'retention.ms', (value) => {
        const retentionMs = policy.includes('delete') && Number(value) >= 0 ? Number(value) : Number.POSITIVE_INFINITY;
        if (retentionMs <= keyRetentionMs) return null;
        return warning(
          `Records are kept for ${durationText(retentionMs)} and keys for ${keys}: a replay of older records repeats their effects.`,
          'Raise the deduplicator’s retentionMs, or lower the topic’s retention.ms.',
        );
      }),
    );
  return checkEach(
    check,
    topics,
    evaluate,
    topics.length > 0 ? ok(`No topic keeps records for longer than keys, ${keys}.`) : noTopics,
  );
}
