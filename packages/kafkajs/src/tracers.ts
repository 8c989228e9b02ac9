import type { WarningCode } from '@sendonce/foundation';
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

let hasWarned = false;

/** Sentry 11 and dd-trace patch internal files of kafkajs that this package does not run, so their spans would vanish unnoticed. */
export function warnOfUnsupportedTracer(kafka: Kafka): void {
  // OpenTelemetry's instrumentation marks what it wraps. Earlier versions of Sentry use it too.
  if (hasWarned || '__wrapped' in kafka.producer) return;
  const tracer = '_ddtrace' in globalThis ? 'dd-trace' : isSentryTracing() ? 'Sentry' : null;
  if (tracer === null) return;
  hasWarned = true;
  process.emitWarning(
    `${tracer} cannot instrument @sendonce/kafkajs, so sends and handlers have no spans, and messages no trace headers. Register @opentelemetry/instrumentation-kafkajs with it: see "Tracing" in docs/reference/migrating-from-kafkajs.md.`,
    { type: 'SendonceWarning', code: 'SENDONCE_UNSUPPORTED_TRACER' satisfies WarningCode },
  );
}
