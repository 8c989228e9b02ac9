import type { LogPosition } from '../model/deduplicator.ts';
import type { DelayTopic } from '../model/delay-topic.ts';
import type { Failure } from '../model/failure-policy.ts';
import type { ConsumerMessage } from '../model/message.ts';
import type { MovedRecord, ParkingProducer } from '../model/moved-record.ts';
import { fieldOf, namedMessageOf } from '../model/thrown.ts';
import { positionsAfter, positionsAgain, positionsBack, positionsHeader, positionsKept } from './earlier-positions.ts';

/**
 * Prefixes of the provenance headers in dead-letter and retry topics. They differ because a message
 * consumed from a dead-letter topic can itself go to a retry topic, and must then name both
 * origins: its deduplication key is scoped to the topic it was read from.
 */
const parkedPrefix = 'parked-';
export const delayedPrefix = 'delayed-';
/** Long enough to identify the error. */
const errorTextMax = 1_000;
/** Counts a message's redrives. It is kept when the message is dead-lettered again. */
const returnedTimes = 'returned-times';

export interface Origin {
  readonly topic: string;
  readonly partition: number;
}

export interface TopicState {
  readonly partitions: number;
  readonly topicId: string | undefined;
}

/** A message's current or original position. */
type Place = Pick<ConsumerMessage, 'topic' | 'partition' | 'offset' | 'timestamp'>;

/**
 * A message's original position. Headers are trusted only in a retry topic; elsewhere any producer
 * could forge them.
 */
export function firstPlaceOf(message: ConsumerMessage, delays: readonly DelayTopic[]): Place {
  if (!delays.some(({ topic }) => topic === message.topic)) return message;
  const origin = originIn(message, delayedPrefix);
  const offset = numberIn(message, `${delayedPrefix}offset`);
  const timestamp = numberIn(message, `${delayedPrefix}timestamp`);
  if (origin === null || offset === null || timestamp === null) return message;
  return { ...origin, offset: BigInt(offset), timestamp };
}

/**
 * Writes a failed message to `topic`. Resolves once it is acknowledged, or committed if
 * transactions are used.
 */
export async function moveTo(topic: string, failure: Failure, producer: ParkingProducer): Promise<void> {
  const record = movedRecord(topic, failure);
  if (failure.move === undefined) await producer.send(record);
  else await failure.move(record);
}

/** The message with added headers for its origin and its error. */
function movedRecord(topic: string, failure: Failure): MovedRecord {
  const { message, error, attempt, groupId, delays } = failure;
  const from = firstPlaceOf(message, delays);
  const code = fieldOf(error, 'code');
  const isDelayed = delays.some((delay) => delay.topic === topic);
  const prefix = isDelayed ? delayedPrefix : parkedPrefix;
  const provenance: (readonly [name: string, value: string])[] = [
    ['topic', from.topic],
    ['partition', String(from.partition)],
    ['offset', String(from.offset)],
    ['timestamp', String(from.timestamp)],
    ['group', groupId],
    ['attempts', String(attempt)],
    ['error', namedMessageOf(error).slice(0, errorTextMax)],
  ];
  if (typeof code === 'string') provenance.push(['error-code', code]);
  const own = message.headers.filter(
    ([name]) =>
      name !== positionsHeader && !name.startsWith(delayedPrefix) && (isDelayed || !name.startsWith(parkedPrefix)),
  );
  const positions = from === message ? positionsAfter(message, failure.topicId) : positionsKept(message);
  const headers = [...own, ...positions, ...provenance.map(([name, value]) => [`${prefix}${name}`, value] as const)];
  return { topic, key: message.key, value: message.value, headers };
}

/** The origin of a dead-lettered message; `null` if its headers do not name one. */
export function originOf(message: ConsumerMessage): Origin | null {
  return originIn(message, parkedPrefix);
}

/**
 * The origin of a message in a retry topic. Its headers have no topic ID, so `topicIdOf` supplies
 * the current one.
 */
export function delayedFrom(
  message: ConsumerMessage,
  topicIdOf: (topic: string) => string | undefined,
): LogPosition | null {
  return positionIn(message, delayedPrefix, topicIdOf);
}

function positionIn(
  message: ConsumerMessage,
  prefix: string,
  topicIdOf: (topic: string) => string | undefined,
): LogPosition | null {
  const origin = originIn(message, prefix);
  const offset = numberIn(message, `${prefix}offset`);
  if (origin === null || offset === null || offset < 0) return null;
  return { ...origin, offset: BigInt(offset), topicId: topicIdOf(origin.topic) };
}

function originIn(message: ConsumerMessage, prefix: string): Origin | null {
  const topic = message.headers.get(`${prefix}topic`)?.toString();
  const partition = numberIn(message, `${prefix}partition`);
  return topic && partition !== null && partition >= 0 ? { topic, partition } : null;
}

function numberIn({ headers }: ConsumerMessage, name: string): number | null {
  const text = headers.get(name)?.toString() ?? '';
  return /^-?\d{1,15}$/.test(text) ? Number(text) : null;
}

/** The record to redrive: the original message, plus its redrive count and earlier position. */
export function recordBack(message: ConsumerMessage, origin: Origin, { partitions, topicId }: TopicState): MovedRecord {
  const { key, value, headers } = message;
  const positions = positionsBack(
    message,
    origin.topic,
    positionIn(message, parkedPrefix, () => topicId),
  );
  const times = Number(headers.get(returnedTimes)?.toString() ?? 0);
  const own = headers.filter(
    ([name]) => !name.startsWith(parkedPrefix) && name !== returnedTimes && name !== positionsHeader,
  );
  return {
    topic: origin.topic,
    // A recreated topic may have fewer partitions.
    partition: origin.partition < partitions ? origin.partition : undefined,
    key,
    value,
    headers: [...own, ...positions, [returnedTimes, String(Number.isSafeInteger(times) ? times + 1 : 1)]],
  };
}

/** A copy of the message for the end of its own partition. */
export function recordAgain(message: ConsumerMessage, topicId: string | undefined): MovedRecord {
  const { topic, partition, key, value, headers } = message;
  const own = headers.filter(([name]) => name !== positionsHeader);
  return { topic, partition, key, value, headers: [...own, ...positionsAgain(message, topicId)] };
}
