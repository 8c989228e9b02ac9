import type { OutboxRecord } from './outbox.js';
import type { RecordBytes } from './producer-core.js';
import type { SchemaResult } from './consumer.js';
import type { ValueSchema } from './consumer.js';
export declare interface AnyTopicDefinition<Name extends string = string, Event = unknown> extends ValueSchema<Event> {
    readonly name: Name;
}
export declare function defineTopic<const Name extends string, Events extends EventSchemas>(name: Name, options: DefineTopicOptions<Events>): TopicDefinition<Name, Events>;
export declare interface DefineTopicOptions<Events extends EventSchemas> {
    readonly events: Events;
    readonly key?: ((event: EventUnion<NoInfer<Events>>) => string | number | Uint8Array | null) | undefined;
}
export declare type EventFields<Fields> = Fields extends {
    readonly type: unknown;
} ? Omit<Fields, 'type'> : Fields;
export declare type EventOf<Topic> = Topic extends AnyTopicDefinition<string, infer Event> ? Event : never;
export declare type EventOptions = Omit<OutgoingEvent, 'topic' | 'value'>;
export declare interface EventSchema {
    readonly '~standard': {
        readonly version: 1;
        readonly validate: (value: unknown) => SchemaResult<object> | Promise<SchemaResult<object>>;
        readonly types?: {
            readonly input: unknown;
            readonly output: object;
        } | undefined;
    };
}
export declare type EventSchemas = Readonly<Record<string, EventSchema>>;
export declare type EventUnion<Events extends EventSchemas> = {
    [Type in keyof Events & string]: Tagged<Type, FieldsOf<Events[Type], 'output'>>;
}[keyof Events & string];
export declare type FieldsOf<Schema extends EventSchema, Side extends 'input' | 'output'> = NonNullable<Schema['~standard']['types']> extends Readonly<Record<Side, infer Fields>> ? unknown extends Fields ? object : Fields : object;
declare interface OutgoingEvent extends Omit<OutboxRecord, 'value'> {
    readonly value: RecordBytes | object | number | boolean;
    readonly idempotencyKey?: string | undefined;
}
export declare type Tagged<Type, Fields> = Fields extends Readonly<Record<string, never>> ? string extends keyof Fields ? {
    readonly type: Type;
} : {
    readonly type: Type;
} & Fields : {
    readonly type: Type;
} & Fields;
export declare interface TopicDefinition<Name extends string, Events extends EventSchemas> extends AnyTopicDefinition<Name, EventUnion<Events>> {
    event<Type extends keyof Events & string>(type: Type, value: EventFields<FieldsOf<Events[NoInfer<Type>], 'input'>>, options?: EventOptions): OutgoingEvent;
}
export { }
