import { isFields } from './event-fields.ts';
import { newEvent } from './new-event.ts';
import { readEvent, recordFormatOf } from './read-event.ts';
import { readTopic } from './topic-options.ts';
import type {
  AnyTopicDefinition,
  DefineTopicOptions,
  EventSchemas,
  EventsWith,
  TopicDefinition,
  TypeSource,
} from './types.ts';

/**
 * The property in which a topic definition keeps its decoder and rules for the consumer. The symbol is global, since a topic may be defined
 * with another copy of this package.
 */
const definitionMark = Symbol.for('sendonce.topic-definition');
/** The property from which the `sendonce` command learns where a record has its event type. */
const typePlaceMark = Symbol.for('sendonce.type-place');

/**
 * Describes a topic's events, for its publishers and consumers to share. By default, an event's value is a JSON object with a `type`.
 * @throws {ConfigError} naming the invalid option.
 * @see docs/reference/typed-values.md
 * @example
 * ```ts
 * import { defineTopic } from 'sendonce';
 * import { z } from 'zod';
 *
 * const orders = defineTopic('orders', {
 *   events: { placed: z.object({ id: z.string(), total: z.number() }) },
 *   key: (event) => event.id,
 * });
 *
 * await sendonce.publish(orders.event('placed', { id: 'order-1', total: 20 }));
 * ```
 */
export function defineTopic<const Name extends string, Events extends EventSchemas>(
  name: Name,
  options: DefineTopicOptions<Events>,
): TopicDefinition<Name, Events>;
/** Describes a topic that sets `type` or `tombstones`. This overload exists because those options change what a handler receives. */
export function defineTopic<
  const Name extends string,
  Events extends EventSchemas,
  const TypeOption extends TypeSource | undefined = undefined,
  Tombstones extends 'skip' | 'handle' = 'skip',
>(
  name: Name,
  options: DefineTopicOptions<Events, TypeOption, Tombstones, EventsWith<NoInfer<Events>, NoInfer<TypeOption>>>,
): TopicDefinition<
  Name,
  Events,
  TypeOption,
  EventsWith<Events, TypeOption> | (Tombstones extends 'handle' ? null : never)
>;
export function defineTopic(name: string, options: object): object {
  const topic = readTopic(name, options as never);
  const definition = {
    name,
    event: (type: string, value: unknown, given: unknown = {}) => newEvent(topic, type, value, given),
    '~standard': { version: 1, vendor: 'sendonce', validate: (value: unknown) => readEvent(topic, value) },
    [definitionMark]: recordFormatOf(topic),
    [typePlaceMark]: { header: topic.location.header, path: topic.location.path, types: [...topic.schemas.keys()] },
  };
  return Object.freeze(definition);
}

export function isTopicDefinition(given: unknown): given is AnyTopicDefinition {
  return isFields(given) && definitionMark in given;
}
