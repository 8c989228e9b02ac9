import { context, propagation, trace } from '@opentelemetry/api';
import { TracerProvider } from '@opentelemetry/sdk-trace';
import { expect, it, onTestFinished, vi } from 'vitest';
import { startPrivateSdk } from '../src/spans/private-sdk.ts';
import { SpanList } from '../src/spans/span-list.ts';

const namesIn = ({ spans }: SpanList): string[] => spans.map(({ name }) => name);

it('records only its own spans, detects no resource, and leaves the process as it was', async () => {
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv('OTEL_SDK_DISABLED', 'true');
  const ended = new SpanList();
  await using sdk = startPrivateSdk('demo', ended);

  sdk.tracerProvider.getTracer('test').startSpan('ours').end();
  trace.getTracer('test').startSpan('of a later chapter').end();

  expect(namesIn(ended)).toEqual(['ours']);
  expect(Object.keys(ended.spans[0]!.resource.attributes).filter((name) => !name.startsWith('telemetry.'))).toEqual([
    'service.name',
  ]);
  expect(process.env.OTEL_SDK_DISABLED).toBe('true');
  expect(propagation.fields()).toEqual([]);
  const marked = context.active().setValue(Symbol(), 1);
  expect(context.with(marked, () => context.active())).not.toBe(marked);
});

it('shares no span with an SDK that was registered before it', async () => {
  const [ours, theirs] = [new SpanList(), new SpanList()];
  onTestFinished(() => trace.disable());
  trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [theirs] }));
  await using sdk = startPrivateSdk('demo', ours);

  sdk.tracerProvider.getTracer('test').startSpan('ours').end();
  trace.getTracer('test').startSpan('theirs').end();

  expect([namesIn(ours), namesIn(theirs)]).toEqual([['ours'], ['theirs']]);
});
