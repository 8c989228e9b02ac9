import {
  type MeterProvider,
  metrics,
  propagation,
  type TextMapPropagator,
  type Tracer,
  type TracerProvider,
  trace,
} from '@opentelemetry/api';
import type { TelemetryOptions } from './options.ts';
import { schemaUrl } from './semconv.ts';
import { instrumentationName, packageVersion } from './version.ts';

/** The given providers, or those registered globally at the moment of use: it does not matter whether the SDK starts before or after us. */
export class ProviderLookup {
  #tracerProvider: TracerProvider | null;
  #meterProvider: MeterProvider | null;
  readonly propagator: TextMapPropagator;
  #tracer: Tracer | null = null;
  #tracerOf: TracerProvider | null = null;

  constructor({ tracerProvider, meterProvider, propagator }: TelemetryOptions) {
    this.#tracerProvider = tracerProvider ?? null;
    this.#meterProvider = meterProvider ?? null;
    // The API object hands each call to the propagator that is registered then.
    this.propagator = propagator ?? propagation;
  }

  get tracer(): Tracer {
    const provider = this.#tracerProvider ?? trace.getTracerProvider();
    if (this.#tracer === null || this.#tracerOf !== provider) {
      this.#tracer = provider.getTracer(instrumentationName, packageVersion, { schemaUrl });
      this.#tracerOf = provider;
    }
    return this.#tracer;
  }

  get meterProvider(): MeterProvider {
    return this.#meterProvider ?? metrics.getMeterProvider();
  }

  useTracerProvider(provider: TracerProvider): void {
    this.#tracerProvider = provider;
  }

  useMeterProvider(provider: MeterProvider): void {
    this.#meterProvider = provider;
  }
}
