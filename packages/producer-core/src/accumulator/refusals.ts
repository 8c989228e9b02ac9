import { SendonceError } from '@sendonce/foundation';
import { BufferFullError, DeliveryError, neverSent, RecordTooLargeError } from '../errors.ts';
import type { Topic } from '../partition/topic.ts';
import type { TopicState } from './topic-state.ts';

/** The errors of records that never got into a batch: certainly not stored. */

export const missingTopicAdvice =
  "Create it, for example with the client's or producer-core's ensureTopics, or correct its name.";

export function noPartitionError(topic: TopicState, partition: number): DeliveryError {
  return new DeliveryError(
    `Topic ${topic.name} has partitions 0 to ${topic.partitions.length - 1}, so there is no partition ${partition}. Nothing was sent.`,
    { ...neverSent(topic.name, partition), code: 'UNKNOWN_PARTITION' },
  );
}

export function recordTooLargeError(
  { name: topic }: Topic,
  partition: number,
  neededBytes: number,
  maxRequestSize: number,
): RecordTooLargeError {
  return new RecordTooLargeError(
    `The record takes ${neededBytes} bytes with its batch header, more than maxRequestSize (${maxRequestSize}). ` +
      'Send smaller records, or raise maxRequestSize together with the topic’s max.message.bytes.',
    neverSent(topic, partition),
  );
}

export function metadataTimeoutError(
  { name: topic, lastError }: TopicState,
  partition: number,
  maxBlockMs: number,
): DeliveryError {
  const isMissing = lastError instanceof SendonceError && lastError.code === 'UNKNOWN_TOPIC';
  const problem = isMissing
    ? `Topic ${topic} still did not exist after maxBlockMs (${maxBlockMs} ms). Nothing was sent. ${missingTopicAdvice}`
    : `No metadata for topic ${topic} within maxBlockMs (${maxBlockMs} ms). Nothing was sent. Check that the brokers can be reached.`;
  return new DeliveryError(problem, {
    code: isMissing ? 'UNKNOWN_TOPIC' : 'METADATA_TIMEOUT',
    retriable: true,
    ...neverSent(topic, partition),
    ...(lastError === null ? {} : { cause: lastError }),
  });
}

export function bufferFullError(bufferMemory: number, detail: string): BufferFullError {
  return new BufferFullError(
    `bufferMemory (${bufferMemory} bytes) is full of unacknowledged records. ${detail} ` +
      'The record was not sent. Send more slowly, or raise bufferMemory.',
  );
}
