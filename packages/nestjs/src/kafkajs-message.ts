import { isUtf8 } from 'node:buffer';
import { type ConsumerMessage, originalPositionOf } from '@sendonce/consumer';

type Headers = Record<string, Buffer | null | (Buffer | null)[]>;

/** As in kafkajs, the values of a repeated header form an array. */
function headersOf({ headers }: ConsumerMessage<unknown>): Headers {
  const byName = Map.groupBy(headers, ([name]) => name);
  return Object.fromEntries(
    Array.from(byName, ([name, all]) => [name, all.length === 1 ? all[0]![1] : all.map(([, value]) => value)]),
  );
}

/** The message in the form that Nest's parser expects from kafkajs. One from a retry topic has its original position. */
export function asKafkajsMessage(message: ConsumerMessage<unknown>): {
  readonly topic: string;
  readonly partition: number;
  readonly headers: Headers;
  readonly [field: string]: unknown;
} {
  const { key, value } = message;
  // The message shows whether it is a retry. The failure policy does not list a former retry topic.
  const isRetry = (message.sourceTopic ?? message.topic) !== message.topic;
  const delays = isRetry ? [{ topic: message.topic, afterMs: 0 }] : [];
  const { topic, partition, offset, timestamp } = originalPositionOf(message, delays);
  const position = { topic, partition, offset: String(offset), timestamp: String(timestamp), attributes: 0 };
  return { ...position, key, value, headers: headersOf(message) };
}

/** What `KafkaContext.getMetadata()` returns: the headers that have one text value. */
export function metadataOf(headers: Headers): Record<string, string> {
  return Object.fromEntries(
    Object.entries(headers).flatMap(([name, value]) =>
      Buffer.isBuffer(value) && isUtf8(value) ? [[name, String(value)]] : [],
    ),
  );
}
