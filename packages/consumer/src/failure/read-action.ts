import { fieldOf } from '@sendonce/foundation';
import type { FailureAction } from '../model/failure-policy.ts';

const isDuration = (value: unknown): value is number => typeof value === 'number' && value >= 0;

/**
 * Validates what a failure policy returned, and returns `null` if it is invalid. Only an explicit outcome lets a partition move past a
 * record.
 */
export function readAction(returned: unknown): FailureAction | null {
  const outcome = fieldOf(returned, 'outcome');
  if (outcome === 'dead-lettered' || outcome === 'skipped') return { outcome };
  const afterMs = fieldOf(returned, 'afterMs');
  // An invalid `afterMs` is tolerated here: the record is already in the retry topic, and the value is only reported in an event.
  if (outcome === 'delayed') return { outcome, afterMs: isDuration(afterMs) ? afterMs : 0 };
  if (outcome !== 'retry') return null;
  const backoff: { afterMs?: number; retryBackoffMs?: number; retryBackoffMaxMs?: number } = {};
  for (const field of ['afterMs', 'retryBackoffMs', 'retryBackoffMaxMs'] as const) {
    const given = fieldOf(returned, field);
    if (isDuration(given)) backoff[field] = given;
    else if (given !== undefined && given !== null) return null;
  }
  return { outcome, ...backoff };
}
