import type { MeterProvider, TextMapPropagator, TracerProvider } from '@opentelemetry/api';
import {
  callback,
  type FieldReader,
  flag,
  oneOf,
  optional,
  readOptions,
  wholeNumber,
  withDefault,
  withMethods,
} from '@sendonce/kafka-protocol/option-reader';
import type { RecordBytes } from '@sendonce/producer-core';

/** When a batch's attempts get their own spans: once one of them has failed, always, or never. */
export type AttemptSpans = 'on-retry' | 'always' | 'never';

/** How a record's key appears in spans: omitted, as text, as the first half of its SHA-256, or as a function returns it. */
export type KeyAttribute = 'off' | 'text' | 'hash' | ((key: RecordBytes) => string | undefined);

/** Whether failed spans show their errors. A function means yes, and removes sensitive data from each text. */
export type RecordExceptions = boolean | ((text: string, error: unknown) => string | Promise<string>);

export interface TelemetryOptions {
  /**
   * The tracer provider. The global one is looked up at each use, so it may be registered later.
   * @defaultValue the global tracer provider
   */
  readonly tracerProvider?: TracerProvider | undefined;
  /**
   * The meter provider. Counts from before the global one is registered are not lost.
   * @defaultValue the global meter provider
   */
  readonly meterProvider?: MeterProvider | undefined;
  /**
   * Writes trace context to record headers and reads it back.
   * @defaultValue the global propagator (W3C trace context and baggage in a standard SDK setup)
   */
  readonly propagator?: TextMapPropagator | undefined;
  /**
   * When a batch's attempts get their own spans: `'on-retry'` (once one has failed), `'always'` or `'never'`.
   * @defaultValue `'on-retry'`
   */
  readonly attemptSpans?: AttemptSpans | undefined;
  /**
   * Whether records carry trace context in their headers, which adds about 70 bytes to each record sent inside a trace.
   * @defaultValue `true`
   */
  readonly propagate?: boolean | undefined;
  /**
   * How keys appear in the spans of produced and consumed records: `'off'`, `'text'`, `'hash'` or a function. Keys may be
   * sensitive, such as account numbers.
   * @defaultValue `'off'`
   */
  readonly keyAttribute?: KeyAttribute | undefined;
  /**
   * Whether a failed `send`, `process` or `call` span has its error's message and stack. Credentials are masked, and a consumer's `redact`
   * applies. A function turns this on and redacts too, also where there is no consumer.
   * @defaultValue `false`
   */
  readonly recordExceptions?: RecordExceptions | undefined;
  /**
   * The parent of a `process` span. `'active'`: the active span, with a link to the producer's span, or the producer's span if
   * none is active. `'producer'`: always the producer's span, as it is with `consumerHooks`.
   * @defaultValue `'active'`
   */
  readonly consumerParent?: 'active' | 'producer' | undefined;
  /**
   * About how many records per second, among those sent outside any trace, are offered to the sampler as root spans. At higher
   * rates every n-th is. A consumer's retries and unprocessable events each have a separate limit, ten times as high. 0 disables root spans.
   * @defaultValue `25`
   */
  readonly rootSpansPerSecond?: number | undefined;
  /**
   * The number of topics with their own metric label. Further topics are counted together as `_other`.
   * @defaultValue `100`
   */
  readonly maxTopics?: number | undefined;
  /**
   * `'current'` uses the attribute names of semantic conventions 1.45. `'both'` also emits the names that five of them had up to
   * 1.44.
   * @defaultValue the current names, and `messaging.system` on spans; `'both'` if `OTEL_SEMCONV_STABILITY_OPT_IN` contains `messaging/dup`
   */
  readonly attributeNames?: 'current' | 'both' | undefined;
  /**
   * Returns milliseconds since the Unix epoch. With a simulated runtime, pass `() => runtime.wallClockMs()`.
   * @defaultValue the system clock
   */
  readonly clock?: (() => number) | undefined;
}

export interface ResolvedTelemetryOptions {
  readonly tracerProvider: TracerProvider | undefined;
  readonly meterProvider: MeterProvider | undefined;
  readonly propagator: TextMapPropagator | undefined;
  readonly attemptSpans: AttemptSpans;
  readonly propagate: boolean;
  readonly keyAttribute: KeyAttribute;
  readonly recordExceptions: RecordExceptions;
  readonly consumerParent: 'active' | 'producer';
  readonly rootSpansPerSecond: number;
  readonly maxTopics: number;
  readonly attributeNames: 'current' | 'both' | undefined;
  readonly clock: (() => number) | undefined;
}

const readKeyAttribute: FieldReader<KeyAttribute> = (given, field) =>
  typeof given === 'function' ? (given as KeyAttribute) : oneOf(['off', 'text', 'hash'], 'off')(given, field);

const readRecordExceptions: FieldReader<RecordExceptions> = (given, field) =>
  typeof given === 'function' ? (given as RecordExceptions) : withDefault(false, flag)(given, field);

const readNames: FieldReader<'current' | 'both'> = oneOf(['current', 'both'], 'both');

/** @throws {ConfigError} naming the option that is wrong, and what to write instead. */
export function resolveOptions(options: TelemetryOptions): ResolvedTelemetryOptions {
  const optIn = (process.env.OTEL_SEMCONV_STABILITY_OPT_IN ?? '').split(',').map((part) => part.trim());
  return readOptions<ResolvedTelemetryOptions>('createTelemetry', options, {
    tracerProvider: optional(withMethods('getTracer')),
    meterProvider: optional(withMethods('getMeter')),
    propagator: optional(withMethods('inject', 'extract', 'fields')),
    attemptSpans: oneOf(['on-retry', 'always', 'never'], 'on-retry'),
    propagate: withDefault(true, flag),
    keyAttribute: readKeyAttribute,
    recordExceptions: readRecordExceptions,
    consumerParent: oneOf(['active', 'producer'], 'active'),
    rootSpansPerSecond: wholeNumber(25),
    maxTopics: wholeNumber(100),
    attributeNames: optIn.includes('messaging/dup') ? readNames : optional(readNames),
    clock: optional(callback('that returns milliseconds since 1970')),
  });
}
