import { alignedRows, type Connection, type ConnectionFlags, connectionOf } from '@sendonce/consumer/program';
import { ConfigError } from '@sendonce/kafka-protocol/common';
import { howToSetPostgres, openPostgres, type PostgresFlags, readPostgres } from '../databases/postgres.ts';
import { howToSetRedis, openRedis, readRedis } from '../databases/redis.ts';
import { checkPostgres, checkRedis } from '../doctor/database-checks.ts';
import { examineKafka } from '../doctor/examine-kafka.ts';
import { exitCodeOf, type Finding, findingOf, type Status, skipped } from '../doctor/finding.ts';
import { type Fact, factOf, type PostgresFacts, Unknown } from '../model/facts.ts';
import type { Report, Session } from '../model/session.ts';

export interface DoctorFlags extends PostgresFlags {
  readonly redis?: string;
  readonly retryTopic?: readonly string[];
  readonly deadLetterTopic?: readonly string[];
  /** In milliseconds. */
  readonly keyRetention?: number;
  readonly strict?: boolean;
}

export async function doctor(
  topics: readonly string[],
  flags: DoctorFlags,
  kafkaFlags: ConnectionFlags,
  session: Session,
): Promise<Report> {
  await using pool = await openPostgres(flags, session);
  const redis = await openRedis(flags.redis, session);
  const { retryTopic: retryTopics = [], deadLetterTopic: deadLetterTopics = [] } = flags;
  const needsKafka = (!pool && !redis) || [...topics, ...retryTopics, ...deadLetterTopics].length > 0;
  const kafka = await connectionOf(kafkaFlags, session.environment, 'sendonce-doctor').catch(
    (error: unknown): Connection | null => {
      if (!needsKafka && error instanceof ConfigError && error.fields.includes('brokers')) return null;
      throw error;
    },
  );
  session.onProgress('Checking Postgres');
  const postgres = pool && (await factOf(readPostgres(pool, flags)));
  session.onProgress('Checking Redis');
  const nodes = redis && (await factOf(readRedis(redis)));
  const keyRetentionMs = flags.keyRetention ?? keyRetentionOf(postgres, redis !== null);
  const notSet = (check: string, remedy: string): Finding[] => [findingOf(check, skipped('Not configured.', remedy))];
  const findings = [
    ...(kafka
      ? await examineKafka(kafka, topics, { retryTopics, deadLetterTopics, keyRetentionMs }, session)
      : notSet('kafka', 'Set --brokers or KAFKA_BROKERS.')),
    ...(postgres ? checkPostgres(postgres) : notSet('postgres', howToSetPostgres)),
    ...(nodes ? checkRedis(nodes) : notSet('redis', howToSetRedis)),
  ];
  return { json: { findings }, lines: linesOf(findings), exitCode: exitCodeOf(findings, flags.strict ?? false) };
}

function keyRetentionOf(postgres: Fact<PostgresFacts> | null, hasRedis: boolean): Fact<number | null> {
  if (postgres instanceof Unknown) return new Unknown('there is no connection to Postgres');
  return postgres?.keyRetentionMs ?? (hasRedis ? new Unknown('Redis does not record the retention of keys') : null);
}

function linesOf(findings: readonly Finding[]): string[] {
  const rows = findings.flatMap(({ status, check, message, remedy }) => [
    [status, check, message],
    ...(remedy === null ? [] : [['', '', `-> ${remedy}`]]),
  ]);
  const statuses: readonly Status[] = ['failed', 'warning', 'unknown', 'ok', 'skipped'];
  const counts = statuses.map((wanted) => `${findings.filter(({ status }) => status === wanted).length} ${wanted}`);
  return [...alignedRows(rows), '', counts.join(', ')];
}
