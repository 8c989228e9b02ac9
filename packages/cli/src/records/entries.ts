import { isUtf8 } from 'node:buffer';
import type { ConsumerMessage } from '@sendonce/consumer';
import { deadLetterPrefix, positionIn, retryPrefix } from '@sendonce/consumer/operations';
import { isTopicName } from '@sendonce/foundation';
import { deadLetterHeader } from './filter.ts';

/** Bytes in JSON: text if they are UTF-8. */
export type JsonBytes = string | { readonly base64: string } | null;

/** Why a message was moved to a retry or dead-letter topic. The headers of a large record may omit any of it. */
export interface MoveReason {
  readonly group: string | null;
  readonly attempts: number | null;
  readonly code: string | null;
  readonly error: string | null;
}

/** A dead letter as plain JSON. */
export interface DeadLetter extends MoveReason {
  readonly topic: string;
  readonly partition: number;
  readonly offset: string;
  readonly time: string | null;
  readonly origin: { readonly topic: string; readonly partition: number | null; readonly offset: string | null } | null;
  readonly key: JsonBytes;
  readonly value: JsonBytes;
  readonly headers: readonly (readonly [name: string, value: JsonBytes])[];
}

/** Where a message in a retry or dead-letter topic comes from, and why it was moved. */
export interface Move extends MoveReason {
  readonly origin: { readonly topic: string; readonly partition: number; readonly offset: string };
  /** The timestamp of the original record. */
  readonly originTime: string | null;
}

const numberOf = (text: string | null | undefined): number | null => (typeof text === 'string' ? Number(text) : null);

/** Returns the entry that `dead-letters list --json` prints for a message. */
export function deadLetterOf(message: ConsumerMessage): DeadLetter {
  const { topic, partition, offset, timestamp, key, value, headers } = message;
  const [from, fromPartition, fromOffset = null] = ['topic', 'partition', 'offset'].map((field) =>
    deadLetterHeader(message, field),
  );
  return {
    topic,
    partition,
    offset: String(offset),
    time: timeOf(timestamp),
    origin: from === undefined ? null : { topic: from, partition: numberOf(fromPartition), offset: fromOffset },
    ...reasonIn(message, deadLetterPrefix),
    key: jsonBytes(key),
    value: jsonBytes(value),
    headers: headers.map(([name, bytes]) => [name, jsonBytes(bytes)]),
  };
}

/** Reads a message's retry or dead-letter headers. Returns `null` unless they name a valid position in another topic. */
export function moveOf(message: ConsumerMessage, kind: 'retry' | 'dead-letter'): Move | null {
  const prefix = kind === 'retry' ? retryPrefix : deadLetterPrefix;
  const origin = positionIn(message, prefix, () => undefined);
  // The position is validated because any producer can write these headers, and their text ends up in SQL parameters and suggested
  // commands.
  if (origin === null || origin.topic === message.topic || !isTopicName(origin.topic) || origin.partition >= 2 ** 31)
    return null;
  return {
    origin: { topic: origin.topic, partition: origin.partition, offset: String(origin.offset) },
    originTime: timeOf(Number(message.headers.get(`${prefix}timestamp`)?.toString())),
    ...reasonIn(message, prefix),
  };
}

function reasonIn({ headers }: ConsumerMessage, prefix: string): MoveReason {
  const textOf = (field: string): string | null => headers.get(`${prefix}${field}`)?.toString() ?? null;
  return {
    group: textOf('group'),
    attempts: numberOf(textOf('attempts')),
    code: textOf('error-code'),
    error: textOf('error'),
  };
}

/** Converts bytes for JSON without loss: to text if they are valid UTF-8, and otherwise to base64. */
export function jsonBytes(bytes: Buffer | null): JsonBytes {
  return bytes && (isUtf8(bytes) ? bytes.toString() : { base64: bytes.toString('base64') });
}

/** Formats a record's timestamp in ISO 8601. Returns `null` if the record has no timestamp, or one that is out of the range of dates. */
export function timeOf(timestamp: number): string | null {
  return timestamp < 0 ? null : new Date(timestamp).toJSON();
}
