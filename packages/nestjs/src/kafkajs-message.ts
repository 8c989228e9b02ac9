import { isUtf8 } from 'node:buffer';
import type { ConsumerMessage } from '@sendonce/consumer';

type Headers = Record<string, Buffer | null | (Buffer | null)[]>;

/** As in kafkajs, the values of a repeated header form an array. */
function headersOf({ headers }: ConsumerMessage<unknown>): Headers {
  const byName = Map.groupBy(headers, ([name]) => name);
  return Object.fromEntries(
    Array.from(byName, ([name, all]) => [name, all.length === 1 ? all[0]![1] : all.map(([, value]) => value)]),
  );
}

/** The message in the form that Nest's parser expects from kafkajs. */
export function asKafkajsMessage(
  message: ConsumerMessage<unknown>,
  topic: string,
): { readonly headers: Headers; readonly [field: string]: unknown } {
  const { partition, key, value, offset, timestamp } = message;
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
