import type { SchemaResult } from '@sendonce/consumer';
import type { RecordFormat } from '@sendonce/consumer/internal';
import { SendonceError, withSummary } from '@sendonce/foundation';
import { andThen, fieldsOf, isFields } from './event-fields.ts';
import type { Topic } from './topic-options.ts';
import { fieldAt } from './type-location.ts';
import type { EventSchema } from './types.ts';

type Result = SchemaResult<object>;

/** Returns the rules and the decoder with which a consumer reads the topic's records. */
export function recordFormatOf(topic: Topic): RecordFormat {
  const { codec, location, dedup, tombstones } = topic;
  /** Maps each validated event to what the codec decoded, so that the deduplicator can see the value before the schema changed it. */
  const payloads = new WeakMap<object, unknown>();
  const payloadOf = codec.decode && ((event: unknown) => payloads.get(event as object) ?? null);
  return {
    rules: { ...dedup, tombstones, typeHeader: location.header, payloadOf },
    readerFor(bytes, context) {
      const type = location.header && context.headers.get(location.header)?.toString();
      // This throws for an unknown event type before the codec runs, since the codec may be unable to read such an event.
      if (type && bytes !== null) schemaFor(topic, type);
      if (codec.decode === undefined || bytes === null) return { validate: (json) => readEvent(topic, json, type) };
      const headers = Object.fromEntries(context.headers.flatMap(([name, value]) => (value ? [[name, value]] : [])));
      return {
        parse: () => codec.decode!(bytes, { topic: context.topic, headers }),
        validate: (payload) =>
          andThen(readEvent(topic, isFields(payload) ? fieldsOf(payload) : payload, type), (result) => {
            if (result.issues === undefined) payloads.set(result.value, payload);
            return result;
          }),
      };
    },
  };
}

/**
 * Validates a decoded value with the schema of its event type, and returns the event that the handler gets.
 * @throws {SendonceError} `UNKNOWN_EVENT_TYPE`, which makes the consumer wait for a release that knows the type.
 */
export function readEvent(topic: Topic, value: unknown, typeInHeader?: string): Result | Promise<Result> {
  const { name, schemas, location } = topic;
  const { header, path } = location;
  const type = header ? typeInHeader : path ? fieldAt(value, path) : schemas.keys().next().value;
  if (!isFields(value) || typeof type !== 'string' || type === '') {
    const where = header ? ` with its type in the header ${header}` : path ? ' with its type as text' : '';
    const hint = value === null ? " (for tombstones, set tombstones: 'skip' or 'handle' in defineTopic)" : '';
    return { issues: [{ message: `an event of "${name}" must be an object${where}${hint}`, path }] };
  }
  const schema = schemaFor(topic, type);
  return andThen(location.validate(schema, type, location.inputOf(value)), (result): Result | Promise<Result> =>
    result.issues === undefined
      ? andThen(location.eventOf(schema, type, result.value), (event) => ({ value: event }))
      : result,
  );
}

function schemaFor(topic: Topic, type: string): EventSchema {
  const { name, schemas } = topic;
  const schema = schemas.get(type);
  if (schema !== undefined) return schema;
  throw withSummary(
    new SendonceError(
      `Waiting for a release that knows the event type ${JSON.stringify(type.slice(0, 100))} of topic "${name}". Add it to defineTopic and deploy, or set unknownTypes: 'skip' if this consumer reads only some types.`,
      { code: 'UNKNOWN_EVENT_TYPE', retriable: true },
    ),
  );
}
