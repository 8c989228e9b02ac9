import type { DedupHooks } from './consumer-dedup.js';
import type { MeterProvider } from '@opentelemetry/api';
import type { ProducerHooks } from './producer-core.js';
import type { RecordBytes } from './producer-core.js';
import type { TextMapPropagator } from '@opentelemetry/api';
import type { TracerProvider } from '@opentelemetry/api';
export declare type AttemptSpans = 'on-retry' | 'always' | 'never';
export declare function createTelemetry(options?: TelemetryOptions): Telemetry;
export declare type KeyAttribute = 'off' | 'text' | 'hash' | ((key: RecordBytes) => string | undefined);
export declare interface Telemetry {
    readonly producerHooks: ProducerHooks;
    readonly dedupHooks: DedupHooks;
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
    readonly consumerParent?: 'active' | 'producer' | undefined;
    readonly rootSpansPerSecond?: number | undefined;
    readonly maxTopics?: number | undefined;
    readonly attributeNames?: 'current' | 'both' | undefined;
    readonly clock?: (() => number) | undefined;
}
export { }
