import type { ConsumerMessage, SchemaResult, ValueSchema } from '@sendonce/consumer';
import type { DeduplicatorOptions } from '@sendonce/consumer-dedup';
import type { RecordBytes } from '@sendonce/producer-core';
import type { OutgoingEvent } from '../model/event.ts';
import type { CodecContext } from '../model/wire-format.ts';

/** A Standard Schema (https://standardschema.dev) for the fields of an event, other than `type`. */
export interface EventSchema {
  readonly '~standard': {
    readonly version: 1;
    readonly validate: (value: unknown) => SchemaResult<object> | Promise<SchemaResult<object>>;
    readonly types?: { readonly input: unknown; readonly output: object } | undefined;
  };
}

/** By event type. */
export type EventSchemas = Readonly<Record<string, EventSchema>>;

/** What a schema accepts or returns. Declaring that is optional. */
export type FieldsOf<Schema extends EventSchema, Side extends 'input' | 'output'> =
  NonNullable<Schema['~standard']['types']> extends Readonly<Record<Side, infer Fields>>
    ? unknown extends Fields
      ? object
      : Fields
    : object;

/** The events of these schemas, which `type` tells apart. */
export type EventUnion<Events extends EventSchemas> = {
  [Type in keyof Events & string]: Tagged<Type, FieldsOf<Events[Type], 'output'>>;
}[keyof Events & string];

/** The events of these schemas with this option `type`. */
export type EventsWith<Events extends EventSchemas, TypeOption> = {
  [Type in keyof Events & string]: TypeOption extends undefined | { readonly jsonPointer: '/type' }
    ? Tagged<Type, FieldsOf<Events[Type], 'output'>>
    : TypeOption extends false
      ? FieldsOf<Events[Type], 'output'>
      : TaggedUnlessOwn<Type, FieldsOf<Events[Type], 'output'>>;
}[keyof Events & string];

/** Distributes over a schema that is a union. Unlike an intersection, it also suits `Record<string, never>`, the type of an empty object. */
export type Tagged<Type, Fields> =
  Fields extends Readonly<Record<string, never>>
    ? string extends keyof Fields
      ? { readonly type: Type }
      : { readonly type: Type } & Fields
    : { readonly type: Type } & Fields;

/** A payload's own `type` is kept. */
export type TaggedUnlessOwn<Type, Fields> = Fields extends unknown
  ? 'type' extends keyof { [Name in keyof Fields as string extends Name ? never : Name]: 0 }
    ? Fields
    : Tagged<Type, Fields>
  : never;

/** What `event` takes for a schema. `type` may be left out even if the schema declares it. */
export type EventFields<Fields> = Fields extends { readonly type: unknown } ? Omit<Fields, 'type'> : Fields;

/** Where a record has its event type. `false`: nowhere, since the topic has one kind of event. */
export type TypeSource = { readonly header: string } | { readonly jsonPointer: string } | false;

/** Converts between a schema's input and a record's value. It never sees a tombstone. */
export interface TopicCodec {
  /** Without it, the topic can only be read. */
  encode?(value: object, context: CodecContext): Uint8Array | string | PromiseLike<Uint8Array | string>;
  /** May be async. Without it, values are read as JSON. */
  decode?(bytes: Buffer, context: CodecContext): unknown;
}

/** The options of `dedup` that can differ between a group's topics. */
export type TopicDedup = Pick<
  DeduplicatorOptions<never, ConsumerMessage & { readonly decodedValue?: unknown }>,
  'key' | 'tenant' | 'fingerprint'
>;

export interface DefineTopicOptions<
  Events extends EventSchemas,
  TypeOption extends TypeSource | undefined = undefined,
  Tombstones extends 'skip' | 'handle' = 'skip',
  Event = EventUnion<NoInfer<Events>>,
> {
  /** A schema for each event type. */
  readonly events: Events;
  /**
   * The record key of an event. Events with one key stay in order.
   * @defaultValue none
   */
  readonly key?: ((event: Event) => string | number | Uint8Array | null) | undefined;
  /**
   * The format of the values.
   * @defaultValue JSON
   */
  readonly codec?: TopicCodec | undefined;
  /**
   * Where the event type is read and written.
   * @defaultValue `{ jsonPointer: '/type' }`
   */
  readonly type?: TypeOption | undefined;
  /**
   * Overrides the consumer's options for this topic. A header that is the key is also written.
   * @defaultValue `{}`
   */
  readonly dedup?: TopicDedup | undefined;
  /**
   * With `'handle'`, a handler gets a tombstone as the value `null`.
   * @defaultValue none: a tombstone is invalid
   */
  readonly tombstones?: Tombstones | undefined;
}

/** The other fields of an event to publish, such as `idempotencyKey` and `headers`. */
export type EventOptions = Omit<OutgoingEvent, 'topic' | 'value' | 'headers' | 'at'> & {
  /** Those that are `undefined` are left out. */
  readonly headers?:
    | OutgoingEvent['headers']
    | Readonly<Record<string, RecordBytes | readonly RecordBytes[] | undefined>>;
  /** When to publish it. */
  readonly at?: OutgoingEvent['at'] | string;
};

/** A topic with any events. It is also the schema of its values, for the option `decode`. */
export interface AnyTopicDefinition<Name extends string = string, Event = unknown> extends ValueSchema<Event> {
  readonly name: Name;
}

/** The result of `defineTopic`. */
export interface TopicDefinition<
  Name extends string,
  Events extends EventSchemas,
  TypeOption = undefined,
  Event = EventUnion<Events>,
> extends AnyTopicDefinition<Name, Event> {
  /**
   * An event to pass to `publish`.
   * @throws {ConfigError} if it is invalid. With an asynchronous schema, `publish` rejects instead.
   */
  event<Type extends keyof Events & string>(
    type: Type,
    value: TypeOption extends undefined
      ? EventFields<FieldsOf<Events[NoInfer<Type>], 'input'>>
      : FieldsOf<Events[NoInfer<Type>], 'input'>,
    options?: EventOptions,
  ): OutgoingEvent;
}

/** The events of a topic: `EventOf<typeof orders>`. */
export type EventOf<Topic> = Topic extends AnyTopicDefinition<string, infer Event> ? Event : never;

/** The option `topics` without definitions. */
export type TopicNames = string | RegExp | readonly (string | RegExp)[];

/** The option `topics`. */
export type Subscription = TopicNames | AnyTopicDefinition | readonly (string | RegExp | AnyTopicDefinition)[];

/** What a handler of these topics gets. Names and patterns have values of the type `Value`. */
export type MessageOf<Topics extends Subscription, Value = Buffer | null> = [Topics] extends [TopicNames]
  ? ConsumerMessage<Value>
  : MessageOfEntry<Topics extends readonly (infer Entry)[] ? Entry : Topics, Value>;

/** A member of the union, which `sourceTopic` tells apart. */
export type MessageOfEntry<Entry, Value> =
  Entry extends AnyTopicDefinition<infer Name, infer Event>
    ? ConsumerMessage<Event> & { readonly sourceTopic: Name }
    : ConsumerMessage<Value> & { readonly sourceTopic: Entry extends string ? Entry : string };
