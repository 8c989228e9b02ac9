import { ConfigError } from '@sendonce/foundation';
import { connectionChecks } from './connection-checks.ts';
import { keptEventsCheck, postgresChecks, redisChecks } from './database-checks.ts';
import type { Finding } from './finding.ts';
import { internalTopicsCheck } from './internal-topic-checks.ts';
import { producerChecks } from './producer-checks.ts';
import { publicationsCheck } from './publication-checks.ts';
import { writeCachingCheck } from './replication-checks.ts';
import { topicChecks } from './topic-checks.ts';

/** The names that `--accept` takes. */
export const checks: readonly string[] = [
  ...[...connectionChecks, internalTopicsCheck, 'kafka.topics', ...topicChecks, writeCachingCheck, ...producerChecks],
  ...['postgres', 'postgres.connection', ...postgresChecks, keptEventsCheck, publicationsCheck],
  ...['redis', 'redis.connection', ...redisChecks],
];

/** @throws {ConfigError} for a name that no check has, which would otherwise accept nothing without a word. */
export function checkAccepted(names: readonly string[]): void {
  if (names.every((name) => checks.includes(name))) return;
  throw new ConfigError(`--accept must name a check: ${checks.join(', ')}.`, ['--accept']);
}

/** Accepted findings are still shown, and no longer decide the exit code. */
export function withAccepted(findings: readonly Finding[], names: readonly string[]): Finding[] {
  return findings.map((finding) =>
    names.includes(finding.check) && finding.status !== 'ok' && finding.status !== 'skipped'
      ? { ...finding, status: 'accepted', remedy: null }
      : finding,
  );
}
