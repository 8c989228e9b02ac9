import { W3CTraceContextPropagator } from '@opentelemetry/core';
import { resourceFromAttributes } from '@opentelemetry/resources';
import { type SpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace';
import { createTelemetry } from '@sendonce/otel';
import type { ScriptItem } from '../narration/script.ts';
import { chaos } from '../scenes/chaos.ts';
import { playScene } from '../scenes/stage.ts';
import { type ChaosTraces, TraceFinder } from './trace-finder.ts';

export const serviceName = 'payments-demo';
/** The scene's clock is virtual; it shall have ended when it is looked at. */
const chaosLastsMs = 120_000;

export interface TracedChaos {
  readonly script: readonly ScriptItem[];
  readonly traces: ChaosTraces;
}

/** Plays the chaos run with telemetry on, every payment with a trace of its own. */
export async function playTracedChaos(seed: number, processor: SpanProcessor): Promise<TracedChaos> {
  const finder = new TraceFinder();
  const tracerProvider = new TracerProvider({
    resource: resourceFromAttributes({ 'service.name': serviceName }),
    spanProcessors: [finder, processor],
  });
  const beganMs = Date.now() - chaosLastsMs;
  const script = await playScene(chaos, seed, (runtime) => {
    const { producerHooks, dedupHooks } = createTelemetry({
      tracerProvider,
      propagator: new W3CTraceContextPropagator(),
      rootSpansPerSecond: Number.MAX_SAFE_INTEGER,
      clock: () => beganMs + runtime.monotonicMs(),
    });
    return { producer: producerHooks, dedup: dedupHooks };
  });
  await tracerProvider.forceFlush();
  await tracerProvider.shutdown();
  return { script, traces: finder.found };
}
