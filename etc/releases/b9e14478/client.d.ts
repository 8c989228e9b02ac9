import type { AddOptions } from './outbox.js';
import { AnyLogger } from './kafka-protocol.common.js';
import type { AnyRedisClient } from './consumer-dedup.redis.js';
import type { BatchMarks } from './consumer.js';
import type { ClientOf } from './consumer-dedup.postgres.js';
import { ConfigError } from './kafka-protocol.common.js';
import { Consumer } from './consumer.js';
import type { ConsumerHealth } from './consumer.js';
import type { ConsumerHooks } from './consumer.js';
import { ConsumerMessage } from './consumer.js';
import type { ConsumerOptions } from './consumer.js';
import type { DedupHooks } from './consumer-dedup.js';
import type { DeduplicatorOptions } from './consumer-dedup.js';
import { ErrorCode } from './kafka-protocol.common.js';
import type { FailureAction } from './consumer.js';
import { joined } from './postgres.js';
import { joinedPrisma } from './postgres.js';
import type { KafkaTransportOptions } from './transport-kafka.js';
import type { LeaseBatchContext } from './consumer-dedup.js';
import type { LeaseContext } from './consumer-dedup.js';
import type { LeaseStore } from './consumer-dedup.js';
import type { MessageContext } from './consumer.js';
import type { Outbox } from './outbox.js';
import type { OutboxClient } from './outbox.js';
import type { OutboxHooks } from './outbox.js';
import type { OutboxOptions } from './outbox.js';
import type { OutboxPGlite } from './outbox.js';
import type { OutboxPool } from './outbox.js';
import type { OutboxRecord } from './outbox.js';
import type { OutboxRelay } from './outbox.js';
import { outside } from './postgres.js';
import type { PGliteDatabaseLike } from './consumer-dedup.postgres.js';
import type { PGliteTransaction } from './consumer-dedup.postgres.js';
import type { PostgresPool } from './consumer-dedup.postgres.js';
import type { PostgresPoolOptions } from './consumer-dedup.postgres.js';
import type { PostgresStoreOptions } from './consumer-dedup.postgres.js';
import { prismaPool } from './consumer-dedup.postgres.js';
import type { Producer } from './producer-core.js';
import type { ProducerHealth } from './producer-core.js';
import type { ProducerHooks } from './producer-core.js';
import type { ProducerOptions } from './producer-core.js';
import { ProtocolTransport } from './kafka-protocol.transport.js';
import type { RecordBytes } from './producer-core.js';
import type { Redactor } from './consumer.js';
import type { RedisClient } from './consumer-dedup.redis.js';
import type { RedisStoreOptions } from './consumer-dedup.redis.js';
import type { RelayHealth } from './outbox.js';
import type { RelayOptions } from './outbox.js';
import { SaslPassword } from './transport-kafka.js';
import type { SaslPasswordParameter } from './transport-kafka.js';
import type { SchemaResult } from './consumer.js';
import { SendonceError } from './kafka-protocol.common.js';
import { transactionPool } from './consumer-dedup.postgres.js';
import { typeormManager } from './consumer-dedup.postgres.js';
import { UnprocessableError } from './consumer.js';
import type { ValueSchema } from './consumer.js';
import { WarningCode } from './kafka-protocol.common.js';
import { withPrisma } from './consumer-dedup.postgres.js';
export declare interface AnyTopicDefinition<Name extends string = string, Event = unknown> extends ValueSchema<Event> {
    readonly name: Name;
}
export declare type BatchContext<Sql = SqlClient, Store extends KeyStore = 'postgres'> = CommonContext<Sql, Store, LeaseBatchContext>;
export declare type Call = <T>(name: string, work: (context: HttpCallContext) => T | PromiseLike<T>, options?: CallOptions<NoInfer<T>>) => Promise<Recorded<T>>;
export declare interface CallContext {
    readonly idempotencyKey: string;
    readonly signal: AbortSignal;
}
export declare interface CallOptions<T = any> {
    readonly timeoutMs?: number | undefined;
    readonly maxWaitMs?: number | undefined;
    readonly recover?: ((context: HttpCallContext) => T | PromiseLike<T>) | undefined;
}
declare interface CallTelemetry {
    readonly traceCall?: TraceCall | undefined;
    readonly countUnsettledCall?: ((groupId: string) => void) | undefined;
}
export declare type Cancel = (idempotencyKey: string, options?: CancelOptions) => Promise<boolean>;
export declare type CancelOptions = Pick<PublishOptions, 'transaction'>;
export declare interface Client<Sql = SqlClient, Store extends KeyStore = 'postgres'> extends AsyncDisposable {
    transaction<T>(work: (context: TransactionContext<Sql>) => T | Promise<T>): Promise<T>;
    readonly publish: Publish;
    readonly cancel: Cancel;
    consume<Value = Buffer | null, const Subscribed extends Subscription = TopicNames>(options: ConsumeOptions<Value, Sql, Store, Subscribed>): Promise<Consumer>;
    consume<Value = Buffer | null, const Subscribed extends Subscription = TopicNames>(options: ConsumeOptions<Value, Sql, 'redis', Subscribed> & {
        readonly dedup: {
            readonly store: LeaseStore;
        };
    }): Promise<Consumer>;
    consume<Value = Buffer | null, const Subscribed extends Subscription = TopicNames>(options: Omit<ConsumeOptions<Value, Sql, 'none', Subscribed>, 'dedup'> & {
        readonly dedup: false;
    }): Promise<Consumer>;
    ensureTopics(topics: Topics): Promise<void>;
    idle(options?: IdleOptions): Promise<void>;
    health(): ClientHealth;
    close(options?: ClientCloseOptions): Promise<void>;
    transport(): ProtocolTransport;
    readonly producer: Producer;
    readonly outbox: Outbox | null;
    readonly relay: OutboxRelay | null;
}
export declare interface ClientCloseOptions {
    readonly timeoutMs?: number | undefined;
}
export declare interface ClientHealth {
    readonly isLive: boolean;
    readonly isReady: boolean;
    readonly reasons: readonly string[];
    readonly state: ClientState;
    readonly postgres: DatabaseHealth | null;
    readonly redis: DatabaseHealth | null;
    readonly producer: ProducerHealth;
    readonly relay: RelayHealth | null;
    readonly consumers: readonly (ConsumerHealth & {
        readonly groupId: string;
    })[];
}
export declare interface ClientOptions<Database extends Postgres | DataSource | undefined = Postgres | undefined, Redis extends AnyRedisClient | undefined = RedisClient | undefined, Password extends SaslPassword = string, NoKafka extends false = never> {
    readonly kafka?: (Partial<KafkaTransportOptions<Password>> & {
        readonly propertiesFile?: string | undefined;
    }) | TransportSource | NoKafka | undefined;
    readonly readOnlyKafka?: boolean | undefined;
    readonly postgres?: Database;
    readonly redis?: Redis;
    readonly strict?: boolean | undefined;
    readonly schema?: string | undefined;
    readonly migrate?: boolean | undefined;
    readonly generatedKeys?: 'random' | 'time-ordered' | undefined;
    readonly maxTransactionMs?: number | undefined;
    readonly failOnOverlap?: boolean | undefined;
    readonly autosave?: boolean | undefined;
    readonly rerunHandlers?: boolean | undefined;
    readonly waitForBrokersMs?: number | undefined;
    readonly logger?: AnyLogger | undefined;
    readonly telemetry?: ClientTelemetry | undefined;
    readonly producer?: Omit<ProducerOptions, 'transport' | 'transactionalId'> | undefined;
    readonly outbox?: Omit<OutboxOptions, 'pool' | 'db'> | undefined;
    readonly relay?: Omit<RelayOptions, 'producer'> | false | undefined;
    readonly store?: (PostgresStoreOptions & PostgresPoolOptions) | Omit<RedisStoreOptions, 'client'> | undefined;
}
export declare type ClientState = 'running' | 'closing' | 'closed';
export declare interface ClientTelemetry extends CallTelemetry {
    readonly producerHooks: ProducerHooks;
    readonly consumerHooks: ConsumerHooks;
    readonly dedupHooks: DedupHooks;
    readonly outboxHooks: OutboxHooks;
    readonly countOverlap?: (() => void) | undefined;
    readonly untraced?: (<T>(work: () => T) => T) | undefined;
}
export declare interface CodecContext {
    readonly topic: string;
    readonly headers: Record<string, Buffer | string | undefined>;
}
declare type CommonContext<Sql, Store extends KeyStore, Lease> = Omit<MessageContext, 'group'> & {
    postgres: TransactionContext<Sql>;
    redis: Lease & Publishing;
    none: Publishing;
}[Store];
export { ConfigError }
export declare interface ConsumeOptions<Value = Buffer | null, Sql = SqlClient, Store extends KeyStore = 'postgres', Topics extends Subscription = TopicNames> extends Omit<ConsumerOptions<unknown, unknown, never, Value, FailureAction>, 'transport' | 'transactions' | 'topics' | 'dedup' | 'handle' | 'handleBatch'> {
    readonly topics: Topics;
    readonly handle?: ((message: MessageOf<NoInfer<Topics>, NoInfer<Value>>, context: HandlerContext<Sql, Store>) => unknown) | undefined;
    readonly handleBatch?: ((messages: readonly MessageOf<NoInfer<Topics>, NoInfer<Value>>[], context: BatchContext<Sql, Store> & BatchMarks<MessageOf<NoInfer<Topics>, NoInfer<Value>>['value']>) => unknown) | undefined;
    readonly deadLetterTopic?: string | undefined;
    readonly attempts?: number | undefined;
    readonly retryDelaysMs?: readonly number[] | undefined;
    readonly redact?: Redactor | undefined;
    readonly autosave?: boolean | undefined;
    readonly dedup?: Partial<DeduplicatorOptions<Store extends 'redis' ? LeaseStore : never, ConsumerMessage>> | undefined;
}
export { Consumer }
export { ConsumerMessage }
export declare function createClient<Database extends Postgres | DataSource | undefined = undefined, Redis extends AnyRedisClient | undefined = undefined, Kafka = never>(options?: ClientOptions<Database, Redis, SaslPasswordParameter, FalseIn<Kafka>> & ReadableRedis<Redis>): Promise<Client<SqlClientOf<NoInfer<Database>>, KeyStoreOf<NoInfer<Database>, NoInfer<Redis>>>>;
export declare function currentContext(): Pick<HandlerContext, 'publish' | 'cancel' | 'call'> | null;
export declare interface DatabaseHealth {
    readonly isAvailable: boolean;
    readonly reason: string | null;
}
declare interface DataSource {
    readonly isInitialized: boolean;
    readonly driver: object;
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
export { ErrorCode }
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
declare type FalseIn<Kafka> = Kafka extends false ? Kafka : never;
export declare type FetchJson = <T = unknown, Erased = never>(url: string | URL, init?: unknown extends Erased ? // biome-ignore lint/suspicious/noExplicitAny: Options that are typed without a result must fit every call.
FetchJsonInit & {
    readonly schema?: any;
} : FetchJsonInit | (FetchJsonInit & {
    readonly schema?: ValueSchema<T> | undefined;
})) => Promise<T>;
export declare interface FetchJsonError extends Error {
    readonly code: 'CALL_HTTP';
    readonly status: number | undefined;
    readonly body: unknown;
    readonly hadEffect: boolean;
    readonly retriable: boolean;
    readonly retryAfterMs: number | undefined;
}
export declare interface FetchJsonInit extends Omit<RequestInit, 'body'> {
    readonly body?: unknown;
    readonly maxResponseBytes?: number | undefined;
}
export declare type FieldsOf<Schema extends EventSchema, Side extends 'input' | 'output'> = NonNullable<Schema['~standard']['types']> extends Readonly<Record<Side, infer Fields>> ? unknown extends Fields ? object : Fields : object;
export declare type HandlerContext<Sql = SqlClient, Store extends KeyStore = 'postgres', Lease = LeaseContext> = CommonContext<Sql, Store, Lease> & {
    readonly call: Call;
};
export declare interface HttpCallContext extends CallContext {
    readonly fetchJson: FetchJson;
}
export declare interface IdleOptions {
    readonly timeoutMs?: number | undefined;
    readonly failFast?: boolean | undefined;
}
export { joined }
export { joinedPrisma }
export declare type KeyStore = 'postgres' | 'redis' | 'none';
export declare type KeyStoreOf<Database, Redis> = Redis extends undefined ? Database extends undefined ? 'none' : 'postgres' : 'redis';
export declare type MessageOf<Topics extends Subscription, Value = Buffer | null> = [Topics] extends [TopicNames] ? ConsumerMessage<Value> : MessageOfEntry<Topics extends readonly (infer Entry)[] ? Entry : Topics, Value>;
export declare type MessageOfEntry<Entry, Value> = Entry extends AnyTopicDefinition<infer Name, infer Event> ? ConsumerMessage<Event> & {
    readonly sourceTopic: Name;
} : ConsumerMessage<Value> & {
    readonly sourceTopic: Entry extends string ? Entry : string;
};
export declare interface OutgoingEvent extends Omit<OutboxRecord, 'value' | 'at'> {
    readonly at?: Exclude<OutboxRecord['at'], string>;
    readonly value: RecordBytes | object | number | boolean;
    readonly idempotencyKey?: string | undefined;
}
export declare type OutgoingEvents = OutgoingEvent | readonly OutgoingEvent[];
export { outside }
declare type PGlite = PGliteDatabaseLike<PGliteTransaction> & OutboxPGlite & {
    query(sql: string): Promise<unknown>;
};
declare type Pool = PostgresPool & OutboxPool;
export declare type Postgres = Pool | PGlite;
export { prismaPool }
export { ProtocolTransport }
export declare type Publish = (events: OutgoingEvents, options?: PublishOptions) => Promise<void>;
declare type Publishing = Pick<TransactionContext, 'publish' | 'cancel'>;
export declare interface PublishOptions {
    readonly transaction?: OutboxClient | undefined;
    readonly message?: AddOptions['message'];
}
declare type ReadableRedis<Redis> = {
    readonly redis?: AnyRedisClient extends Redis ? any : unknown;
};
export declare type Recorded<T> = unknown extends T ? T : T extends {
    toJSON(): infer Json;
} ? Json : T extends (...args: never[]) => unknown ? undefined : T extends string | number | boolean ? T : T extends object ? {
    [Field in keyof T]: Recorded<T[Field]>;
} : T;
export { SaslPassword }
export { SendonceError }
export declare interface SqlClient {
    query<Row extends object = Record<string, unknown>>(sql: string, parameters?: unknown[]): Promise<{
        rows: Row[];
        rowCount?: number | null | undefined;
    }>;
}
export declare type SqlClientOf<Database> = [Database] extends [undefined] ? never : [Database] extends [PostgresPool] ? ClientOf<Database> : [Database] extends [PGliteDatabaseLike<infer Transaction>] ? Transaction : SqlClient;
export declare type Subscription = TopicNames | AnyTopicDefinition | readonly (string | RegExp | AnyTopicDefinition)[];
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
export declare type TopicNames = string | RegExp | readonly (string | RegExp)[];
export declare interface TopicOptions {
    readonly partitions?: number | undefined;
    readonly replicationFactor?: number | undefined;
    readonly config?: Readonly<Record<string, string | number | boolean>> | undefined;
}
export declare type Topics = Readonly<Record<string, TopicOptions>>;
export declare type TraceCall = <T>(name: string, work: () => Promise<T>, wasRecorded: () => boolean) => Promise<T>;
export declare interface TransactionContext<Sql = SqlClient> {
    readonly client: Sql;
    readonly publish: Publish;
    readonly cancel: Cancel;
}
export { transactionPool }
export declare interface TransportSource {
    transport(): ProtocolTransport;
}
export { typeormManager }
export declare type TypeSource = {
    readonly header: string;
} | {
    readonly jsonPointer: string;
} | false;
export { UnprocessableError }
export { WarningCode }
export { withPrisma }
export { }
