import { isOutage, markAsOutage } from '@sendonce/consumer/internal';
import { ConfigError, reasonOf, SendonceError } from '@sendonce/foundation';
import { headerPairs } from '@sendonce/kafka-protocol/record-batch';
import { snapshotOf } from '@sendonce/outbox/internal';
import { checkRecord } from '@sendonce/producer-core/transport';
import { definedHeaders, type OutgoingEvent, unencoded } from '../model/event.ts';
import { type CodecContext, wireFormatOf } from '../model/wire-format.ts';
import { copyOf } from '../typed-topics/event-fields.ts';

/**
 * Applies the codec of the event's topic. This happens in `publish` and not in `event()`, so that the same event can be published again
 * after an outage of a service that the codec needs.
 * @throws {ConfigError | SendonceError} if the codec refuses the event, or `ENCODER_UNAVAILABLE`.
 */
export async function encoded(event: OutgoingEvent): Promise<OutgoingEvent> {
  const { encode, typeHeader } = wireFormatOf(event) ?? {};
  if (encode === undefined) return event;
  const { topic } = event;
  const given = definedHeaders(event.headers ?? []);
  checkRecord({ topic, value: null, headers: given });
  // The schema ID header is dropped: if it was copied from another record, it would override the ID that the codec writes into the value.
  const pairs = headerPairs(given).filter(([name]) => name !== '__value_schema_id');
  const before: CodecContext['headers'] = Object.fromEntries(
    [...pairs, ...(typeHeader ? [typeHeader] : [])].map(([name, value]) => [
      name,
      value instanceof Uint8Array ? Buffer.from(value) : (value ?? undefined),
    ]),
  );
  const headers = { ...before };
  try {
    // The codec gets a copy, since it may change the value that it is given, as Confluent's field encryption does.
    const result = encode(copyOf(event.value as object), { topic, headers });
    // The bytes are copied before any `await`, because the codec may reuse its buffer for the next event.
    const value = snapshotOf(result instanceof Uint8Array ? result : await result);
    if (typeof value !== 'string' && !(value instanceof Uint8Array))
      throw new TypeError('encode must return text or bytes');
    const isKept = ([name]: readonly [string, unknown]): boolean => headers[name] === before[name];
    const changed = Object.entries(headers).filter((pair) => !isKept(pair)) as [string, Buffer | string][];
    const own = [...pairs.filter(isKept), ...snapshotOf(changed)];
    return Object.assign({ ...event, value, headers: own }, { [unencoded]: event.value });
  } catch (cause) {
    const what = `The codec of topic "${topic}" failed: ${reasonOf(cause)}. Nothing was published.`;
    if (!isOutage(cause)) throw new ConfigError(what, ['value'], { cause });
    const advice = 'It needs a service that is unavailable, such as a schema registry. Try again later.';
    const outage = new SendonceError(`${what} ${advice}`, { code: 'ENCODER_UNAVAILABLE', retriable: true, cause });
    markAsOutage(outage, 0);
    throw outage;
  }
}
