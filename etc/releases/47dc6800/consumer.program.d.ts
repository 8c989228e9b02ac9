import { Command } from 'commander';
import { DecodedRecord } from './kafka-protocol.record-batch.js';
import type { KafkaTransportOptions } from './transport-kafka.js';
import type { ProtocolTransport } from './kafka-protocol.transport.js';
import type { Writable } from 'node:stream';
export declare function alignedRows(rows: readonly (readonly string[])[], widths?: number[]): string[];
export declare interface Connection {
    readonly options: KafkaTransportOptions;
    createTransport(): ProtocolTransport;
}
export declare type ConnectionFlags = {
    readonly [Flag in keyof typeof connectionFlags]?: string | boolean | undefined;
};
export declare const connectionFlags: {
    readonly brokers: {
        readonly type: 'string';
    };
    readonly 'properties-file': {
        readonly type: 'string';
    };
    readonly ssl: {
        readonly type: 'boolean';
    };
    readonly 'ssl-ca': {
        readonly type: 'string';
    };
    readonly 'ssl-cert': {
        readonly type: 'string';
    };
    readonly 'ssl-key': {
        readonly type: 'string';
    };
    readonly 'ssl-passphrase': {
        readonly type: 'string';
    };
    readonly 'sasl-mechanism': {
        readonly type: 'string';
    };
    readonly 'sasl-username': {
        readonly type: 'string';
    };
    readonly 'sasl-password': {
        readonly type: 'string';
    };
    readonly 'sasl-token': {
        readonly type: 'string';
    };
    readonly 'unencrypted-credentials-to': {
        readonly type: 'string';
    };
};
export declare function connectionOf(flags: ConnectionFlags, environment: Environment, clientId: string): Promise<Connection>;
export declare const connectionUsage = "Kafka; each option is also read from the environment, --sasl-password as KAFKA_SASL_PASSWORD:\n  --brokers LIST                      host:port, separated by commas.\n  --properties-file FILE              Java or librdkafka client properties.\n  --ssl                               Use TLS. The next four imply it.\n  --ssl-ca, --ssl-cert, --ssl-key     A PEM file, or PEM text.\n  --ssl-passphrase TEXT\n  --sasl-mechanism NAME               plain, scram-sha-256, scram-sha-512 or oauthbearer.\n  --sasl-username, --sasl-password    Prefer the environment: other users can see a command line.\n  --sasl-token TEXT                   For oauthbearer.\n  --unencrypted-credentials-to HOSTS  Hosts that may receive a password or token without TLS.";
declare interface ConsumerMessage<Value = Buffer | null> {
    readonly topic: string;
    readonly sourceTopic?: string | undefined;
    readonly partition: number;
    readonly offset: bigint;
    readonly leaderEpoch?: number | undefined;
    readonly timestamp: number;
    readonly key: Buffer | null;
    readonly value: Value;
    readonly headers: MessageHeaders;
}
export declare interface DeadLetter extends MoveReason {
    readonly topic: string;
    readonly partition: number;
    readonly offset: string;
    readonly time: string | null;
    readonly origin: {
        readonly topic: string;
        readonly partition: number | null;
        readonly offset: string | null;
    } | null;
    readonly key: JsonBytes;
    readonly value: JsonBytes;
    readonly headers: readonly (readonly [name: string, value: JsonBytes])[];
}
export declare function deadLetterOf(message: ConsumerMessage): DeadLetter;
export declare function defineDeadLetters(command: Command, name: string, surroundings: Surroundings, setExitCode: (code: number) => void): void;
export declare type Environment = Readonly<Record<string, string | undefined>>;
export declare function fetchPage(transport: ProtocolTransport, leader: number, range: OffsetRange, { maxBytes, readsUncommitted, keep, timeoutMs }?: PageRequest): Promise<Page | null>;
export declare type JsonBytes = string | {
    readonly base64: string;
} | null;
export declare function jsonBytes(bytes: Buffer | null): JsonBytes;
export declare function jsonLine(value: object): string;
export declare function kafkaFlagsOf(command: Command): ConnectionFlags;
declare class MessageHeaders extends Array<readonly [name: string, value: Buffer | null]> {
    static get [Symbol.species](): ArrayConstructor;
    get(name: string): Buffer | null | undefined;
}
export declare interface Move extends MoveReason {
    readonly origin: {
        readonly topic: string;
        readonly partition: number;
        readonly offset: string;
    };
    readonly originTime: string | null;
}
export declare function moveOf(message: ConsumerMessage, kind: 'retry' | 'dead-letter'): Move | null;
export declare interface MoveReason {
    readonly group: string | null;
    readonly attempts: number | null;
    readonly code: string | null;
    readonly error: string | null;
}
export declare interface OffsetRange extends TopicPartition {
    readonly from: number;
    readonly to: number;
}
export declare interface Page {
    readonly messages: ConsumerMessage[];
    readonly next: number;
}
export declare interface PageRequest {
    readonly maxBytes?: number;
    readonly readsUncommitted?: boolean;
    readonly keep?: (record: DecodedRecord) => boolean;
    readonly timeoutMs?: number;
}
export declare function print(stdout: Writable, lines: readonly string[]): Promise<boolean>;
export declare const printable: (line: string) => string;
export declare function runAsProcess(program: (argv: readonly string[], surroundings: Surroundings) => Promise<number>): Promise<void>;
export declare function runDeadLetters(argv: readonly string[], surroundings: Surroundings, name?: string): Promise<number>;
export declare function runProgram(program: Command, argv: readonly string[], { stdout, stderr }: Surroundings, define: (setExitCode: (code: number) => void) => void): Promise<number>;
export declare interface Surroundings {
    readonly environment: Environment;
    readonly stdout: Writable;
    readonly stderr: Writable;
    readonly interrupt: AbortSignal;
}
export declare function timeOf(timestamp: number): string | null;
declare interface TopicPartition {
    readonly topic: string;
    readonly partition: number;
}
export declare function withKafkaOptions(command: Command): Command;
export { }
