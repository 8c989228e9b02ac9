import { listedTelemetry, unlistedHooks, type WarningCode } from '@sendonce/foundation';
import type { Kafka } from 'kafkajs-original';

interface SentryClient {
  getOptions(): { readonly tracesSampleRate?: unknown; readonly tracesSampler?: unknown };
  getIntegrationByName(name: string): unknown;
}

/** Sentry's global state, by its version. It is not public, so nothing here may be relied on. */
type SentryCarrier = Record<string, { readonly defaultCurrentScope?: { getClient(): SentryClient | undefined } }>;

function isSentryTracing(): boolean {
  try {
    const carrier: SentryCarrier = Reflect.get(globalThis, '__SENTRY__') ?? {};
    return Object.values(carrier).some(({ defaultCurrentScope }) => {
      const client = defaultCurrentScope?.getClient();
      if (!client?.getIntegrationByName('Kafka')) return false;
      const { tracesSampleRate, tracesSampler } = client.getOptions();
      return (tracesSampleRate ?? tracesSampler) != null;
    });
  } catch {
    return false;
  }
}

/** OpenTelemetry's instrumentation of KafkaJS marks what it wraps. Earlier versions of Sentry use it too. */
const isInstrumented = (kafka: Kafka): boolean => '__wrapped' in kafka.producer;

/** Returns the hooks for a producer or consumer. If KafkaJS's instrumentation traces it, a listed telemetry must not do so too. */
export const hooksFor = (kafka: Kafka): object | undefined => (isInstrumented(kafka) ? unlistedHooks : undefined);

let hasWarned = false;

/** Sentry 11 and dd-trace patch internal files of kafkajs that this package does not run, so their spans would vanish unnoticed. */
export function warnOfUnsupportedTracer(kafka: Kafka): void {
  if (hasWarned || isInstrumented(kafka) || listedTelemetry.current !== null) return;
  const tracer = '_ddtrace' in globalThis ? 'dd-trace' : isSentryTracing() ? 'Sentry' : null;
  if (tracer === null) return;
  hasWarned = true;
  process.emitWarning(
    `${tracer} cannot instrument @sendonce/kafkajs, so sends and handlers have no spans, and messages no trace headers. Register @opentelemetry/instrumentation-kafkajs with it: see "Tracing" in docs/reference/migrating-from-kafkajs.md.`,
    { type: 'SendonceWarning', code: 'SENDONCE_UNSUPPORTED_TRACER' satisfies WarningCode },
  );
}
