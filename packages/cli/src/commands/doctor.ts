import { alignedRows, type Connection, type ConnectionFlags, connectionOf } from '@sendonce/consumer/program';
import { ConfigError } from '@sendonce/kafka-protocol/common';
import { missingDriver } from '../databases/drivers.ts';
import { howToSetPostgres, openPostgres, type PostgresFlags, readPostgres } from '../databases/postgres.ts';
import { howToSetRedis, openRedis, readRedis } from '../databases/redis.ts';
import { checkAccepted, withAccepted } from '../doctor/accept.ts';
import { checkPostgres, checkRedis } from '../doctor/database-checks.ts';
import { examineKafka } from '../doctor/examine-kafka.ts';
import { exitCodeOf, type Finding, findingOf, type Status, skipped, unknown } from '../doctor/finding.ts';
import { type Fact, factOf, type PostgresFacts, Unknown } from '../model/facts.ts';
import type { Report, Session } from '../model/session.ts';

export interface DoctorFlags extends PostgresFlags {
  readonly redis?: string;
  readonly retryTopic?: readonly string[];
  readonly deadLetterTopic?: readonly string[];
  /** In milliseconds. */
  readonly keyRetention?: number;
  readonly accept?: readonly string[];
  readonly strict?: boolean;
}

export async function doctor(
  topics: readonly string[],
  flags: DoctorFlags,
  kafkaFlags: ConnectionFlags,
  session: Session,
): Promise<Report> {
  const { accept = [] } = flags;
  checkAccepted(accept);
  // The variable may be meant for another library, and the other checks need no driver.
  const opened = await openPostgres(flags, session).catch(missingDriver);
  await using pool = opened instanceof Unknown ? null : opened;
  const redis = await openRedis(flags.redis, session).catch(missingDriver);
  const { retryTopic: retryTopics = [], deadLetterTopic: deadLetterTopics = [] } = flags;
  const needsKafka = (!opened && !redis) || [...topics, ...retryTopics, ...deadLetterTopics].length > 0;
  const kafka = await connectionOf(kafkaFlags, session.environment, 'sendonce-doctor', session.config?.kafka).catch(
    (error: unknown): Connection | null => {
      if (!needsKafka && error instanceof ConfigError && error.fields.includes('brokers')) return null;
      throw error;
    },
  );
  session.onProgress('Checking Postgres');
  const postgres = pool && (await factOf(readPostgres(pool, flags)));
  session.onProgress('Checking Redis');
  const nodes = redis === null || redis instanceof Unknown ? null : await factOf(readRedis(redis));
  const keyRetentionMs =
    flags.keyRetention ?? keyRetentionOf(opened instanceof Unknown ? opened : postgres, redis !== null);
  const found = [
    ...(kafka
      ? await examineKafka(kafka, topics, { retryTopics, deadLetterTopics, keyRetentionMs }, session)
      : notChecked('kafka', null, 'Set --brokers or KAFKA_BROKERS.')),
    ...(postgres ? checkPostgres(postgres) : notChecked('postgres', opened, howToSetPostgres)),
    ...(nodes ? checkRedis(nodes) : notChecked('redis', redis, howToSetRedis)),
  ];
  const findings = withAccepted(found, accept);
  return { json: { findings }, lines: linesOf(findings), exitCode: exitCodeOf(findings, flags.strict ?? false) };
}

function notChecked(server: string, client: unknown, howToSet: string): Finding[] {
  const remedy = `Install it, or pass --accept ${server} if sendonce does not use this server.`;
  return [
    findingOf(server, client instanceof Unknown ? unknown(client, remedy) : skipped('Not configured.', howToSet)),
  ];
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
  const statuses: Status[] = ['failed', 'warning', 'unknown', 'ok', 'skipped'];
  if (findings.some(({ status }) => status === 'accepted')) statuses.push('accepted');
  const counts = statuses.map((wanted) => `${findings.filter(({ status }) => status === wanted).length} ${wanted}`);
  return [...alignedRows(rows), '', counts.join(', ')];
}
