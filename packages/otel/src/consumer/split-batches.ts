/**
 * Keeps the events of a split batch from being counted again at every split.
 *
 * If one event of a batch fails, the consumer submits each half to the deduplicator again, until that event is alone. With Postgres the
 * halves include the finished events, since only that advances the stored offset. The deduplicator reports them as duplicates, although
 * Kafka has delivered them once. It also reports a conflict or a missing key anew for every half that has it.
 *
 * The halves have the batch's message objects and attempt number. A redelivery has new objects and a retry a new number, so both count, and
 * an alert keeps firing while a conflict blocks its partition.
 */
import type { OutcomeEvent } from '@sendonce/consumer-dedup';
import { sharedByCopies } from '@sendonce/foundation';
import { packageVersion } from '../version.ts';
import type { ObservedMessage } from './consumer-contract.ts';
import { RunningAttempt } from './running-attempt.ts';

type Verdict = 'finished' | 'refused';

interface Counted {
  readonly verdict: Verdict;
  readonly attempt: number;
}

const counted = sharedByCopies(`otel ${packageVersion} split batches`, new WeakMap<ObservedMessage, Counted>());

function verdictOf({ status, reason }: OutcomeEvent): Verdict | null {
  if (status === 'processed' || status === 'duplicate') return 'finished';
  return status === 'conflict' || reason === 'message' ? 'refused' : null;
}

/** Remembers the outcomes that a failed batch has counted. */
export function noteFailedAttempt({ deliveries, attempt }: RunningAttempt): void {
  if (deliveries.length === 1) return;
  for (const { message, outcome } of deliveries) {
    const verdict = outcome && verdictOf(outcome);
    if (verdict !== null) counted.set(message, { verdict, attempt });
  }
}

/** Returns whether an outcome only repeats one of a larger batch. An event that is processed again, as after a failover, counts again. */
export function isCounted(message: ObservedMessage, outcome: OutcomeEvent): boolean {
  const before = outcome.status === 'processed' ? undefined : counted.get(message);
  return before?.verdict === verdictOf(outcome) && before.attempt === RunningAttempt.current?.attempt;
}
