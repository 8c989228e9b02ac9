import type { DedupHooks } from './consumer-dedup.js';
import type { MeterProvider } from '@opentelemetry/api';
import type { ProducerHooks } from './producer-core.js';
import { RecordBytes } from './producer-core.js';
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
    readonly tracerProvider?: TracerProvider;
    readonly meterProvider?: MeterProvider;
    readonly propagator?: TextMapPropagator;
    readonly attemptSpans?: AttemptSpans;
    readonly propagate?: boolean;
    readonly keyAttribute?: KeyAttribute;
    readonly consumerParent?: 'active' | 'producer';
    readonly rootSpansPerSecond?: number;
    readonly maxTopics?: number;
    readonly attributeNames?: 'current' | 'both';
    readonly clock?: () => number;
}
export { }
