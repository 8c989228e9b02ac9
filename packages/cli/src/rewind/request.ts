import { ConfigError } from '@sendonce/foundation';
import type { PostgresFlags } from '../databases/postgres.ts';
import { isDuration, readZonedTime } from '../model/time-arguments.ts';

export interface RewindFlags extends PostgresFlags {
  readonly since: string;
  readonly until?: string;
  readonly again?: boolean;
  readonly topic?: readonly string[];
  readonly namespace?: string;
  readonly execute?: boolean;
  readonly force?: boolean;
}

/** What the operator has asked for. */
export interface RewindRequest {
  readonly groupId: string;
  readonly namespace: string;
  readonly sinceMs: number;
  /** Whether the period reaches back to the oldest record that Kafka has. `sinceMs` is then 0. */
  readonly isFromEarliest: boolean;
  readonly untilMs: number | null;
  readonly isAgain: boolean;
  /** The selected topics, or `null` for all. */
  readonly topics: readonly string[] | null;
}

/** Without a fixed end, a repeated command would also delete the idempotency keys that the fixed service has stored since. */
export const needsFixedEnd = (): ConfigError =>
  new ConfigError(
    '--again --execute needs --until, as a date and time in the past. Leave out --execute, and the preview prints the whole command.',
    ['--until'],
  );

/** @throws {ConfigError} */
export function requestOf(groupId: string, flags: RewindFlags): RewindRequest {
  const { since, until, again: isAgain = false, namespace = groupId, topic: topics = null } = flags;
  const isFromEarliest = since.trim().toLowerCase() === 'earliest';
  const sinceMs = isFromEarliest ? 0 : readZonedTime(since, '--since');
  const untilMs = until === undefined ? null : readZonedTime(until, '--until');
  if (sinceMs >= Date.now()) throw new ConfigError('--since is in the future. Check its time zone.', ['--since']);
  if (untilMs !== null && !isAgain) throw new ConfigError('--until needs --again.', ['--until']);
  if (untilMs !== null && untilMs <= sinceMs) throw new ConfigError('--until must be after --since.', ['--until']);
  if (isAgain && flags.execute && (until === undefined || isDuration(until))) throw needsFixedEnd();
  if (topics?.length === 0) throw new ConfigError('--topic must name a topic.', ['--topic']);
  if (namespace === '') throw new ConfigError('--namespace is empty.', ['--namespace']);
  return { groupId, namespace, sinceMs, isFromEarliest, untilMs, isAgain, topics };
}
