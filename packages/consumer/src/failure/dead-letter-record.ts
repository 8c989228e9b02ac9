import type { LogPosition } from '../model/deduplicator.ts';
import type { DelayTopic } from '../model/delay-topic.ts';
import type { Failure } from '../model/failure-policy.ts';
import type { ConsumerMessage } from '../model/message.ts';
import type { MovedRecord, ParkingProducer } from '../model/moved-record.ts';
import { fieldOf, namedMessageOf } from '../model/thrown.ts';
import { positionsAfter, positionsAgain, positionsBack, positionsHeader, positionsKept } from './earlier-positions.ts';

/**
 * What headers that tell a message's story begin with: where it is parked, and where it waits to be tried again. They have different names, since
 * what failed in a parking topic still has to say, while it waits, from which topic it came there: its key belongs to that.
 */
const parkedPrefix = 'parked-';
export const delayedPrefix = 'delayed-';
/** Enough for a person to see what it was. */
const errorTextMax = 1_000;
/** How often a message came back from where it was parked. It stays when the message is parked again. */
const returnedTimes = 'returned-times';

export interface Origin {
  readonly topic: string;
  readonly partition: number;
}

export interface TopicState {
  readonly partitions: number;
  readonly topicId: string | undefined;
}

/** Where a message lies, or first lay. */
type Place = Pick<ConsumerMessage, 'topic' | 'partition' | 'offset' | 'timestamp'>;

/** Where a message first lay. It says so itself when it comes from a delay topic; elsewhere whoever wrote it could say anything. */
function firstPlaceOf(message: ConsumerMessage, delays: readonly DelayTopic[]): Place {
  if (!delays.some(({ topic }) => topic === message.topic)) return message;
  const origin = originIn(message, delayedPrefix);
  const offset = numberIn(message, `${delayedPrefix}offset`);
  const timestamp = numberIn(message, `${delayedPrefix}timestamp`);
  if (origin === null || offset === null || timestamp === null) return message;
  return { ...origin, offset: BigInt(offset), timestamp };
}

/** Writes a message that failed to `topic`. Resolves when that is acknowledged, or committed where there are transactions. */
export async function moveTo(topic: string, failure: Failure, producer: ParkingProducer): Promise<void> {
  const record = movedRecord(topic, failure);
  if (failure.move === undefined) await producer.send(record);
  else await failure.move(record);
}

/** The message itself, and headers that say where it came from and why it is there. */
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

/** Where a parked message came from; `null` when its headers don't say. */
export function originOf(message: ConsumerMessage): Origin | null {
  return originIn(message, parkedPrefix);
}

/** Where a message in a delay topic came from. Its headers have no topic id: `topicIdOf` gives the present one. */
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

/** The message as it was before it was parked, but for a count of its returns and its earlier position. */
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
    // A topic that was made again may have fewer.
    partition: origin.partition < partitions ? origin.partition : undefined,
    key,
    value,
    headers: [...own, ...positions, [returnedTimes, String(Number.isSafeInteger(times) ? times + 1 : 1)]],
  };
}

/** The same message once more, behind the others of its partition. */
export function recordAgain(message: ConsumerMessage, topicId: string | undefined): MovedRecord {
  const { topic, partition, key, value, headers } = message;
  const own = headers.filter(([name]) => name !== positionsHeader);
  return { topic, partition, key, value, headers: [...own, ...positionsAgain(message, topicId)] };
}
