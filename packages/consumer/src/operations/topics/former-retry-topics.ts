// A group's offsets have passed the events that wait in its retry topics, so a topic whose delay was removed must still be read. Its name
// alone does not show that it is this consumer's to read. The team may have a topic of that name, or other members of the group may use it
// for topics that this one does not consume. So the waiting records decide. If none waits, old members of a rolling deploy may still write
// some, and the group's commits decide.

import { defaultRequestTimeoutMs } from '@sendonce/foundation';
import { metadata } from '@sendonce/kafka-protocol';
import { isForbidden } from '../../cluster/forbidden.ts';
import { retryPrefix } from '../../failure/dead-letter-record.ts';
import { Coordinator } from '../../group/coordinator.ts';
import type { ConsumerMessage } from '../../model/message.ts';
import { nameOf } from '../../model/topic-partition.ts';
import { committedOffsets } from '../../partition/start-offsets.ts';
import { isRetryTopicOf } from './dead-letters/selector.ts';
import { offsetRetentionMs } from './topic-groups.ts';
import { type KafkaAccess, TopicReader } from './topic-reader.ts';

export interface Member {
  readonly groupId: string;
  /** Whether the consumer reads this topic in any case. */
  reads(topic: string): boolean;
}

/**
 * - `waiting`: events of this consumer wait in the topic.
 * - `drained`: the consumer has used the topic, and nothing waits there now.
 * - `forbidden`: records wait in a topic that the group has used, but this user may not read them.
 * - `unrelated`: nothing shows that the topic is this consumer's to read.
 */
export type RetryTopicUse = 'waiting' | 'drained' | 'forbidden' | 'unrelated';

/** The bit for READ among a topic's authorised operations. */
const readOperation = 1 << 3;

/** Finds out what an existing topic, which is named like a retry topic of the group, is to this consumer. */
export async function useOfRetryTopic(access: KafkaAccess, topic: string, member: Member): Promise<RetryTopicUse> {
  const { groupId, reads } = member;
  const reader = new TopicReader(access, topic);
  const coordinator = new Coordinator(access.transport, groupId, access.runtime);
  const [ranges, commits] = await Promise.all([
    reader.ranges(),
    reader.retried(() => committedOffsets({ coordinator, groupId }, 'all')),
  ]);
  const committedTopics = new Set(Array.from(commits.values(), (commit) => commit.topic));
  const wasRead = committedTopics.has(topic);
  const isOfGroup = ({ headers }: ConsumerMessage): boolean =>
    headers.get(`${retryPrefix}group`)?.toString() === groupId;
  const isOwn = ({ headers, timestamp }: ConsumerMessage): boolean =>
    reads(String(headers.get(`${retryPrefix}topic`))) &&
    // An older record without a commit may have been handled, before its commit expired.
    (wasRead || access.runtime.wallClockMs() - timestamp < offsetRetentionMs);
  const unread = ranges
    .map((range) => ({ ...range, from: Math.max(range.from, commits.get(nameOf(range))?.offset ?? 0) }))
    .filter(({ from, to }) => from < to);
  try {
    for (const range of unread)
      for await (const page of reader.pages([range])) {
        const retries = page.filter(isOfGroup);
        if (retries.some(isOwn)) return 'waiting';
        // This consumer's retries may follow those of a topic that it has dropped, but not another writer's records.
        if (retries.length < page.length) break;
      }
  } catch (error) {
    if (!isForbidden(error)) throw error;
    return wasRead ? 'forbidden' : 'unrelated';
  }
  const isShared = [...committedTopics].some((each) => !isRetryTopicOf(groupId, each) && !reads(each));
  const isDrained = wasRead && unread.length === 0 && !isShared && !reads(topic);
  return isDrained && (await mayRead(access, topic)) ? 'drained' : 'unrelated';
}

/** Whether this user has READ on the topic. A broker that does not tell reports no operation, or a negative number. */
async function mayRead({ transport }: KafkaAccess, name: string): Promise<boolean> {
  const request = { topics: [{ name }], allowAutoTopicCreation: false, includeTopicAuthorizedOperations: true };
  const options = { timeoutMs: defaultRequestTimeoutMs, connection: 'admin' };
  const { body } = await transport.request(null, metadata, request, options);
  const operations = body.topics[0]?.topicAuthorizedOperations ?? 0;
  return operations <= 0 || (operations & readOperation) !== 0;
}
