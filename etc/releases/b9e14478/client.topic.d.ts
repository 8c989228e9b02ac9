import type { ConsumerMessage } from './consumer.js';
import type { DeduplicatorOptions } from './consumer-dedup.js';
import type { OutboxRecord } from './outbox.js';
import type { RecordBytes } from './producer-core.js';
import type { SchemaResult } from './consumer.js';
import type { ValueSchema } from './consumer.js';
export declare interface AnyTopicDefinition<Name extends string = string, Event = unknown> extends ValueSchema<Event> {
    readonly name: Name;
}
export declare interface CodecContext {
    readonly topic: string;
    readonly headers: Record<string, Buffer | string | undefined>;
}
export declare function defineTopic<const Name extends string, Events extends EventSchemas>(name: Name, options: DefineTopicOptions<Events>): TopicDefinition<Name, Events>;
export declare function defineTopic<const Name extends string, Events extends EventSchemas, const TypeOption extends TypeSource | undefined = undefined, Tombstones extends 'skip' | 'handle' = 'skip'>(name: Name, options: DefineTopicOptions<Events, TypeOption, Tombstones, EventsWith<NoInfer<Events>, NoInfer<TypeOption>>>): TopicDefinition<Name, Events, TypeOption, EventsWith<Events, TypeOption> | (Tombstones extends 'handle' ? null : never)>;
export declare interface DefineTopicOptions<Events extends EventSchemas, TypeOption extends TypeSource | undefined = undefined, Tombstones extends 'skip' | 'handle' = 'skip', Event = EventUnion<NoInfer<Events>>> {
    readonly events: Events;
    readonly key?: ((event: Event) => string | number | Uint8Array | null) | undefined;
    readonly codec?: TopicCodec | undefined;
    readonly type?: TypeOption | undefined;
    readonly dedup?: TopicDedup | undefined;
    readonly tombstones?: Tombstones | undefined;
    readonly sendAsGiven?: boolean | undefined;
}
export declare type EventFields<Fields> = Fields extends {
    readonly type: unknown;
} ? Omit<Fields, 'type'> : Fields;
export declare type EventOf<Topic> = Topic extends AnyTopicDefinition<string, infer Event> ? Event : never;
export declare type EventOptions = Omit<OutgoingEvent, 'topic' | 'value' | 'headers' | 'at'> & {
    readonly headers?: OutgoingEvent['headers'] | Readonly<Record<string, RecordBytes | readonly RecordBytes[] | undefined>>;
    readonly at?: OutgoingEvent['at'] | string;
};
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
export declare type EventsWith<Events extends EventSchemas, TypeOption> = {
    [Type in keyof Events & string]: TypeOption extends undefined | {
        readonly jsonPointer: '/type';
    } ? Tagged<Type, FieldsOf<Events[Type], 'output'>> : TypeOption extends false ? FieldsOf<Events[Type], 'output'> : TaggedUnlessOwn<Type, FieldsOf<Events[Type], 'output'>>;
}[keyof Events & string];
export declare type EventUnion<Events extends EventSchemas> = {
    [Type in keyof Events & string]: Tagged<Type, FieldsOf<Events[Type], 'output'>>;
}[keyof Events & string];
export declare type FieldsOf<Schema extends EventSchema, Side extends 'input' | 'output'> = NonNullable<Schema['~standard']['types']> extends Readonly<Record<Side, infer Fields>> ? unknown extends Fields ? object : Fields : object;
declare interface OutgoingEvent extends Omit<OutboxRecord, 'value' | 'at'> {
    readonly at?: Exclude<OutboxRecord['at'], string>;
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
export declare type TaggedUnlessOwn<Type, Fields> = Fields extends unknown ? 'type' extends keyof {
    [Name in keyof Fields as string extends Name ? never : Name]: 0;
} ? Fields : Tagged<Type, Fields> : never;
export declare interface TopicCodec {
    encode?(value: object, context: CodecContext): Uint8Array | string | PromiseLike<Uint8Array | string>;
    decode?(bytes: Buffer, context: CodecContext): unknown;
}
export declare type TopicDedup = Pick<DeduplicatorOptions<never, ConsumerMessage & {
    readonly decodedValue?: unknown;
}>, 'key' | 'tenant' | 'fingerprint'>;
export declare interface TopicDefinition<Name extends string, Events extends EventSchemas, TypeOption = undefined, Event = EventUnion<Events>> extends AnyTopicDefinition<Name, Event> {
    event<Type extends keyof Events & string>(type: Type, value: TypeOption extends undefined ? EventFields<FieldsOf<Events[NoInfer<Type>], 'input'>> : FieldsOf<Events[NoInfer<Type>], 'input'>, options?: EventOptions): OutgoingEvent;
}
export declare type TypeSource = {
    readonly header: string;
} | {
    readonly jsonPointer: string;
} | false;
export { }
