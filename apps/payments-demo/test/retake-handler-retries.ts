import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { PGlite } from '@electric-sql/pglite';
import { context } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { W3CTraceContextPropagator } from '@opentelemetry/core';
import { ZipkinExporter } from '@opentelemetry/exporter-zipkin';
import { resourceFromAttributes } from '@opentelemetry/resources';
import { BatchSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace';
import { createClient } from '@sendonce/client';
import { createTelemetry } from '@sendonce/otel';
import { startZipkin } from '@sendonce/test-services/observability';
import { chromiumArguments, programs, provideProgram } from '@sendonce/test-services/programs';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { chromium } from 'playwright-core';

// Takes the guide's picture of a trace: a handler fails twice on a foreign key, and succeeds once the missing row exists.
// It needs Java, Maven and Chromium, and is part of `npm run screenshots -w scripts`.

const picture = join(import.meta.dirname, '../../../docs/images/handler-retries.png');

await using zipkin = await startZipkin();
context.setGlobalContextManager(new AsyncLocalStorageContextManager());
const tracerProvider = new TracerProvider({
  resource: resourceFromAttributes({ 'service.name': 'shop' }),
  spanProcessors: [new BatchSpanProcessor({ exporter: new ZipkinExporter({ url: zipkin.spansUrl }) })],
});

await using postgres = new PGlite();
await postgres.exec(
  'CREATE TABLE customers (id int PRIMARY KEY); CREATE TABLE invoices (customer int REFERENCES customers)',
);
const sendonce = await createClient({
  kafka: createMemoryCluster({ topics: { orders: {} } }),
  postgres,
  telemetry: createTelemetry({ tracerProvider, propagator: new W3CTraceContextPropagator(), recordExceptions: true }),
  logger() {},
});
await sendonce.consume({
  groupId: 'billing',
  topics: ['orders'],
  async handle(_, { client, attempt }) {
    if (attempt === 3) await client.query('INSERT INTO customers VALUES (7)');
    await client.query('INSERT INTO invoices VALUES (7)');
  },
});
await sendonce.idle();
await tracerProvider.getTracer('api').startActiveSpan('POST /orders', async (span) => {
  await sendonce.transaction(({ publish }) => publish({ topic: 'orders', value: { customer: 7 } }));
  span.end();
});
await sendonce.idle();
await sendonce.close();
await tracerProvider.shutdown();

/** Zipkin stores spans after it has accepted them, so the search is repeated for up to ten seconds. */
async function findRetriedTrace(): Promise<string> {
  for (let attempt = 0; attempt < 100; attempt += 1) {
    const [spans] = await zipkin.traces({ annotationQuery: 'sendonce.retried=true' });
    if (spans !== undefined) return spans[0]!.traceId;
    await sleep(100);
  }
  throw new Error('Zipkin has no trace of a retried handler.');
}

await using browser = await chromium.launch({
  executablePath: provideProgram(programs.chromium),
  args: chromiumArguments,
});
const page = await browser.newPage({ viewport: { width: 1400, height: 520 } });
await page.goto(`${zipkin.url}/zipkin/traces/${await findRetriedTrace()}`);
await page.getByText('process orders').nth(1).click();
await page.getByText('error', { exact: true }).evaluate((tag) => tag.closest('tr')!.scrollIntoView());
await page.screenshot({ path: picture });
