import { ZipkinExporter } from '@opentelemetry/exporter-zipkin';
import { BatchSpanProcessor, type SpanProcessor } from '@opentelemetry/sdk-trace';
import { startZipkin } from '@sendonce/test-services/observability';
import { TextPrinter } from './narration/text-printer.ts';
import { SpanList } from './spans/span-list.ts';
import { type Running, runOnce, runUntilStopped } from './start/run.ts';
import { checkCollector, sendSpans } from './traces/otlp/send-spans.ts';
import { namesCollector, readCollector } from './traces/otlp/settings.ts';
import type { ChaosTraces } from './traces/trace-finder.ts';
import { playTracedChaos, serviceName } from './traces/traced-chaos.ts';

// `npm run demo:traces` plays the chaos run with telemetry on, and says where to look: in the user's own tracer, or in a Zipkin that it starts.

const seed = 2026;
/** The scene does not let the process breathe, so everything waits in the queue until it is over. */
const spansMax = 100_000;

const say = (line: string): void => void process.stdout.write(`${line}\n`);

async function play(processor: SpanProcessor): Promise<ChaosTraces> {
  say('Playing the chaos run with telemetry on.');
  const { script, traces } = await playTracedChaos(seed, processor);
  const printer = new TextPrinter(process.stdout);
  for (const item of script) if (item.type === 'table' || item.type === 'check') printer.item(item);
  return traces;
}

function sayWhereToLook(
  { retried, recognised }: ChaosTraces,
  placeOf: (traceId: string) => string,
  search: string,
): void {
  if (retried === null) throw new Error('no payment was retried, so there is no trace to show');
  say(`\nA payment that took ${retried.attempts} attempts, and is stored once:\n  ${placeOf(retried.traceId)}`);
  if (recognised !== null) say(`A payment that the ledger had applied before:\n  ${placeOf(recognised.traceId)}`);
  say(`Every payment that was retried:\n  ${search}`);
}

async function showInZipkin(): Promise<Running> {
  say('Starting Zipkin (the first time its jar, 130 MB, is fetched with Maven).');
  const zipkin = await startZipkin();
  try {
    const exporter = new ZipkinExporter({ url: zipkin.spansUrl });
    const traces = await play(new BatchSpanProcessor({ exporter, maxQueueSize: spansMax, maxExportBatchSize: 1_000 }));
    const retries = new URLSearchParams({
      serviceName,
      annotationQuery: 'sendonce.retried=true',
      lookback: '1h',
      limit: '100',
    });
    sayWhereToLook(traces, (traceId) => `${zipkin.url}/zipkin/traces/${traceId}`, `${zipkin.url}/zipkin/?${retries}`);
    say('\nCtrl-C stops Zipkin.');
    return zipkin;
  } catch (error) {
    await zipkin.close();
    throw error;
  }
}

async function sendToCollector(): Promise<void> {
  const collector = readCollector(process.env);
  const { origin } = collector.url;
  say(`${collector.variable} is set, so the spans go to ${origin}, and Zipkin is not started.`);
  await checkCollector(collector);
  const ended = new SpanList();
  const traces = await play(ended);
  const count = ended.spans.length.toLocaleString('en-US');
  say(`\nSending ${count} spans.`);
  await sendSpans(collector, ended.spans);
  say(`${origin} has accepted all of them. Search your tracer for these, within the last hour:`);
  sayWhereToLook(traces, (traceId) => `trace ID ${traceId}`, `service ${serviceName}, attribute sendonce.retried=true`);
}

await (namesCollector(process.env) ? runOnce(sendToCollector) : runUntilStopped(showInZipkin));
