export declare type Acks = 'all' | 'leader' | 'none';
declare class Api<Q extends Fields = Fields, R extends Fields = Fields> {
    #private;
    readonly name: string;
    readonly key: number;
    readonly versions: VersionRange;
    readonly flexible: Versions | 'none';
    readonly request: Q;
    readonly response: R;
    constructor(name: string, key: number, versions: Versions, flexible: Versions | 'none', tables: {
        readonly request: Q;
        readonly response: R;
    });
    has(version: number): boolean;
    commonVersion(...ranges: readonly VersionRange[]): number | null;
    isFlexible(version: number): boolean;
    encodeRequest(version: number, header: {
        readonly correlationId: number;
        readonly clientId: string | null;
    }, body: Given<ValueOf<Q>>): Uint8Array[];
    decodeRequest(version: number, frame: Buffer): {
        readonly header: RequestHeader;
        readonly body: ValueOf<Q>;
    };
    encodeResponse(version: number, correlationId: number, body: Given<ValueOf<R>>): Uint8Array[];
    decodeResponse(version: number, frame: Buffer): {
        readonly header: ValueOf<typeof responseHeader>;
        readonly body: ValueOf<R>;
    };
}
export declare interface BrokerMetadata {
    readonly brokerId: number;
    readonly host: string;
    readonly port: number;
}
export declare interface ClusterMetadata {
    readonly clusterId?: string | undefined;
    readonly brokers: readonly BrokerMetadata[];
    readonly topics: readonly TopicMetadata[];
}
export declare interface ConnectionSetups {
    noteCallerTimeout(timeoutMs: number, except?: 'produce'): void;
    onConnectProgress(listener: () => void): void;
}
export declare interface CoordinatorKey {
    readonly key: string;
    readonly keyType: 0 | 1;
}
declare interface Field<T = unknown> extends FieldOptions<T> {
    readonly versions: Versions;
    readonly type: PrimitiveName | Fields;
    readonly isList: boolean;
    readonly value?: T;
}
declare interface FieldOptions<T> {
    readonly nullable?: Versions;
    readonly default?: T | null;
    readonly tag?: number;
    readonly compact?: false;
}
declare interface Fields {
    readonly [name: string]: Field;
}
declare type Given<T> = T extends Uint8Array ? T : T extends readonly (infer E)[] ? readonly Given<E>[] : T extends object ? {
    readonly [K in keyof T]?: Given<T[K]> | undefined;
} : T;
export declare function leadsAll(brokerId: number, { partitions }: ProduceRequest, { topics }: ClusterMetadata): boolean;
export declare function lookUpCoordinator(transport: ProtocolTransport, { key, keyType }: CoordinatorKey, options: ProtocolRequestOptions): Promise<{
    readonly errorCode: number;
    readonly nodeId: number;
}>;
export declare const maxPartitions = 20000;
export declare interface MetadataOptions {
    readonly allowAutoTopicCreation?: boolean | undefined;
}
export declare interface NextStartAttempt {
    readonly pauseMs: number;
    readonly warning: string | null;
}
export declare const noCoordinatorAdvice: string;
export declare const paddedApiVersions: Api<{
    clientSoftwareName: Field<string>;
    clientSoftwareVersion: Field<string>;
    padding: Field<Uint8Array<ArrayBufferLike>>;
}, {
    errorCode: Field<number>;
    apiKeys: Field<readonly ValueOf<    {
    readonly apiKey: Field<number>;
    readonly minVersion: Field<number>;
    readonly maxVersion: Field<number>;
    }>[]>;
    throttleTimeMs: Field<number>;
    supportedFeatures: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly minVersion: Field<number>;
    readonly maxVersion: Field<number>;
    }>[]>;
    finalizedFeaturesEpoch: Field<bigint>;
    finalizedFeatures: Field<readonly ValueOf<    {
    readonly name: Field<string>;
    readonly maxVersionLevel: Field<number>;
    readonly minVersionLevel: Field<number>;
    }>[]>;
    zkMigrationReady: Field<boolean>;
}>;
export declare interface PartitionMetadata {
    readonly partition: number;
    readonly errorCode: number;
    readonly leader: number;
    readonly leaderEpoch: number;
    readonly replicas?: readonly number[] | undefined;
    readonly inSyncReplicas?: readonly number[] | undefined;
    readonly offlineReplicas?: readonly number[] | undefined;
}
export declare interface PartitionResult {
    readonly topic: string;
    readonly partition: number;
    readonly errorCode: number;
    readonly errorMessage?: string | undefined;
    readonly recordErrors?: readonly {
        readonly batchIndex: number;
        readonly message?: string | undefined;
    }[] | undefined;
    readonly baseOffset: bigint;
    readonly logAppendTimeMs: number;
    readonly logStartOffset: bigint;
    readonly currentLeader?: {
        readonly brokerId: number;
        readonly leaderEpoch: number;
    } | undefined;
    readonly throttleTimeMs?: number | undefined;
}
declare type PrimitiveName = keyof PrimitiveTypes;
declare interface PrimitiveTypes {
    bool: boolean;
    int8: number;
    int16: number;
    int32: number;
    int64: bigint;
    string: string;
    uuid: string;
    bytes: Uint8Array;
    records: readonly Uint8Array[];
}
export declare interface ProducePartition {
    readonly topic: string;
    readonly topicId?: string | undefined;
    readonly partition: number;
    readonly batch: Uint8Array;
}
export declare interface ProduceRequest {
    readonly acks: Acks;
    readonly timeoutMs: number;
    readonly replicationTimeoutMs?: number | undefined;
    readonly mayBeThrottled?: boolean | undefined;
    readonly mayBeCopied?: boolean | undefined;
    readonly callerTimeoutMs?: number | undefined;
    readonly partitions: readonly ProducePartition[];
    readonly clusterId?: string | undefined;
    readonly transaction?: ProduceTransaction | undefined;
}
export declare interface ProducerIdentity {
    readonly producerId: bigint;
    readonly epoch: number;
}
export declare interface ProduceTransaction {
    readonly transactionalId: string;
    readonly version: 1 | 2;
}
export declare type ProtocolAnswer<R extends Fields> = ProtocolResponse<R>;
export declare interface ProtocolRequestOptions {
    readonly timeoutMs: number;
    readonly connection: string;
    readonly versions?: VersionRange | undefined;
    readonly onProgress?: (() => void) | undefined;
    readonly signal?: AbortSignal | undefined;
}
export declare interface ProtocolResponse<R extends Fields> {
    readonly version: number;
    readonly body: ValueOf<R>;
}
export declare interface ProtocolTransport extends Transport {
    request<Q extends Fields, R extends Fields>(brokerId: number | null, api: Api<Q, R>, body: Given<ValueOf<Q>>, options: ProtocolRequestOptions): Promise<ProtocolResponse<R>>;
}
declare type RequestHeader = ValueOf<typeof requestHeader>;
declare const requestHeader: {
    requestApiKey: Field<number>;
    requestApiVersion: Field<number>;
    correlationId: Field<number>;
    clientId: Field<string | null>;
};
declare const responseHeader: {
    correlationId: Field<number>;
};
export declare function resultsAfterCopies(results: readonly PartitionResult[]): PartitionResult[];
declare interface RetryPolicyOptions {
    readonly retryBackoffMs: number;
    readonly retryBackoffMaxMs: number;
}
declare interface Runtime {
    monotonicMs(): number;
    wallClockMs(): number;
    schedule(delayMs: number, callback: () => void): TimerHandle;
    cancel(timer: TimerHandle): void;
    endOfTurn(callback: () => void): void;
    random(): number;
}
export declare class SilenceWatch<Connection extends WatchedConnection> {
    #private;
    constructor(runtime: Runtime, connection: () => Connection | null, onSilent: (connection: Connection, silenceMs: number) => void);
    start(): void;
    get thresholdMs(): number;
    backOff(): void;
    get silenceMs(): number;
    get isRetry(): boolean;
    retried(): void;
    copied(): void;
    timedOut(): void;
    copyResponded(): void;
    stop(): void;
    finish(): void;
}
export declare class StartAttempts {
    #private;
    constructor(options: StartAttemptsOptions, runtime: Runtime);
    after(error: unknown): NextStartAttempt;
}
export declare interface StartAttemptsOptions {
    readonly who: string;
    readonly waitForBrokersMs: number;
    readonly backoff: RetryPolicyOptions;
}
declare type TimerHandle = unknown;
export declare interface TopicMetadata {
    readonly topic: string;
    readonly errorCode: number;
    readonly topicId?: string | undefined;
    readonly partitions: readonly PartitionMetadata[];
}
export declare const topicsOf: ({ partitions }: ProduceRequest) => string[];
export declare interface Transport {
    readonly limits?: readonly string[] | undefined;
    readonly clusterId?: string | undefined;
    readonly clientId?: string | undefined;
    readonly setups?: ConnectionSetups | undefined;
    connect(signal?: AbortSignal): Promise<void>;
    close(): Promise<void>;
    metadata(topics: readonly string[], options?: MetadataOptions): Promise<ClusterMetadata>;
    initProducerId(): Promise<ProducerIdentity>;
    produce(brokerId: number, request: ProduceRequest): Promise<PartitionResult[]>;
}
declare type ValueOf<F extends Fields> = {
    readonly [K in keyof F]: F[K] extends Field<infer T> ? T : never;
};
declare interface VersionRange {
    readonly min: number;
    readonly max: number;
}
declare type Versions = `${number}+` | `${number}-${number}` | `${number}`;
export declare interface WatchedConnection {
    readonly replies: number;
    readonly inFlight: number;
    readonly isResponseDue: boolean;
    readonly isThrottled?: boolean;
    readonly bufferedBytes?: number;
    readonly receivedBytes?: number;
}
export { }
