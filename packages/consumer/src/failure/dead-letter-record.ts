import { positionsHeader } from '@sendonce/kafka-protocol/common';
import type { TopicMetadata } from '@sendonce/kafka-protocol/transport';
import type { LogPosition } from '../model/deduplicator.ts';
import type { Failure } from '../model/failure-policy.ts';
import type { ConsumerMessage } from '../model/message.ts';
import type { MovedRecord } from '../model/moved-record.ts';
import type { RetryTopic } from '../model/retry-topic.ts';
import { timestampBeforeReplay, timestampHeader, timestampHeaderOf } from '../model/source-timestamp.ts';
import { fieldOf } from '../model/thrown.ts';
import type { TopicPartition } from '../model/topic-partition.ts';
import { addressedTo, replayFor } from './addressee.ts';
import {
  positionsAfter,
  positionsAgain,
  positionsBack,
  positionsKept,
  recordedPositionIn,
} from './earlier-positions.ts';
import {
  type Headers,
  hasProvenance,
  notReturned,
  type Provenance,
  returnedTimes,
  withoutLast,
  withoutProvenance,
  withProvenance,
} from './own-headers.ts';
import { joinedReasons } from './reason.ts';

/**
 * Prefixes of the provenance headers in dead-letter and retry topics. They differ because a message
 * consumed from a dead-letter topic can itself go to a retry topic, and must then name both
 * origins: its deduplication key is scoped to the topic it was read from.
 */
export const deadLetterPrefix = 'parked-';
export const retryPrefix = 'delayed-';
/** Long enough to identify the error. */
const errorTextMax = 1_000;

/**
 * Where a message was before it moved to one of the retry topics in `delays`, or else where it is. Headers are trusted only in a retry
 * topic; elsewhere any producer could forge them.
 */
export function originalPositionOf(
  message: ConsumerMessage<unknown>,
  delays: readonly RetryTopic[],
): Pick<ConsumerMessage, 'topic' | 'partition' | 'offset' | 'timestamp'> {
  if (!delays.some(({ topic }) => topic === message.topic)) return message;
  const origin = originIn(message, retryPrefix);
  const offset = numberIn(message, `${retryPrefix}offset`);
  if (origin === null || offset === null) return message;
  // Shortened headers have no timestamp.
  const timestamp = numberIn(message, `${retryPrefix}timestamp`) ?? message.timestamp;
  return { ...origin, offset: BigInt(offset), timestamp };
}

/**
 * The message with added headers for its origin and its error, and then with ever shorter ones. The last has only what a replay or a retry
 * topic's consumer needs.
 */
export function movedRecords(topic: string, failure: Failure, reasons: readonly string[]): MovedRecord[] {
  const { message, error, attempt, groupId, delays } = failure;
  const from = originalPositionOf(message, delays);
  const code = fieldOf(error, 'code');
  const isDelayed = delays.some((delay) => delay.topic === topic);
  const least: Provenance = {
    topic: from.topic,
    partition: String(from.partition),
    offset: String(from.offset),
    group: groupId,
  };
  const full: Provenance = {
    ...least,
    timestamp: String(from.timestamp),
    attempts: String(attempt),
    error: joinedReasons(reasons, errorTextMax),
    'error-code': typeof code === 'string' ? code.slice(0, errorTextMax) : undefined,
  };
  // The innermost message, without the error's name.
  const rootReason = (reasons.at(-1) ?? '').replace(/^\w*Error: /, '');
  const own = headersToKeep(message, from !== message, isDelayed);
  const positions = from === message ? positionsAfter(message, failure.topicId) : positionsKept(message);
  const recordWith = (added: Headers, provenance: Provenance): MovedRecord => ({
    topic,
    key: message.key,
    value: message.value,
    headers: withProvenance([...own, ...added], isDelayed ? retryPrefix : deadLetterPrefix, provenance),
  });
  return [
    recordWith(positions, full),
    recordWith(positions, { ...full, error: joinedReasons(reasons, 100) }),
    recordWith([], { ...least, error: joinedReasons(reasons, 100), 'error-code': full['error-code'] }),
    recordWith([], { ...least, error: joinedReasons([rootReason], 30) }),
    // Its first clause.
    recordWith([], { ...least, error: joinedReasons(rootReason.split(/[:.,;] /, 1), 30) }),
    recordWith([], least),
    // Its replay is then for every group.
    ...(isDelayed ? [] : [recordWith([], { ...least, group: undefined })]),
  ];
}

const outlastsMove = ([name]: Headers[number]): boolean => name !== positionsHeader && name !== replayFor;

/** Leaves out the headers that this move replaces. */
function headersToKeep(message: ConsumerMessage, isFromRetryTopic: boolean, isToRetryTopic: boolean): Headers {
  let kept: Headers = message.headers.filter(outlastsMove);
  if (isFromRetryTopic || hasProvenance(message, retryPrefix)) kept = withoutProvenance(kept, retryPrefix);
  if (!isToRetryTopic && hasProvenance(message, deadLetterPrefix)) kept = withoutProvenance(kept, deadLetterPrefix);
  const has = (name: string): boolean => message.headers.get(name) !== undefined;
  // A replay adds the positions with its count.
  const isSendersCount = has(returnedTimes) && !has(positionsHeader) && !has(notReturned) && !isFromRetryTopic;
  return isSendersCount ? [...kept, [notReturned, null]] : kept;
}

/** The origin of a dead-lettered message; `null` if its headers name none, or it has been copied back there with them. */
export function originOf(message: ConsumerMessage): TopicPartition | null {
  const origin = originIn(message, deadLetterPrefix);
  return origin?.topic === message.topic ? null : origin;
}

/** Where a dead letter's event was first published, however often it has been replayed; `null` if its headers do not say. */
export function firstPositionOf(letter: ConsumerMessage): LogPosition | null {
  const failedAt = positionIn(letter, deadLetterPrefix, () => undefined);
  return failedAt && (recordedPositionIn(letter, failedAt.topic) ?? failedAt);
}

/** The position that the headers with this prefix name. They have no topic ID, so `topicIdOf` supplies the current one. */
export function positionIn(
  message: ConsumerMessage,
  prefix: string,
  topicIdOf: (topic: string) => string | undefined,
): LogPosition | null {
  const origin = originIn(message, prefix);
  const offset = numberIn(message, `${prefix}offset`);
  if (origin === null || offset === null || offset < 0) return null;
  return { ...origin, offset: BigInt(offset), topicId: topicIdOf(origin.topic) };
}

function originIn(message: ConsumerMessage<unknown>, prefix: string): TopicPartition | null {
  const topic = message.headers.get(`${prefix}topic`)?.toString();
  const partition = numberIn(message, `${prefix}partition`);
  return topic && partition !== null && partition >= 0 ? { topic, partition } : null;
}

function numberIn({ headers }: ConsumerMessage<unknown>, name: string): number | null {
  const text = headers.get(name)?.toString() ?? '';
  return /^-?\d{1,15}$/.test(text) ? Number(text) : null;
}

/** The group that has yet to handle a dead letter; `null` if that is unknown. */
export function failedGroupOf({ headers }: ConsumerMessage): string | null {
  // The group that wrote this one had found it in its retry topic.
  if (headers.get(`${deadLetterPrefix}error-code`)?.toString() === 'OTHER_GROUP') return null;
  return headers.get(`${deadLetterPrefix}group`)?.toString() || null;
}

/** Where a dead letter is replayed to, and for whom. */
export interface ReplayRoute {
  readonly origin: TopicPartition;
  readonly originTopicId: string | undefined;
  readonly target: TopicMetadata;
  /** `null` for every group. */
  readonly group: string | null;
  /** For a record that has no room for its first timestamp. */
  readonly omitsTimestamp?: boolean;
}

/**
 * The record to replay: the original message, plus its replay count, group, and first position and timestamp. Its own timestamp is new, or
 * retention could remove it unread. Outside its own topic it has the headers of a retry topic, by which it keeps its deduplication key.
 */
export function recordBack(
  message: ConsumerMessage,
  { origin, originTopicId, target, group, omitsTimestamp }: ReplayRoute,
): MovedRecord {
  const { key, value } = message;
  const { topic, partitions } = target;
  const deadLetteredFrom = positionIn(message, deadLetterPrefix, () => originTopicId);
  const before = message.headers.get(notReturned) === undefined ? numberIn(message, returnedTimes) : null;
  const times = String((before ?? 0) + 1);
  const failedAtMs = numberIn(message, `${deadLetterPrefix}timestamp`);
  const timestamp = omitsTimestamp ? null : (timestampBeforeReplay(origin.topic, message) ?? failedAtMs);
  const kept = withoutProvenance(message.headers, deadLetterPrefix).filter(
    (header) => outlastsMove(header) && header[0] !== timestampHeader,
  );
  const headers: Headers = [
    ...withoutLast(kept, before === null ? notReturned : returnedTimes),
    ...positionsBack(message, origin.topic, deadLetteredFrom),
    ...(timestamp === null ? [] : [timestampHeaderOf(origin.topic, message, timestamp)]),
    [returnedTimes, times],
    ...addressedTo(group, { topic, key, value }, times),
  ];
  // A recreated topic may have fewer partitions.
  if (topic === origin.topic)
    return {
      topic,
      partition: origin.partition < partitions.length ? origin.partition : undefined,
      key,
      value,
      headers,
    };
  const provenance = {
    topic: origin.topic,
    partition: String(origin.partition),
    offset: deadLetteredFrom?.offset.toString(),
    timestamp: failedAtMs?.toString(),
    group: group ?? undefined,
  };
  const partition = key === null && partitions.length > 0 ? origin.partition % partitions.length : undefined;
  return { topic, partition, key, value, headers: withProvenance(headers, retryPrefix, provenance) };
}

/** A copy of the message for the end of its own partition. */
export function recordAgain(message: ConsumerMessage, topicId: string | undefined): MovedRecord {
  const { topic, partition, key, value, headers } = message;
  const own = headers.filter(([name]) => name !== positionsHeader);
  return { topic, partition, key, value, headers: [...own, ...positionsAgain(message, topicId)] };
}
