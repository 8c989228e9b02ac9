import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ZipkinExporter } from '@opentelemetry/exporter-zipkin';
import { resourceFromAttributes } from '@opentelemetry/resources';
import { BatchSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace';
import { createTelemetry } from '@sendonce/otel';
import { createProducer } from '@sendonce/producer-core';
import { startZipkin } from '@sendonce/test-services/observability';
import { chromiumArguments, programs, provideProgram } from '@sendonce/test-services/programs';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { chromium } from 'playwright-core';

// Takes the README's picture of a trace: it runs the README's lost-response test with telemetry, and opens the trace in Zipkin.
// It needs Java, Maven and Chromium, and is part of `npm run screenshots -w scripts`.

const picture = join(import.meta.dirname, '../../../docs/images/lost-response-trace.png');
const serviceName = 'test';

await using zipkin = await startZipkin();
const tracerProvider = new TracerProvider({
  resource: resourceFromAttributes({ 'service.name': serviceName }),
  spanProcessors: [new BatchSpanProcessor({ exporter: new ZipkinExporter({ url: zipkin.spansUrl }) })],
});

const kafka = createMemoryCluster({ topics: { payments: {} } });
const producer = await createProducer({
  transport: kafka.transport(),
  hooks: createTelemetry({ tracerProvider }).producerHooks,
});
kafka.faults.loseReply({ topic: 'payments' });
await producer.send({ topic: 'payments', value: '20.00 EUR' }).finally(() => producer.close());
await tracerProvider.shutdown();

/** Zipkin stores spans after it has accepted them, so the search is repeated for up to ten seconds. */
async function findRetriedTrace(): Promise<string> {
  for (let attempt = 0; attempt < 100; attempt += 1) {
    const [spans] = await zipkin.traces({ serviceName, annotationQuery: 'sendonce.retried=true' });
    if (spans !== undefined) return spans[0]!.traceId;
    await sleep(100);
  }
  throw new Error('Zipkin has no trace of a retried send.');
}

await using browser = await chromium.launch({
  executablePath: provideProgram(programs.chromium),
  args: chromiumArguments,
});
const page = await browser.newPage({ viewport: { width: 1400, height: 440 } });
await page.goto(`${zipkin.url}/zipkin/traces/${await findRetriedTrace()}`);
await page.getByText('attempt payments').first().click();
await page
  .getByText('error.type')
  .first()
  .evaluate((row) => row.scrollIntoView());
await page.screenshot({ path: picture });
console.log(`wrote ${picture}`);
