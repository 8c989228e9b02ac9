import { AnyErrorCode } from './kafka-protocol.common.js';
import { AnyLogger } from './kafka-protocol.common.js';
import type { BrokerMetadata } from './kafka-protocol.transport.js';
import type { CompressionCodec } from './kafka-protocol.record-batch.js';
import { ErrorCode } from './kafka-protocol.common.js';
import type { ProtocolTransport } from './kafka-protocol.transport.js';
import { Runtime } from './kafka-protocol.common.js';
import { SendonceError } from './kafka-protocol.common.js';
import { WarningCode } from './kafka-protocol.common.js';
export declare interface AttemptInfo {
    readonly messages: readonly ConsumerMessage[];
    readonly isBatch: boolean;
    readonly attempt: number;
}
export declare interface AttemptWatch {
    run?(work: () => void): void;
    onEnded?(failure: {
        readonly error: unknown;
    } | null): void;
    runPolicy?(work: () => void, message: ConsumerMessage): void;
    runReports?(work: () => void, message: ConsumerMessage): void;
}
export declare type BatchHandler<Claim = unknown, Value = Buffer | null> = (messages: readonly ConsumerMessage<Value>[], context: MessageContext & Claim) => unknown;
export declare interface BatchMarks<Value = Buffer | null> {
    markDone(message: ConsumerMessage<Value>): Promise<void>;
}
export declare type BlockedPlace = BlockedSource;
export declare interface BlockedSource {
    readonly name: string;
    readonly topic?: string | undefined;
    readonly partition?: number | undefined;
    readonly isGeneral?: boolean | undefined;
    readonly since: string;
    readonly reason: string;
}
export declare interface CloseOptions {
    readonly timeoutMs?: number | undefined;
}
export declare function combineConsumerHooks(...all: readonly ConsumerHooks[]): ConsumerHooks;
export declare interface CommitCount {
    readonly series: number;
    readonly count: number;
}
export declare interface CommittedOffset extends TopicPartition {
    readonly committed: bigint | null;
}
export declare interface ConcurrentDedupCheckpoint {
    store(offset: (EffectOffset & {
        readonly processedFrom: bigint | null;
        readonly expectedOffset?: bigint | undefined;
    }) | null, mayReplace: (stored: EffectOffset | null) => boolean): Promise<{
        readonly isStored: boolean;
        readonly lostFrom: bigint | null;
    }>;
    restart(offset: bigint): void;
    startCounting?(partition: Pick<EffectOffset, 'topic' | 'partition' | 'topicId'>, previous: CommitCount | null, mayReplace: (stored: EffectOffset | null) => boolean): Promise<boolean>;
    readonly commitCount?: CommitCount | null;
}
declare type ConsumedMessage = ConsumerMessage & {
    readonly nextOffset?: bigint | undefined;
};
export declare class Consumer implements AsyncDisposable {
    #private;
    readonly groupId: string;
    get assignment(): readonly TopicPartition[];
    health(): ConsumerHealth;
    ready(): Promise<void>;
    pause(partitions?: readonly TopicPartition[]): void;
    resume(partitions?: readonly TopicPartition[]): void;
    seek({ to, ...where }: SeekTarget): Promise<void>;
    committed(): Promise<CommittedOffset[]>;
    lag(): Promise<PartitionLag[]>;
    close(options?: CloseOptions): Promise<void>;
    [Symbol.asyncDispose](): Promise<void>;
}
export declare type ConsumerEvent = {
    readonly type: 'partitions-assigned';
    readonly partitions: readonly TopicPartition[];
    readonly generation: number;
    readonly groupProtocol: 'classic' | 'consumer';
}
| {
    readonly type: 'partitions-revoked';
    readonly partitions: readonly TopicPartition[];
}
| {
    readonly type: 'partitions-lost';
    readonly partitions: readonly TopicPartition[];
    readonly reason: string;
}
| {
    readonly type: 'frozen';
    readonly durationMs: number;
}
| ({
    readonly type: 'message-failed';
    readonly offset: bigint;
    readonly attempt: number;
    readonly retryInMs: number;
    readonly error: unknown;
} & TopicPartition)
| ({
    readonly type: 'message-duplicate';
    readonly offset: bigint;
    readonly first: {
        readonly topic: string | null;
        readonly partition: number | null;
        readonly offset: bigint | null;
    };
} & TopicPartition)
| ({
    readonly type: 'batch-repeated';
    readonly from: bigint;
    readonly to: bigint;
    readonly count: number;
    readonly error: unknown;
} & TopicPartition)
| ({
    readonly type: 'message-parked';
    readonly offset: bigint;
    readonly attempts: number;
    readonly error: unknown;
} & TopicPartition)
| ({
    readonly type: 'message-skipped';
    readonly offset: bigint;
    readonly attempts: number;
    readonly error: unknown;
} & TopicPartition)
| ({
    readonly type: 'messages-missed';
    readonly from: bigint;
    readonly to: bigint;
} & TopicPartition)
| ({
    readonly type: 'log-truncated';
    readonly from: bigint;
    readonly to: bigint;
} & TopicPartition)
| ({
    readonly type: 'store-behind';
    readonly had: bigint;
    readonly has: bigint | null;
    readonly rewoundTo: bigint | null;
} & TopicPartition)
| {
    readonly type: 'throttled';
    readonly brokerId: number;
    readonly throttleMs: number;
}
| ({
    readonly type: 'topic-recreated';
} & TopicPartition)
| {
    readonly type: 'cluster-changed';
    readonly from: string;
    readonly to: string;
}
| {
    readonly type: 'trouble';
    readonly source?: string;
    readonly place: string;
    readonly reason: string;
    readonly lastsMs: number;
    readonly error: unknown;
} | {
    readonly type: 'trouble-ended';
    readonly source?: string;
    readonly place: string;
    readonly lastedMs: number;
};
export declare interface ConsumerHealth {
    readonly state: ConsumerState;
    readonly canHandle: boolean;
    readonly reason: string | null;
    readonly lag: number | null;
    readonly standstill: Standstill | null;
    readonly throttled: string | null;
    readonly blocked: readonly BlockedSource[];
    readonly incidents: readonly Incident[];
    readonly partitions: readonly PartitionHealth[];
}
export declare interface ConsumerHooks {
    onEvent?: ((event: ConsumerEvent) => void) | undefined;
    onConsumerStarted?: ((consumer: ConsumerInfo) => ConsumerWatch | undefined) | undefined;
}
export declare interface ConsumerInfo {
    readonly groupId: string;
    readonly clientId?: string | null;
    readonly redact?: Redactor | null;
    health(): ConsumerHealth;
    clusterId?(): string | null;
    leader?(partition: TopicPartition): BrokerMetadata | null;
}
export declare interface ConsumerLogger {
    info(message: string): void;
    warn(message: string): void;
}
export declare interface ConsumerMessage<Value = Buffer | null> {
    readonly topic: string;
    readonly sourceTopic?: string | undefined;
    readonly partition: number;
    readonly offset: bigint;
    readonly leaderEpoch?: number | undefined;
    readonly timestamp: number;
    readonly sourceTimestamp?: number | undefined;
    readonly key: Buffer | null;
    readonly value: Value;
    readonly headers: MessageHeaders;
}
export declare interface ConsumerOptions<Claim = unknown, BatchClaim = unknown, Transaction extends OffsetTransaction = never, Value = Buffer | null, Action extends FailureAction = Verdict> {
    readonly transport: ProtocolTransport;
    readonly groupId: string;
    readonly topics: string | RegExp | readonly (string | RegExp)[];
    readonly decode?: Decoder<Value> | undefined;
    readonly unknownTypes?: 'wait' | 'skip' | undefined;
    readonly handle?: MessageHandler<Claim & InTransaction<Transaction>, NoInfer<Value>> | undefined;
    readonly handleBatch?: BatchHandler<BatchClaim & BatchMarks<NoInfer<Value>> & InTransaction<Transaction>, NoInfer<Value>> | undefined;
    readonly maxBatchMessages?: number | undefined;
    readonly concurrency?: number | undefined;
    readonly holdKeys?: boolean | undefined;
    readonly detectCrashes?: boolean | undefined;
    readonly maxConcurrentHandlers?: number | undefined;
    readonly dedup?: MessageDeduplicator<Claim, BatchClaim> | undefined;
    readonly messagesPerTransaction?: number | undefined;
    readonly transactions?: TransactionRunner<Transaction> | undefined;
    readonly onFailure?: FailurePolicy<Action> | undefined;
    readonly from?: StartPosition | undefined;
    readonly onRemovedMessages?: 'continue' | 'block' | 'go-on' | undefined;
    readonly isolation?: 'read_committed' | 'read_uncommitted' | undefined;
    readonly groupProtocol?: 'auto' | 'classic' | 'consumer' | undefined;
    readonly serverAssignor?: string | undefined;
    readonly groupInstanceId?: string | undefined;
    readonly sessionTimeoutMs?: number | undefined;
    readonly heartbeatIntervalMs?: number | undefined;
    readonly drainTimeoutMs?: number | undefined;
    readonly waitForBrokersMs?: number | undefined;
    readonly commitIntervalMs?: number | undefined;
    readonly fetchAheadBytes?: number | undefined;
    readonly fetchMaxWaitMs?: number | undefined;
    readonly fetchMinBytes?: number | undefined;
    readonly requestTimeoutMs?: number | undefined;
    readonly rack?: string | undefined;
    readonly metadataMaxAgeMs?: number | undefined;
    readonly codecs?: readonly CompressionCodec[] | undefined;
    readonly maxDecompressedBytes?: number | undefined;
    readonly hooks?: ConsumerHooks | undefined;
    readonly logger?: ConsumerLogger | AnyLogger | undefined;
    readonly runtime?: Runtime | undefined;
}
export declare type ConsumerState = 'joining' | 'ready' | 'closing' | 'closed';
export declare interface ConsumerWatch {
    onEvent?(event: ConsumerEvent): void;
    onAttempt?(attempt: AttemptInfo): AttemptWatch | undefined;
    onClosed?(): void;
}
export declare function createConsumer<Claim = unknown, BatchClaim = unknown, Transaction extends OffsetTransaction = never, Value = Buffer | null>(options: ConsumerOptions<Claim, BatchClaim, Transaction, Value, FailureAction>): Promise<Consumer>;
export declare function createConsumer<Claim = unknown, BatchClaim = unknown, Transaction extends OffsetTransaction = never>(options: ConsumerOptions<Claim, BatchClaim, Transaction>): Promise<Consumer>;
export declare interface DeadLetterProducer {
    send(record: MovedRecord, options?: {
        readonly signal?: AbortSignal | undefined;
    }): Promise<unknown>;
}
export declare interface DecodeContext {
    readonly topic: string;
    readonly key: Buffer | null;
    readonly headers: MessageHeaders;
}
export declare type DecodeFunction<Value> = (value: Buffer | null, context: DecodeContext) => Value | PromiseLike<Value>;
export declare function decodeFunctionOf<Value>(decoder: Decoder<Value>): DecodeFunction<Value>;
export declare type Decoder<Value> = ValueSchema<Value> | DecodeFunction<Value>;
export declare interface DedupCheckpoint {
    store(): Promise<void>;
    interrupt(): void;
}
export declare interface DedupGroupWatch {
    check(topics: readonly string[]): Promise<Error | null>;
    checkProcess(): Error | null;
    close(): void;
}
export declare type DedupOutcome = {
    readonly status: 'processed';
}
| {
    readonly status: 'duplicate';
    readonly first: {
        readonly source: {
            readonly topic: string | null;
            readonly partition: number | null;
            readonly offset: bigint | null;
        };
    };
} | {
    readonly status: 'conflict' | 'in-progress';
    readonly error: unknown;
} | {
    readonly status: 'failed';
    readonly reason: 'handler' | 'message' | 'config' | 'store' | 'lease-lost';
    readonly error: unknown;
};
export declare const delayThenPark: typeof retryTopicsThenDeadLetter;
export declare type DelayThenParkOptions = RetryTopicsThenDeadLetterOptions;
export declare type DelayTopic = RetryTopic;
export declare interface EffectOffset extends TopicPartition {
    readonly topicId: string | null;
    readonly nextOffset: bigint;
    readonly reader: string | null;
}
export { ErrorCode }
export declare interface Failure {
    readonly message: ConsumerMessage;
    readonly error: unknown;
    readonly attempt: number;
    readonly groupId: string;
    readonly topicId?: string | undefined;
    readonly delays: readonly RetryTopic[];
    readonly move?: ((record: MovedRecord) => Promise<void>) | undefined;
    readonly signal?: AbortSignal | undefined;
}
export declare type FailureAction = ({
    readonly outcome: 'retry';
    readonly afterMs?: number | undefined;
} & RetryBackoff) | {
    readonly outcome: 'delayed';
    readonly afterMs: number;
} | {
    readonly outcome: 'dead-lettered';
} | {
    readonly outcome: 'parked';
} | {
    readonly outcome: 'skipped';
};
export declare interface FailurePolicy<Action extends FailureAction = Verdict> {
    (failure: Failure): Action | Promise<Action>;
    readonly delays?: readonly RetryTopic[] | undefined;
    readonly deadLetterTopic?: string | undefined;
    readonly redact?: Redactor | undefined;
}
export declare interface GroupMetadata {
    readonly groupId: string;
    readonly memberId: string;
    readonly generationId: number;
    readonly groupInstanceId: string | null;
    readonly offsetMetadata?: string | undefined;
}
export declare interface Incident {
    readonly name: string;
    readonly at: string;
    readonly reason: string;
}
export declare type InTransaction<Transaction> = [Transaction] extends [never] ? unknown : {
    readonly tx: Transaction;
};
export declare interface LogPosition extends TopicPartition {
    readonly offset: bigint;
    readonly topicId: string | undefined;
}
export declare interface MessageContext {
    readonly signal: AbortSignal;
    readonly attempt: number;
    readonly group: GroupMetadata;
}
export declare interface MessageDeduplicator<Claim, BatchClaim> {
    process(message: ConsumerMessage, handler: (message: ConsumerMessage, claim: Claim) => unknown, at: ReadPosition): Promise<DedupOutcome>;
    processBatch(messages: readonly ConsumerMessage[], handler: (messages: readonly ConsumerMessage[], claim: BatchClaim) => void, options: {
        readonly at: ReadPosition;
    }): Promise<readonly DedupOutcome[]>;
    shareTransaction?(messages: readonly ConsumerMessage[], at: ReadPosition, work: (transaction: SharedDedupTransaction<Claim>) => Promise<void>): Promise<readonly DedupOutcome[]>;
    readonly commitsOffsets?: boolean | undefined;
    readonly checksOffsets?: boolean | undefined;
    readonly namespace?: string | undefined;
    offsets?(topics: readonly string[]): Promise<readonly EffectOffset[]>;
    createCheckpoint?(isSuperseded: (stored: EffectOffset) => boolean): DedupCheckpoint;
    createConcurrentCheckpoint?(): ConcurrentDedupCheckpoint;
    releaseNext?(partition: TopicPartition): Promise<void>;
    watchGroup?(groupId: string, topics: readonly string[]): DedupGroupWatch | null;
}
export declare type MessageHandler<Claim = unknown, Value = Buffer | null> = (message: ConsumerMessage<Value>, context: MessageContext & Claim) => unknown;
export declare class MessageHeaders extends Array<readonly [name: string, value: Buffer | null]> {
    static get [Symbol.species](): ArrayConstructor;
    get(name: string): Buffer | null | undefined;
}
export declare function messagesOf<Value = Buffer | null>(options: MessagesOfOptions<Value>): AsyncGenerator<ConsumerMessage<Value>, void, undefined>;
export declare function messagesOf(options: MessagesOfOptions): AsyncGenerator<ConsumerMessage, void, undefined>;
export declare interface MessagesOfOptions<Value = Buffer | null> extends Omit<ConsumerOptions<unknown, unknown, never, Value>, 'handle' | 'handleBatch' | 'maxBatchMessages' | 'concurrency' | 'holdKeys' | 'dedup' | 'messagesPerTransaction' | 'transactions' | 'onFailure'> {
    readonly untilEnd?: boolean | undefined;
}
export declare interface MovedRecord {
    readonly topic: string;
    readonly partition?: number | undefined;
    readonly key: Buffer | null;
    readonly value: Buffer | null;
    readonly headers: readonly (readonly [name: string, value: Buffer | string | null])[];
}
export declare interface OffsetTransaction {
    readonly signal: AbortSignal;
    send(record: MovedRecord): Promise<unknown>;
    consumed(group: GroupMetadata, messages: readonly ConsumedMessage[]): void;
}
export declare function originalPositionOf(message: ConsumerMessage<unknown>, delays: readonly RetryTopic[]): Pick<ConsumerMessage, 'topic' | 'partition' | 'offset' | 'timestamp'>;
export declare type ParkingProducer = DeadLetterProducer;
export declare interface PartitionHealth {
    readonly topic: string;
    readonly partition: number;
    readonly state: PartitionState | 'paused' | 'blocked' | 'waiting';
    readonly offset: string | null;
    readonly lag: number | null;
    readonly behindTransaction: number | null;
    readonly standstill: Standstill | null;
    readonly isOverdue?: true;
    readonly waitingKeys?: readonly WaitingKey[];
}
export declare interface PartitionLag extends CommittedOffset {
    readonly end: bigint;
    readonly lag: bigint;
}
export declare type PartitionState = 'starting' | 'running' | 'ending' | 'gone';
export declare type ReadPlace = ReadPosition;
export declare interface ReadPosition extends TopicPartition {
    readonly topicId: string | undefined;
    readonly originalTopic: {
        readonly header: string;
    } | undefined;
    originalPosition?(message: ConsumerMessage): LogPosition | null;
    readonly reader: string | undefined;
    readonly expectedOffset?: bigint | undefined;
    readonly next?: ConsumerMessage | undefined;
    readonly isNextDue?: (() => boolean) | undefined;
    readonly pass?: object | undefined;
    readonly isCopied?: true | undefined;
    readonly assignment?: object | undefined;
    readonly checkpoint?: DedupCheckpoint | undefined;
    readonly concurrent?: ConcurrentDedupCheckpoint | undefined;
}
export declare interface RedactOptions {
    readonly redact?: Redactor | undefined;
}
export declare type Redactor = (text: string, error: unknown) => string | Promise<string>;
export declare function replayDeadLetters(options: ReplayDeadLettersOptions): Promise<ReturnedCounts>;
export declare interface ReplayDeadLettersOptions extends Pick<ConsumerOptions, 'transport' | 'logger' | 'runtime'> {
    readonly producer: ReturningProducer;
    readonly topic: string;
    readonly select?: ((message: ConsumerMessage) => boolean | Promise<boolean>) | undefined;
    readonly to?: string | undefined;
    readonly forGroup?: string | undefined;
    readonly force?: boolean | undefined;
    readonly groupId?: string | undefined;
    readonly onProgress?: ((counts: ReturnedCounts) => void) | undefined;
    readonly signal?: AbortSignal | undefined;
}
export declare interface RetryBackoff {
    readonly retryBackoffMs?: number | undefined;
    readonly retryBackoffMaxMs?: number | undefined;
}
export declare const retryForever: FailurePolicy;
export declare function retryThenDeadLetter(options: RetryThenDeadLetterOptions): FailurePolicy;
export declare interface RetryThenDeadLetterOptions extends RetryBackoff, RedactOptions {
    readonly attempts?: number | undefined;
    readonly producer: DeadLetterProducer;
    readonly topic: string;
}
export declare const retryThenPark: typeof retryThenDeadLetter;
export declare type RetryThenParkOptions = RetryThenDeadLetterOptions;
export declare interface RetryTopic {
    readonly topic: string;
    readonly afterMs: number;
}
export declare function retryTopicsThenDeadLetter(options: RetryTopicsThenDeadLetterOptions): FailurePolicy;
export declare interface RetryTopicsThenDeadLetterOptions extends RedactOptions {
    readonly delays: readonly RetryTopic[];
    readonly producer: DeadLetterProducer;
    readonly topic: string;
}
export declare interface ReturnedCounts {
    readonly returned: number;
    readonly left: number;
    readonly withoutOrigin: number;
}
export declare interface ReturningProducer {
    transaction(work: (tx: {
        send(record: MovedRecord): Promise<unknown>;
        consumed(group: GroupMetadata, messages: readonly ConsumerMessage[]): void;
    }) => Promise<void>): Promise<unknown>;
}
export declare const returnParked: typeof replayDeadLetters;
export declare type ReturnParkedOptions = ReplayDeadLettersOptions;
export declare interface SchemaIssue {
    readonly message: string;
    readonly path?: readonly (PropertyKey | {
        readonly key: PropertyKey;
    })[] | undefined;
}
export declare type SchemaResult<Value> = {
    readonly value: Value;
    readonly issues?: undefined;
} | {
    readonly issues: readonly SchemaIssue[];
};
export declare interface SeekTarget extends TopicPartition {
    readonly to: bigint | StartPosition;
}
export declare interface SharedDedupCall {
    readonly hasFailed: boolean;
    finish(at: ReadPosition | null): Promise<DedupOutcome>;
}
export declare interface SharedDedupTransaction<Claim> {
    readonly count: number;
    readonly hazard?: SharingHazard | null;
    run(handler: (message: ConsumerMessage, claim: Claim) => unknown): Promise<SharedDedupCall>;
}
export declare type SharingHazard = 'pool' | 'settings' | 'blocked' | 'deadlock' | 'call';
export declare interface Standstill {
    readonly cause: StandstillCause;
    readonly since: string;
    readonly reason: string;
}
export declare type StandstillCause = 'joining' | 'unassigned' | 'starting' | 'revoking' | 'paused' | 'membership' | 'error' | 'handler' | 'dedup-store' | 'handler-limit' | 'transaction' | 'transaction-queue' | 'rereading' | 'retry-delay' | 'commit' | 'memory-budget' | 'open-transaction' | 'throttled' | 'slow-link' | 'no-response' | 'fetch-wait' | 'resuming' | 'unknown';
export declare type StartPosition = 'earliest' | 'latest' | Date;
export declare interface TopicPartition {
    readonly topic: string;
    readonly partition: number;
}
export declare interface TransactionRunner<Transaction extends OffsetTransaction = OffsetTransaction> {
    transaction(work: (tx: Transaction) => Promise<void>, options?: {
        readonly background?: boolean;
    }): Promise<unknown>;
    readonly begin?: unknown;
}
export declare class UnprocessableError extends SendonceError {
    readonly name = "UnprocessableError";
    constructor(message: string, { code, ...options }?: UnprocessableErrorOptions);
}
export declare interface UnprocessableErrorOptions extends ErrorOptions {
    readonly code?: AnyErrorCode | undefined;
}
export declare interface ValueSchema<Value> {
    readonly '~standard': {
        readonly version: 1;
        readonly validate: (value: unknown) => SchemaResult<NoInfer<Value>> | Promise<SchemaResult<NoInfer<Value>>>;
        readonly types?: {
            readonly output: Value;
        } | undefined;
    };
}
export declare type Verdict = Exclude<FailureAction, {
    readonly outcome: 'dead-lettered';
}>;
export declare interface WaitingKey {
    readonly key: string | null;
    readonly offset: string;
    readonly since: string;
    readonly code: string;
    readonly messages: number;
}
export { WarningCode }
export { }
