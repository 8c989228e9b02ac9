import { hash } from 'node:crypto';
import { type ConsumedMessage, headerValues, type LogPosition } from '../model/message.ts';

/**
 * Written by `@sendonce/consumer` when it moves a message: the positions that it has had, oldest first and without retry topics, as
 * `topic:partition:offset:topicId` and separated by commas. After `;` comes a digest of the value if the message was returned to the last topic.
 */
const positionsHeader = 'sendonce-positions';
const entryPattern = /^([\w.-]{1,249}):(\d{1,10}):(\d{1,19}):([^,;:]{0,64})$/;

function read({ headers }: ConsumedMessage): { entries: readonly LogPosition[]; digest: string | undefined } {
  const value = headerValues(headers, positionsHeader).findLast((each) => each !== undefined);
  const [list = '', digest] = Buffer.from(value ?? '')
    .toString()
    .split(';');
  const entries = list.split(',').flatMap((text) => {
    const [, topic, partition, offset, topicId] = entryPattern.exec(text) ?? [];
    if (topic === undefined) return [];
    return [{ topic, partition: Number(partition), offset: BigInt(offset!), topicId: topicId || undefined }];
  });
  return { entries, digest };
}

/** The topic from which the message came to `topic`, which must be trusted. */
export function topicBefore(message: ConsumedMessage, topic: string): string | undefined {
  const { entries } = read(message);
  return entries[entries.findLastIndex((entry) => entry.topic === topic) - 1]?.topic;
}

/** The message's position in `topic`, to which a trusted retry or dead-letter topic attributes it. */
export function positionIn(message: ConsumedMessage, topic: string): LogPosition | undefined {
  return read(message).entries.findLast((entry) => entry.topic === topic);
}

/**
 * The position of a message before it was returned to its topic. Any producer can write the header, so it counts only for an earlier message of
 * the same partition, or for an earlier topic of the same name.
 */
export function positionBeforeReturn(message: ConsumedMessage, own: LogPosition): LogPosition | undefined {
  const { entries, digest } = read(message);
  const last = entries.at(-1);
  if (last?.topic !== own.topic || digest !== hash('sha256', message.value ?? '', 'hex').slice(0, 16)) return undefined;
  const isRecreated = last.topicId !== undefined && own.topicId !== undefined && last.topicId !== own.topicId;
  return isRecreated || (last.partition === own.partition && last.offset < own.offset) ? last : undefined;
}
