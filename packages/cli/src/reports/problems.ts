import { counted, durationText } from '../model/text.ts';
import type { DeadLetterStatus, GroupStatus, OutboxStatus } from './parts.ts';

export interface Problem {
  readonly part: 'outbox' | 'group' | 'dead-letters';
  /** The database, group or topic. */
  readonly name: string;
  readonly reason: string;
  readonly remedy: string;
}

const longDelayMs = 60_000;

export function outboxProblems({ database: name, backlog, oldestAgeMs, failedRows, relay }: OutboxStatus): Problem[] {
  const problems: Problem[] = [];
  const add = (reason: string, remedy: string): number => problems.push({ part: 'outbox', name, reason, remedy });
  if (failedRows > 0)
    add(
      `${counted(failedRows, 'row')} could not be published. Later rows of the same key are held back.`,
      'Run "sendonce outbox status" for the reasons, then retry or discard.',
    );
  if (relay === null && backlog > failedRows)
    add(
      `It holds ${counted(backlog, 'row')}, and no relay is active.`,
      'Start a service that runs the relay, or "sendonce relay".',
    );
  // A failed row would be the oldest.
  else if (failedRows === 0 && oldestAgeMs > longDelayMs)
    add(
      `Its oldest row has waited for ${durationText(oldestAgeMs)}.`,
      'Check that the relay reaches Kafka and that the topics exist. Its health() gives the reason.',
    );
  return problems;
}

export function groupProblems({ group: name, members, lag, ageMs, retrying }: GroupStatus): Problem[] {
  const problem = (reason: string, remedy: string): Problem[] => [{ part: 'group', name, reason, remedy }];
  const waiting = (lag ?? 0) + (retrying ?? 0);
  if (members === 0 && waiting > 0)
    return problem(
      `It has no member, and ${counted(waiting, 'message')} to handle.`,
      'Start its consumer, or delete the group if it is no longer used.',
    );
  if (ageMs === null || ageMs <= longDelayMs) return [];
  return problem(
    `It is ${durationText(ageMs)} behind.`,
    'If it is advancing, add consumers or concurrency. If not, its log or health() gives the reason, such as a provider’s outage, a failing handler or an unknown event type. "sendonce find" with a late key shows where it waits.',
  );
}

export function deadLetterProblems({ topic: name, count, isExact }: DeadLetterStatus): Problem[] {
  if (!count) return [];
  const reason = `It holds ${isExact ? '' : 'up to '}${counted(count, 'dead letter')}.`;
  const remedy = `Run "sendonce dead-letters list ${name}", then replay or discard.`;
  return [{ part: 'dead-letters', name, reason, remedy }];
}
