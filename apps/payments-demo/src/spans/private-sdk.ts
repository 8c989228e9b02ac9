import { type TracerProvider, trace } from '@opentelemetry/api';
import { NodeSDK } from '@opentelemetry/sdk-node';
import type { SpanProcessor } from '@opentelemetry/sdk-trace';

// The walkthrough's SDK must record every span, send nothing, and trace no other chapter. Options alone cannot ensure that:
// NodeSDK obeys OTEL_SDK_DISABLED and OTEL_LOG_LEVEL whatever they say, and hands out its provider only by registering it globally,
// which fails if NODE_OPTIONS has preloaded another SDK. So the SDK starts while the OTEL_ variables and the global registry are hidden.
// That step is synchronous, and both are put back before any other code runs.

/** Every copy of `@opentelemetry/api` keeps its global providers under this key. */
const registryKey = Symbol.for('opentelemetry.js.api.1');

export interface PrivateSdk extends AsyncDisposable {
  readonly tracerProvider: TracerProvider;
}

/** Starts a NodeSDK that gives its spans to `processor` alone, and that no other code of the process can find. */
export function startPrivateSdk(serviceName: string, processor: SpanProcessor): PrivateSdk {
  const variables = Object.entries(process.env).filter(([name]) => /^OTEL_/i.test(name));
  const registry: unknown = Reflect.get(globalThis, registryKey);
  for (const [name] of variables) delete process.env[name];
  Reflect.deleteProperty(globalThis, registryKey);
  // The API also keeps a proxy of the registered provider, which `disable` replaces with a new one.
  trace.disable();
  try {
    const sdk = new NodeSDK({
      serviceName,
      autoDetectResources: false,
      spanProcessors: [processor],
      // Without these empty lists, the SDK would export metrics and logs to localhost.
      metricReaders: [],
      logRecordProcessors: [],
    });
    sdk.start();
    return { tracerProvider: trace.getTracerProvider(), [Symbol.asyncDispose]: () => sdk.shutdown() };
  } finally {
    trace.disable();
    Reflect.set(globalThis, registryKey, registry);
    for (const [name, value] of variables) process.env[name] = value;
  }
}
