import { type Context, context, createContextKey, ROOT_CONTEXT } from '@opentelemetry/api';

const key = createContextKey('OpenTelemetry SDK Context Key SUPPRESS_TRACING');

/** Whether the SDK marked this as work that is not to be traced, such as an exporter's own requests. */
export function isTracingSuppressed(active: Context): boolean {
  return active.getValue(key) === true;
}

/** Runs `work` outside any trace, so that instrumentations start no span for it. */
export function untraced<T>(work: () => T): T {
  return context.with(ROOT_CONTEXT.setValue(key, true), work);
}
