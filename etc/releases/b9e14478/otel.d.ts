import type { DedupHooks } from './consumer-dedup.js';
import type { MessageHeaders } from './consumer-dedup.js';
import { MeterProvider } from '@opentelemetry/api';
import type { ProducerHooks } from './producer-core.js';
import type { ProducerRecord } from './producer-core.js';
import type { RecordBytes } from './producer-core.js';
import type { RecordHeaders } from './producer-core.js';
import type { TextMapPropagator } from '@opentelemetry/api';
import { TracerProvider } from '@opentelemetry/api';
export declare type AttemptSpans = 'on-retry' | 'always' | 'never';
declare interface BrokerAddress {
    readonly host: string;
    readonly port: number;
}
export declare interface ConsumerTelemetry {
    onConsumerStarted(consumer: ObservedConsumer): {
        onEvent(event: {
            readonly type: string;
            readonly topic?: string;
            readonly error?: unknown;
        }): void;
        onAttempt(attempt: ObservedAttempt): {
            run(work: () => void): void;
            onEnded(failure: {
                readonly error: unknown;
            } | null): void;
            runPolicy(work: () => void, message: ObservedMessage): void;
            runReports?(work: () => void, message: ObservedMessage): void;
        } | undefined;
        onClosed(): void;
    };
}
export declare function createTelemetry(options?: TelemetryOptions): Telemetry;
export declare type KeyAttribute = 'off' | 'text' | 'hash' | ((key: RecordBytes) => string | undefined);
export declare interface ObservedAttempt {
    readonly messages: readonly ObservedMessage[];
    readonly isBatch: boolean;
    readonly attempt: number;
}
export declare interface ObservedConsumer {
    readonly groupId: string;
    readonly clientId?: string | null;
    readonly redact?: ((text: string, error: unknown) => string | Promise<string>) | null;
    clusterId?(): string | null;
    leader?(partition: {
        readonly topic: string;
        readonly partition: number;
    }): BrokerAddress | null;
    health(): {
        readonly state: string;
        readonly canHandle: boolean;
        readonly partitions: readonly {
            readonly topic: string;
            readonly state: string;
            readonly lag: number | null;
            readonly waitingKeys?: readonly ObservedWaitingKey[];
        }[];
    };
}
export declare interface ObservedMessage {
    readonly topic: string;
    readonly sourceTopic?: string | undefined;
    readonly partition: number;
    readonly offset: bigint;
    readonly key: Buffer | null;
    readonly value: Buffer | null;
    readonly headers: MessageHeaders;
}
export declare interface ObservedRelay {
    readonly table: string;
    health(): {
        readonly state: string;
        readonly canPublish: boolean;
        readonly backlog: number | null;
        readonly oldestAgeMs: number | null;
        readonly delayed?: number | null;
        readonly failedRows: number | null;
        readonly blockedTopics: readonly unknown[];
    };
}
export declare interface ObservedWaitingKey {
    readonly since: string;
    readonly code: string;
}
export declare interface OutboxTelemetry {
    onAdd(record: ProducerRecord): RecordHeaders | undefined;
    aroundSend(record: ProducerRecord, send: () => unknown, row?: RelayedRow): void;
    aroundRelay(start: () => void, relay: ObservedRelay): void;
    onRelayClosed(relay: ObservedRelay): void;
}
export declare type RecordExceptions = boolean | ((text: string, error: unknown) => string | Promise<string>);
export declare interface RelayedRow {
    readonly ageMs: number;
    readonly isResent: boolean;
}
export declare interface Telemetry {
    readonly producerHooks: ProducerHooks;
    readonly consumerHooks: ConsumerTelemetry;
    readonly dedupHooks: DedupHooks;
    readonly outboxHooks: OutboxTelemetry;
    readonly traceCall?: <T>(name: string, work: () => Promise<T>, wasRecorded: () => boolean) => Promise<T>;
    readonly countUnsettledCall?: (groupId: string) => void;
    readonly countOverlap?: () => void;
    readonly untraced?: <T>(work: () => T) => T;
    readonly openSpans: number;
    readonly instrumentationName: string;
    readonly instrumentationVersion: string;
    setTracerProvider(provider: TracerProvider): void;
    setMeterProvider(provider: MeterProvider): void;
    setConfig(config: TelemetryInstrumentationConfig): void;
    getConfig(): TelemetryInstrumentationConfig;
    enable(): void;
    disable(): void;
}
export declare interface TelemetryInstrumentationConfig {
    enabled?: boolean;
}
export declare interface TelemetryOptions {
    readonly tracerProvider?: TracerProvider | undefined;
    readonly meterProvider?: MeterProvider | undefined;
    readonly propagator?: TextMapPropagator | undefined;
    readonly attemptSpans?: AttemptSpans | undefined;
    readonly propagate?: boolean | undefined;
    readonly keyAttribute?: KeyAttribute | undefined;
    readonly recordExceptions?: RecordExceptions | undefined;
    readonly consumerParent?: 'active' | 'producer' | undefined;
    readonly rootSpansPerSecond?: number | undefined;
    readonly maxTopics?: number | undefined;
    readonly attributeNames?: 'current' | 'both' | undefined;
    readonly clock?: (() => number) | undefined;
}
export { }
