/** Validates the arguments of a consumer's methods, with kafkajs's texts. */

import { isRegExp } from 'node:util/types';
import type {
  ConsumerRunConfig,
  ConsumerSubscribeTopic,
  ConsumerSubscribeTopics,
  TopicPartitionOffset,
  TopicPartitionOffsetAndMetadata,
} from 'kafkajs-original';
import { checkLengths, nonRetriable } from '../errors.ts';
import { unknownOptionCheck } from '../unknown-options.ts';

export interface TopicSelection {
  readonly topic: string;
  /** All if omitted. */
  readonly partitions?: readonly number[];
}

/** The offsets that stand for the ends of the log in `seek`. */
export const logEnds: ReadonlyMap<number, 'earliest' | 'latest'> = new Map([
  [-2, 'earliest'],
  [-1, 'latest'],
]);

const checkSubscribe = unknownOptionCheck('subscribe()', ['topic', 'topics', 'fromBeginning']);
const runOptions = [
  ...['autoCommit', 'autoCommitInterval', 'autoCommitThreshold', 'eachBatchAutoResolve'],
  ...['partitionsConsumedConcurrently', 'eachBatch', 'eachMessage'],
];
const checkRun = unknownOptionCheck('run()', runOptions);

/** A copy that includes inherited options, such as the methods of a class. */
export function readRunConfig(given: ConsumerRunConfig): ConsumerRunConfig {
  checkRun(given);
  return Object.fromEntries(runOptions.map((name) => [name, Reflect.get(given, name)]));
}

export function readSubscription(
  given: ConsumerSubscribeTopic | ConsumerSubscribeTopics,
): readonly (string | RegExp)[] {
  checkSubscribe(given);
  const { topic, topics } = given as Partial<ConsumerSubscribeTopic & ConsumerSubscribeTopics>;
  if (!topic && !topics) throw nonRetriable('Missing required argument "topics"');
  if (topics != null && !Array.isArray(topics)) throw nonRetriable('Argument "topics" must be an array');
  const all = topics ?? [topic!];
  for (const each of all) {
    if (typeof each !== 'string' && !isRegExp(each))
      throw nonRetriable(`Invalid topic ${each} (${typeof each}), the topic name has to be a String or a RegExp`);
  }
  return all;
}

function readPosition({ topic, partition, offset }: TopicPartitionOffset, lowest: number): TopicPartitionOffset {
  if (!topic) throw nonRetriable(`Invalid topic ${topic}`);
  if (!Number.isInteger(Number(partition)))
    throw nonRetriable(`Invalid partition, expected a number received ${partition}`);
  const digits = /^\s*(-?\d{1,19})\s*$/.exec(String(offset))?.[1];
  if (digits === undefined) throw nonRetriable(`Invalid offset, expected a long received ${offset}`);
  if (Number(digits) < lowest) throw nonRetriable('Offset must not be a negative number');
  return { topic, partition: Number(partition), offset: digits };
}

export const readSeek = (given: TopicPartitionOffset): TopicPartitionOffset => readPosition(given, -2);

export function readCommit(given: TopicPartitionOffsetAndMetadata): TopicPartitionOffsetAndMetadata {
  const position = readPosition(given, 0);
  const { metadata = null } = given;
  if (metadata !== null && typeof metadata !== 'string')
    throw nonRetriable(`Invalid offset metadata, expected string or null, received ${metadata}`);
  checkLengths({ topic: position.topic, metadata });
  return { ...position, metadata };
}

export function checkSelections(selections: readonly TopicSelection[], verb: 'pause' | 'resume'): void {
  for (const selection of selections) {
    if (!selection?.topic) throw nonRetriable(`Invalid topic ${selection}`);
    const { partitions = [] } = selection;
    if (!Array.isArray(partitions) || partitions.some((each) => Number.isNaN(Number(each))))
      throw nonRetriable(`Array of valid partitions required to ${verb} specific partitions instead of ${partitions}`);
  }
}
