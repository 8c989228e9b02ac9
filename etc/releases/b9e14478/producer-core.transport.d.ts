import { Acks } from './kafka-protocol.transport.js';
import { afterMicrotasks } from './kafka-protocol.common.js';
import { AnyLogger } from './kafka-protocol.common.js';
import { backoffMs } from './kafka-protocol.common.js';
import { BrokerMetadata } from './kafka-protocol.transport.js';
import { ClusterMetadata } from './kafka-protocol.transport.js';
import { ConfigError } from './kafka-protocol.common.js';
import { ConnectionSetups } from './kafka-protocol.transport.js';
import { CoordinatorKey } from './kafka-protocol.transport.js';
import { ErrorCode } from './kafka-protocol.common.js';
import { HeaderPairs } from './kafka-protocol.record-batch.js';
import { inOneLine } from './kafka-protocol.common.js';
import { LogDetails } from './kafka-protocol.common.js';
import { LogEntry } from './kafka-protocol.common.js';
import { LogFields } from './kafka-protocol.common.js';
import { LoggedError } from './kafka-protocol.common.js';
import { lookUpCoordinator } from './kafka-protocol.transport.js';
import { maxPartitions } from './kafka-protocol.transport.js';
import { MetadataOptions } from './kafka-protocol.transport.js';
import { NextStartAttempt } from './kafka-protocol.transport.js';
import { outsideCallers } from './kafka-protocol.common.js';
import { PartitionMetadata } from './kafka-protocol.transport.js';
import { PartitionResult } from './kafka-protocol.transport.js';
import { platformRuntime } from './kafka-protocol.common.js';
import { ProducePartition } from './kafka-protocol.transport.js';
import { ProduceRequest } from './kafka-protocol.transport.js';
import { ProducerIdentity } from './kafka-protocol.transport.js';
import { ProduceTransaction } from './kafka-protocol.transport.js';
import { ProtocolAnswer } from './kafka-protocol.transport.js';
import { ProtocolError } from './kafka-protocol.common.js';
import { protocolErrorCodes } from './kafka-protocol.js';
import { ProtocolErrorName } from './kafka-protocol.js';
import { protocolErrorName } from './kafka-protocol.js';
import { ProtocolRequestOptions } from './kafka-protocol.transport.js';
import { ProtocolResponse } from './kafka-protocol.transport.js';
import { ProtocolTransport } from './kafka-protocol.transport.js';
import type { RecordBytes } from './kafka-protocol.record-batch.js';
import type { RecordHeaders } from './kafka-protocol.record-batch.js';
import { RetryPolicyOptions } from './kafka-protocol.common.js';
import { Runtime } from './kafka-protocol.common.js';
import { scheduleLastCall } from './kafka-protocol.common.js';
import { SendonceError } from './kafka-protocol.common.js';
import { StartAttempts } from './kafka-protocol.transport.js';
import { StartAttemptsOptions } from './kafka-protocol.transport.js';
import { TimerHandle } from './kafka-protocol.common.js';
import { TopicMetadata } from './kafka-protocol.transport.js';
import { Transport } from './kafka-protocol.transport.js';
import { TransportError } from './kafka-protocol.common.js';
import { TransportErrorKind } from './kafka-protocol.common.js';
import { WarningCode } from './kafka-protocol.common.js';
import { writeLog } from './kafka-protocol.common.js';
export { Acks }
export { afterMicrotasks }
export { AnyLogger }
export { backoffMs }
export { BrokerMetadata }
export declare function checkRecord(record: ProducerRecord): void;
export { ClusterMetadata }
export { ConfigError }
export { ConnectionSetups }
export { CoordinatorKey }
export { ErrorCode }
export declare function forwarded<R extends ProducerRecord>(record: R): R;
export declare type HandledHeaders = () => readonly HeaderPairs[];
declare type IdempotencyKeyReader = (record: ProducerRecord) => string | Uint8Array | undefined;
export { inOneLine }
export declare function isForwarded(record: Pick<ProducerRecord, 'topic'> & {
    key?: unknown;
    value?: unknown;
}): boolean;
export declare const keyPlaceholder: Uint8Array;
export { LogDetails }
export { LogEntry }
export { LogFields }
export { LoggedError }
export { lookUpCoordinator }
export declare function markReceivedKey(headers: HeaderPairs): void;
export { maxPartitions }
export { MetadataOptions }
export { NextStartAttempt }
export { outsideCallers }
export { PartitionMetadata }
export { PartitionResult }
export { platformRuntime }
export { ProducePartition }
export { ProduceRequest }
export { ProducerIdentity }
declare interface ProducerRecord {
    readonly topic: string;
    readonly key?: RecordBytes | undefined;
    readonly value: RecordBytes;
    readonly headers?: RecordHeaders | undefined;
    readonly partition?: number | undefined;
    readonly timestamp?: number | undefined;
}
export { ProduceTransaction }
export { ProtocolAnswer }
export { ProtocolError }
export { protocolErrorCodes }
export { ProtocolErrorName }
export { protocolErrorName }
export { ProtocolRequestOptions }
export { ProtocolResponse }
export { ProtocolTransport }
export declare class RecordRun {
    readonly options: SendOptions;
    length: number;
    constructor(signal?: AbortSignal);
    accepts(record: ProducerRecord): boolean;
}
export { RetryPolicyOptions }
export { Runtime }
export { scheduleLastCall }
export { SendonceError }
declare interface SendOptions {
    readonly signal?: AbortSignal | undefined;
}
export { StartAttempts }
export { StartAttemptsOptions }
export { TimerHandle }
export { TopicMetadata }
export { Transport }
export { TransportError }
export { TransportErrorKind }
export { WarningCode }
export declare function withFixedKey(record: ProducerRecord): ProducerRecord;
export declare function withIdempotencyKey(record: ProducerRecord, read: IdempotencyKeyReader): ProducerRecord;
export declare function withoutCopiedHeaders(record: ProducerRecord, handled: HandledHeaders | undefined): ProducerRecord;
export { writeLog }
export { }
