import type { SchemaResult } from '@sendonce/consumer';
import { ConfigError, isTopicName, log, runProbes, SendonceError } from '@sendonce/kafka-protocol/common';
import { callback, checkFields, fail, isPlainObject, optional } from '@sendonce/kafka-protocol/option-reader';
import type { OutgoingEvent } from '../model/event.ts';
import { jsonOf } from '../model/json.ts';
import { validating } from '../model/validating.ts';
import { andThen, type Fields, isFields, validateFields, withType } from './event-fields.ts';
import { sentFields } from './sent-fields.ts';
import type { AnyTopicDefinition, DefineTopicOptions, EventSchema, EventSchemas, TopicDefinition } from './types.ts';

interface Topic {
  readonly name: string;
  readonly schemas: ReadonlyMap<string, EventSchema>;
  readonly key: ((event: object) => unknown) | undefined;
  readonly warnedTypes: Set<string>;
}

/** From the global registry, since the module that defines a topic may have its own copy of this package. */
const definitionMark = Symbol.for('sendonce.topic-definition');

/**
 * Describes a topic's events, for its producers and consumers to share. Their values are JSON objects with a `type`.
 * @throws {ConfigError} naming the invalid option.
 */
export function defineTopic<const Name extends string, Events extends EventSchemas>(
  name: Name,
  options: DefineTopicOptions<Events>,
): TopicDefinition<Name, Events> {
  if (typeof name !== 'string' || !isTopicName(name))
    fail('name', 'a topic name of at most 249 letters, digits, ".", "_" and "-"', name);
  checkFields('defineTopic', options, ['key', 'events']);
  const key = optional(callback<(event: object) => unknown>('(event) => event.id'))(options.key, 'key');
  const topic: Topic = { name, schemas: readSchemas(options.events), key, warnedTypes: new Set() };
  const definition = {
    name,
    event: (type: string, value: unknown, given: unknown = {}) => newEvent(topic, type, value, given),
    '~standard': { version: 1, vendor: 'sendonce', validate: (value: unknown) => readEvent(topic, value) },
    [definitionMark]: true,
  };
  return Object.freeze(definition) as TopicDefinition<Name, Events>;
}

export function isTopicDefinition(given: unknown): given is AnyTopicDefinition {
  return isFields(given) && definitionMark in given;
}

function readSchemas(events: EventSchemas): ReadonlyMap<string, EventSchema> {
  if (!isPlainObject(events) || '~standard' in events || Object.keys(events).length === 0)
    fail('events', 'an object with a schema for each event type', events);
  for (const [type, schema] of Object.entries(events)) {
    if (typeof schema?.['~standard']?.validate !== 'function')
      fail(`events.${type}`, 'a Standard Schema, such as one from Zod or Valibot', schema);
  }
  return new Map(Object.entries(events));
}

function newEvent(topic: Topic, type: string, value: unknown, options: unknown): OutgoingEvent {
  const schema = topic.schemas.get(type);
  if (schema === undefined)
    fail('type', `an event type of "${topic.name}" (${[...topic.schemas.keys()].join(', ')})`, type);
  if (!isFields(options) || 'topic' in options || 'value' in options)
    fail('options', 'an object without topic and value', options);
  const invalid = (problem: string): ConfigError =>
    new ConfigError(`The event "${type}" of topic "${topic.name}" is invalid: ${problem}. Nothing was published.`, [
      'value',
    ]);
  // Consumers apply the schema to the JSON. So that is what is validated, and what is sent is the schema's input, not its output.
  const json: unknown = JSON.parse(jsonOf(value) ?? 'null');
  if (!isFields(json)) throw invalid('its value must be an object');
  const { type: ownType = type, ...fields } = json;
  if (ownType !== type) throw invalid('the field "type" holds the event type, so rename yours');
  const sending = runProbes(sentFields(fields, invalid), (input) => validateFields(schema, type, input as Fields));
  const content = andThen(sending, (sent) => {
    if (sent.varying !== null) warnOfVarying(topic, type, sent.varying);
    return {
      key: options.key === undefined ? keyOf(topic, withType(type, sent.output)) : options.key,
      value: { type, ...sent.fields },
    };
  });
  const event = { ...options, topic: topic.name };
  return (
    content instanceof Promise ? { ...event, value: validating(content) } : { ...event, ...content }
  ) as OutgoingEvent;
}

/** A definition belongs to no client, so this is a process warning. */
function warnOfVarying({ name, warnedTypes }: Topic, type: string, field: string): void {
  if (warnedTypes.has(type)) return;
  warnedTypes.add(type);
  const message = `Each reader of the event "${type}" of topic "${name}" will see another ${JSON.stringify(field)}: the schema computes it anew, and does not accept the result as its input. If it is a default, pass the field to event().`;
  log(undefined, 'warn', message, { code: 'SENDONCE_VALUE_VARIES', topic: name });
}

function keyOf({ key: read }: Topic, event: object): string | Uint8Array | null {
  const key = read === undefined ? null : read(event);
  if (typeof key === 'string' || key === null || key instanceof Uint8Array) return key;
  // Without its key, an event would silently lose its order.
  return Number.isFinite(key) ? String(key) : fail('key', 'a function that returns text, a number, bytes or null', key);
}

/** @throws {SendonceError} `UNKNOWN_EVENT_TYPE`, for which the consumer waits. */
function readEvent({ name, schemas }: Topic, value: unknown): SchemaResult<object> | Promise<SchemaResult<object>> {
  const { type, ...fields }: Fields = isFields(value) ? value : {};
  if (typeof type !== 'string' || type === '')
    return { issues: [{ message: `an event of "${name}" must be an object with its type as text`, path: ['type'] }] };
  const schema = schemas.get(type);
  if (schema === undefined) {
    throw new SendonceError(
      `Waiting for a release that knows the event type ${JSON.stringify(type.slice(0, 100))} of topic "${name}". Add it to defineTopic and deploy, or set unknownTypes: 'skip' if this consumer reads only some types.`,
      { code: 'UNKNOWN_EVENT_TYPE', retriable: true },
    );
  }
  return andThen(validateFields(schema, type, fields), (result) =>
    result.issues === undefined ? { value: withType(type, result.value) } : result,
  );
}
