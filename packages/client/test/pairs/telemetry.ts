import { W3CTraceContextPropagator } from '@opentelemetry/core';
import { MeterProvider, MetricReader } from '@opentelemetry/sdk-metrics';
import { TracerProvider } from '@opentelemetry/sdk-trace';
import { createTelemetry } from '@sendonce/otel';
import type { Observed } from './observed.ts';

class OnDemandReader extends MetricReader {
  protected async onShutdown(): Promise<void> {}
  protected async onForceFlush(): Promise<void> {}
}

/** Returns telemetry on OpenTelemetry's real SDK, and a function that reads what it has recorded. */
export function recordingTelemetry() {
  const reader = new OnDemandReader();
  const openSpans = new Set<{ name: string }>();
  const spanProcessor = {
    onStart: (span: { name: string }) => void openSpans.add(span),
    onEnd: (span: { name: string }) => void openSpans.delete(span),
    async forceFlush() {},
    async shutdown() {},
  };
  const telemetry = createTelemetry({
    propagator: new W3CTraceContextPropagator(),
    meterProvider: new MeterProvider({ readers: [reader] }),
    tracerProvider: new TracerProvider({ spanProcessors: [spanProcessor] }),
  });

  async function readTelemetry(): Promise<Pick<Observed, 'counters' | 'openSpans'>> {
    const { resourceMetrics } = await reader.collect();
    const counters: Observed['counters'] = {};
    for (const { descriptor, dataPoints } of resourceMetrics.scopeMetrics.flatMap(({ metrics }) => metrics)) {
      const name = descriptor.name.replace('sendonce.consumer.', '');
      for (const { attributes, value } of dataPoints) {
        const label = `${name} ${attributes['sendonce.dedup.outcome'] ?? ''}`.trim();
        if (typeof value === 'number') counters[label] = (counters[label] ?? 0) + value;
      }
    }
    return { counters, openSpans: [...openSpans].map(({ name }) => name) };
  }
  return { telemetry, readTelemetry };
}
