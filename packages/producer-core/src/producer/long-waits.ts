import type { TopicState } from '../accumulator/topic-state.ts';
import type { OngoingError } from '../observe/health.ts';
import { cluster, type Outages } from '../observe/outages.ts';
import type { Partition } from '../partition/partition.ts';

// An outage is found by its failed or silent requests. But records also wait without a request of their own: for metadata, for a producer
// ID, or behind other partitions' requests. So a health check also looks at how long records have waited, and only then asks why.

/** A stall must have its reason within 30 s (rule H1). */
const longWaitMs = 25_000;

export interface WaitFacts {
  readonly nowMs: number;
  readonly lingerMs: number;
  readonly outages: Outages;
  /** Whether the cluster was replaced, and has not issued a producer ID yet. */
  readonly isRestarting: boolean;
  readonly isTransactional: boolean;
  /** Whether the partition waits for a relay's database, which that relay reports itself. */
  awaitsRelay(partition: Partition): boolean;
}

/** Returns the topics and partitions whose records have made no progress for a long time. */
export function longWaitsOf(topics: Iterable<TopicState>, facts: WaitFacts): OngoingError[] {
  const waits: OngoingError[] = [];
  for (const topic of topics) {
    if (topic.waiting.length > 0 && facts.nowMs - topic.waitingSinceMs >= longWaitMs) {
      const reason = topic.lastError?.message ?? 'Its records wait for metadata.';
      waits.push({ source: { name: `topic ${topic.name}`, topic }, sinceMs: topic.waitingSinceMs, reason });
    }
    for (const partition of topic.allPartitions()) {
      const oldest = partition.oldestUnsettled;
      if (oldest === undefined || facts.awaitsRelay(partition)) continue;
      const sinceMs = Math.max(oldest.createdAtMs + facts.lingerMs, partition.storedAtMs);
      if (facts.nowMs - sinceMs >= longWaitMs)
        waits.push({ source: partition, sinceMs, reason: reasonOf(partition, facts) });
    }
  }
  return waits;
}

function reasonOf(partition: Partition, { nowMs, outages, isRestarting, isTransactional }: WaitFacts): string {
  if (isRestarting || partition.state === 'awaitingIdentity') return 'Its records wait for a new producer ID.';
  const failure = outages.reasonOf(partition);
  if (failure !== undefined) return failure;
  if (partition.leaderId < 0) return outages.reasonOf(cluster) ?? 'Its records wait for the partition to get a leader.';
  const isThrottled = outages.throttles.untilMs(partition.leaderId) > nowMs - longWaitMs;
  return (
    (isThrottled ? outages.throttles.describe(nowMs) : null) ??
    `Its records wait for a response from broker ${partition.leaderId}${isTransactional ? ' or the transaction coordinator' : ''}.`
  );
}
