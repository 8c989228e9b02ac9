declare type AnyErrorCode = ErrorCode | OtherCode;
export declare type AppendOutcome = 'appended' | 'grow' | 'full';
export declare const batchHeaderBytes = 61;
export declare const batchLengthOverheadBytes = 12;
export declare type BatchNumbers = BatchSequence;
export declare interface BatchSequence {
    readonly producerId: bigint;
    readonly epoch: number;
    readonly baseSequence: number;
}
declare const codecIds: {
    readonly none: 0;
    readonly gzip: 1;
    readonly snappy: 2;
    readonly lz4: 3;
    readonly zstd: 4;
};
export declare type CodecName = Exclude<CompressionName, 'none'>;
export declare function compressBatch(batch: Buffer, codec: Compressor): Buffer | Promise<Buffer>;
export declare interface CompressionCodec {
    readonly name: string;
    readonly id: 1 | 2 | 3 | 4;
    compress(bytes: Uint8Array): Uint8Array | Promise<Uint8Array>;
    decompress(bytes: Uint8Array, maxBytes: number): Uint8Array;
}
export declare type CompressionName = keyof typeof codecIds;
declare type Compressor = Omit<CompressionCodec, 'decompress'> & Partial<Pick<CompressionCodec, 'decompress'>>;
export declare function crc32c(bytes: Uint8Array): number;
export declare interface DecodedBatch {
    readonly header: RecordBatchHeader;
    readonly sizeBytes: number;
    readonly records: readonly DecodedRecord[];
}
export declare interface DecodedRecord {
    readonly offset: bigint;
    readonly timestamp: number;
    readonly key: Buffer | null;
    readonly value: Buffer | null;
    readonly headers: (readonly [name: string, value: Buffer | null])[];
}
export declare interface DecodeOptions {
    readonly codecs?: readonly CompressionCodec[] | undefined;
    readonly maxDecompressedBytes?: number | undefined;
}
export declare function decodeRecordBatch(bytes: Uint8Array, options?: DecodeOptions): DecodedBatch;
export declare function decodeRecordBatches(bytes: Uint8Array, options?: DecodeOptions): Generator<DecodedBatch, void, undefined>;
export declare function decodeRecords(batch: Buffer, header: RecordBatchHeader, options?: DecodeOptions): DecodedRecord[];
export declare function decompressSnappy(bytes: Uint8Array, maxBytes: number, decompressBlock: (block: Buffer) => Uint8Array): Uint8Array;
export declare function encodedRecordSize(key: RecordBytes, value: RecordBytes, headers: RecordHeaders | undefined, offsetDelta?: number, timestampDelta?: number): number;
declare type ErrorCode = 'ABORTED' | 'AUTHENTICATION_FAILED' | 'AUTHORIZATION' | 'BATCH_MISSING' | 'BUFFER_FULL' | 'CALL_HTTP' | 'CALL_MISUSED' | 'CALL_RESULT' | 'CALL_TIMEOUT' | 'CALL_WAITING' | 'CLIENT_CLOSED' | 'CLOSED' | 'CLUSTER_CHANGED' | 'CLUSTER_MISMATCH' | 'COMMIT' | 'COMMIT_UNKNOWN' | 'COMPRESSION_FAILED' | 'CONFIG' | 'CONFLICT' | 'CONNECTION_FAILED' | 'CONNECTION_LOST' | 'CONNECTION_REFUSED' | 'CONNECT_TIMEOUT' | 'CONSUMER_CLOSED' | 'CONSUMER_REBALANCED' | 'COORDINATOR_MOVED' | 'COORDINATOR_UNREACHABLE' | 'CRC_MISMATCH' | 'CREDENTIALS_WITHHELD' | 'DECODER_UNAVAILABLE' | 'DECOMPRESSED_TOO_LARGE' | 'DECOMPRESSION_FAILED' | 'DELIVERY' | 'DELIVERY_TIMEOUT' | 'DUPLICATE_REQUEST' | 'ENCODER_UNAVAILABLE' | 'FETCH' | 'GROUP' | 'GROUP_ID_NOT_FOUND' | 'GROUP_TOO_LARGE' | 'HANDLER_CRASHED' | 'HANDLER_SILENT' | 'HELD_KEYS_FULL' | 'INTERNAL' | 'INVALID_COUNT' | 'INVALID_LENGTH' | 'INVALID_RECORD' | 'INVALID_TOPIC' | 'INVALID_VALUE' | 'INVALID_VERDICT' | 'IN_PROGRESS' | 'ISOLATION_LEVEL' | 'LEASE_LOST' | 'MALFORMED_METADATA' | 'MALFORMED_REPLY' | 'MESSAGES_REMOVED' | 'MESSAGE_FAILED' | 'METADATA_FAILED' | 'METADATA_TIMEOUT' | 'MISSING_KEY' | 'NESTED_TRANSACTION' | 'NOT_ASSIGNED' | 'NOT_CONSUMED' | 'NOT_IDLE' | 'NOT_PARKED' | 'NOT_RETURNED' | 'NOT_STARTED' | 'NO_ASSIGNMENT' | 'NO_BROKER' | 'NO_BROKER_REACHABLE' | 'NO_COORDINATOR' | 'NO_LEADER' | 'NO_PRODUCER' | 'NO_PRODUCER_ID' | 'NO_TRANSACTION' | 'OFFSETS_UNKNOWN' | 'OPEN_TRANSACTION' | 'OTHER_GROUP' | 'OTHER_TOPIC' | 'OUTBOX_DATABASE' | 'OUTBOX_FLUSH_TIMEOUT' | 'OUTBOX_NOT_MIGRATED' | 'OUTBOX_NO_TRANSACTION' | 'OUTBOX_RELAY_CLOSED' | 'OUTBOX_ROW_FAILED' | 'OVERTAKEN' | 'PARTITION_BLOCKED' | 'PARTITION_REVOKED' | 'POOL_BUSY' | 'POSTGRES_UNAVAILABLE' | 'PRODUCER_CLOSED' | 'PRODUCER_FENCED' | 'PROTOCOL' | 'RECORD_TOO_LARGE' | 'REFUSED' | 'REQUEST_TIMEOUT' | 'RESULT' | 'REWIND' | 'SEND_BATCH' | 'SHARED_NAMESPACE' | 'SHARING_INTERRUPTED' | 'SKIPPED' | 'SKIP_REFUSED' | 'STANDSTILL' | 'STORE_BEHIND' | 'STORE_CHANGED' | 'STORE_FULL' | 'STORE_SETUP' | 'STORE_UNAVAILABLE' | 'TOPIC_NOT_CREATED' | 'TOPIC_UNKNOWN' | 'TOPIC_UNREADABLE' | 'TRAILING_BYTES' | 'TRANSACTIONS_OVERLAP' | 'TRANSACTIONS_UNSUPPORTED' | 'TRANSACTION_ABORTED' | 'TRANSACTION_CLOSED' | 'TRANSACTION_ENDED' | 'TRANSACTION_MISUSED' | 'TRANSACTION_OPEN' | 'TRANSACTION_TIMEOUT' | 'TRANSPORT' | 'TRANSPORT_CLOSED' | 'TRUNCATED' | 'UI_REFUSED' | 'UNCERTAIN' | 'UNKNOWN_BROKER' | 'UNKNOWN_CODEC' | 'UNKNOWN_EVENT_TYPE' | 'UNKNOWN_PARTITION' | 'UNKNOWN_TOPIC' | 'UNPROCESSABLE' | 'UNREADABLE' | 'UNSAFE_HANDLER' | 'UNSUPPORTED_BROKER' | 'UNSUPPORTED_MAGIC' | 'UNUSABLE_KEY';
export declare const headerAt: {
    readonly baseOffset: 0;
    readonly batchLength: 8;
    readonly partitionLeaderEpoch: 12;
    readonly magic: 16;
    readonly crc: 17;
    readonly attributes: 21;
    readonly lastOffsetDelta: 23;
    readonly baseTimestamp: 27;
    readonly maxTimestamp: 35;
    readonly producerId: 43;
    readonly producerEpoch: 51;
    readonly baseSequence: 53;
    readonly recordCount: 57;
};
export declare type HeaderPairs = readonly (readonly [name: string, value: RecordBytes])[];
export declare function headerPairs(headers: RecordHeaders | undefined): HeaderPairs;
declare type InOurBuild<Ours, Otherwise> = typeof globalThis extends {
    sendonceListedCodesOnly: true;
} ? Ours : Otherwise;
export declare function isSequenceAfter(sequence: number, other: number): boolean;
export declare function lastSequence(baseSequence: number, recordCount: number): number;
export declare function loadAvailableCodecs(): Promise<CompressionCodec[]>;
export declare function loadCodec(name: CodecName, importPackage?: () => Promise<unknown>): Promise<CompressionCodec>;
export declare function markTransactional(batch: Buffer): void;
declare type OtherCode = InOurBuild<never, string>;
export declare function placeBatch(batch: Buffer, baseOffset: bigint, partitionLeaderEpoch: number, at?: number): void;
declare interface RawBatch {
    readonly header: RecordBatchHeader;
    readonly bytes: Buffer;
}
export declare function readBatches(bytes: Uint8Array): Generator<RawBatch, void, undefined>;
export declare function readBatchHeader(bytes: Uint8Array, at?: number): RecordBatchHeader;
export declare class RecordBatchError extends SendonceError {
    readonly name = "RecordBatchError";
    readonly code: RecordBatchErrorCode;
    readonly field: string;
    readonly at: number;
    constructor(code: RecordBatchErrorCode, field: string, at: number, what: string, options?: ErrorOptions);
}
export declare type RecordBatchErrorCode = 'TRUNCATED' | 'INVALID_LENGTH' | 'UNSUPPORTED_MAGIC' | 'CRC_MISMATCH' | 'INVALID_COUNT' | 'INVALID_RECORD' | 'TRAILING_BYTES' | 'UNKNOWN_CODEC' | 'DECOMPRESSION_FAILED' | 'DECOMPRESSED_TOO_LARGE';
export declare interface RecordBatchHeader {
    readonly baseOffset: bigint;
    readonly batchLength: number;
    readonly partitionLeaderEpoch: number;
    readonly magic: number;
    readonly crc: number;
    readonly attributes: number;
    readonly codecId: number;
    readonly timestampType: TimestampType;
    readonly isTransactional: boolean;
    readonly isControl: boolean;
    readonly lastOffsetDelta: number;
    readonly baseTimestampMs: number;
    readonly maxTimestampMs: number;
    readonly producerId: bigint;
    readonly producerEpoch: number;
    readonly baseSequence: number;
    readonly recordCount: number;
}
export declare const recordBatchMagic = 2;
export declare class RecordBatchWriter {
    #private;
    constructor(buffer: Buffer, baseTimestampMs: number);
    get size(): number;
    get count(): number;
    get maxTimestampMs(): number;
    get baseTimestampMs(): number;
    tryAppend(key: RecordBytes, value: RecordBytes, headers: RecordHeaders | undefined, timestampMs: number, limitBytes: number): AppendOutcome;
    grow(larger: Buffer): void;
    finish(): Buffer;
}
export declare type RecordBytes = Uint8Array | string | null;
export declare interface RecordFields {
    readonly offsetDelta: number;
    readonly timestampDeltaMs: number;
    readonly key: Buffer | null;
    readonly value: Buffer | null;
    readonly headers: (readonly [name: string, value: Buffer | null])[] | null;
}
export declare type RecordHeaders = readonly (readonly [name: string, value: RecordBytes])[] | Readonly<Record<string, RecordBytes | readonly RecordBytes[]>>;
export declare class RecordReader<T> {
    #private;
    constructor(batch: Buffer, header: RecordBatchHeader, options: DecodeOptions, make: (fields: RecordFields) => T);
    get memoryBytes(): number;
    get isAtEnd(): boolean;
    read(most?: number): T[];
}
export declare function selectRecords(whole: Buffer, indexes: readonly number[], codecs: readonly CompressionCodec[]): Buffer;
declare class SendonceError extends Error {
    readonly name: string;
    readonly code: AnyErrorCode;
    readonly retriable: boolean;
    constructor(message: string, { code, retriable, ...options }: SendonceErrorOptions);
}
declare interface SendonceErrorOptions extends ErrorOptions {
    readonly code: AnyErrorCode;
    readonly retriable?: boolean | undefined;
}
export declare function sequenceAfter(sequence: number, count: number): number;
export declare function splitBatch(whole: Buffer, codecs?: readonly CompressionCodec[], firstCount?: number): [first: Buffer, second: Buffer];
export declare function stampBatch(batch: Buffer, size: number, numbers: BatchSequence): void;
export declare type TimestampType = 'CreateTime' | 'LogAppendTime';
export declare function writeBatchCrc(batch: Buffer, size: number): void;
export { }
