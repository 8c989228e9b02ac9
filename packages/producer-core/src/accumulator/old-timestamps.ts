import type { Observer } from '../observe/observer.ts';
import type { ResolvedOptions } from '../options.ts';
import type { TopicState } from './topic-state.ts';

// See rule C19 (expiry of the broker's producer state).
/**
 * Brokers expire producer state by record timestamp, so it may expire before an old record's last retry. Reported once
 * per topic.
 */
export function reportOldTimestamp(
  topic: TopicState,
  timestamp: number,
  { idempotence, producerIdExpirationMs, deliveryTimeoutMs, runtime }: ResolvedOptions,
  observer: Observer,
): void {
  if (topic.hasReportedOldTimestamps || !idempotence) return;
  if (runtime.wallClockMs() - timestamp + deliveryTimeoutMs < producerIdExpirationMs) return;
  topic.hasReportedOldTimestamps = true;
  observer.event({ type: 'retries-unprotected', topic: topic.name, timestamp, producerIdExpirationMs });
  observer.warn(
    `Topic ${topic.name} is being sent records with timestamp ${new Date(timestamp).toISOString()}. Brokers expire producer state by record timestamp ` +
      `(after producerIdExpirationMs, ${producerIdExpirationMs} ms), so a retry of such a record may be written twice. Deduplicate them by an idempotency key.`,
    'SENDONCE_RETRIES_UNPROTECTED',
    { topic: topic.name },
  );
}
