import { reasonOf } from '@sendonce/foundation';
import type { ProducerHealth } from '@sendonce/producer-core';
import type { KeyQueue, TopicQueue } from './topic-queue.ts';

/** A topic or the database counts as unresponsive after this long. */
export const unresponsiveAfterMs = 5_000;

/** Why a topic's rows wait, and since when. */
export interface Blockage {
  /** The ID of the row that has waited longest. */
  readonly id: number;
  readonly reason: string;
  readonly sinceMs: number;
}

export interface BlockageFacts {
  readonly nowMs: number;
  /** What the producer is still retrying. */
  readonly sources: ProducerHealth['blocked'];
  /** How long a topic without any response may wait before it is reported without a known cause. */
  readonly withoutCauseAfterMs: number;
}

/** Returns why all or some of a topic's rows wait, or `null` if they make progress. */
export function blockageOf(topic: TopicQueue, facts: BlockageFacts): Blockage | null {
  if (topic.rows === 0) return null;
  return ofWholeTopic(topic, facts) ?? ofSomeKeys(topic, facts);
}

function ofWholeTopic(topic: TopicQueue, { nowMs, sources, withoutCauseAfterMs }: BlockageFacts): Blockage | null {
  const { name, queues, error, progressAtMs, sendingRows, sendingSinceMs } = topic;
  // Only time in flight counts against the topic. A row that is not in flight waits for the database.
  const silentMs = sendingRows === 0 ? 0 : nowMs - Math.max(progressAtMs, sendingSinceMs);
  if (error === null && silentMs < unresponsiveAfterMs) return null;
  // The cluster's entry has no topic.
  const source = sources.find((each) => (each.topic ?? name) === name);
  if (error === null && source === undefined && silentMs < withoutCauseAfterMs) return null;
  const cause = source?.reason ?? 'Its brokers may be slow or unreachable, or the topic may not exist.';
  const reason = error === null ? `No record has been acknowledged. ${cause}` : reasonOf(error);
  return { id: firstIdOf([...queues.values()]), reason, sinceMs: progressAtMs };
}

/**
 * Returns why the rows of some record keys wait. If only one partition fails, Kafka still acknowledges the topic's other rows, so
 * `ofWholeTopic` sees progress. This function therefore looks for record keys whose own rows have long gone unacknowledged.
 */
function ofSomeKeys({ name, queues }: TopicQueue, { nowMs, sources }: BlockageFacts): Blockage | null {
  const stuck: KeyQueue[] = [];
  let sinceMs = nowMs;
  for (const queue of queues.values()) {
    if (queue.state === 'stopped' || queue.triedSinceMs === null || nowMs - queue.triedSinceMs < unresponsiveAfterMs)
      continue;
    stuck.push(queue);
    sinceMs = Math.min(sinceMs, queue.triedSinceMs);
  }
  if (stuck.length === 0) return null;
  const found = { id: firstIdOf(stuck), sinceMs };
  const source = sources.find(({ topic }) => topic === name);
  if (source !== undefined) return { ...found, reason: `The records for ${source.name} wait. ${source.reason}` };
  const error = stuck.find((queue) => queue.error !== null)?.error;
  return error ? { ...found, reason: `Some of its records fail. ${reasonOf(error)}` } : null;
}

function firstIdOf(queues: readonly KeyQueue[]): number {
  return queues.reduce((least, queue) => Math.min(least, queue.rows[0]?.id ?? least), Number.MAX_SAFE_INTEGER);
}
