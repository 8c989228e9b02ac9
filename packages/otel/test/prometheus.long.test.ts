import { readFileSync } from 'node:fs';
import { PrometheusExporter } from '@opentelemetry/exporter-prometheus';
import { MeterProvider } from '@opentelemetry/sdk-metrics';
import { createClient, NotYetError } from '@sendonce/client';
import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { createTelemetry } from '@sendonce/otel';
import { createProducer } from '@sendonce/producer-core';
import { type Prometheus, startPrometheus } from '@sendonce/test-services/observability';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { dashboard } from '../dashboards/build.ts';
import { rulesFile } from '../prometheus/build.ts';
import { conventional, own } from '../src/semconv.ts';
import { allIsWell, causes } from '../src/testkit/causes.testkit.ts';
import { fail, inGroup } from '../src/testkit/consumer-causes.testkit.ts';
import { metricsByPrometheusName } from '../src/testkit/prometheus-names.testkit.ts';

const rules = readFileSync(rulesFile, 'utf8');

const labelNames = new Set(
  [...Object.values(conventional), ...Object.values(own)].map((name) => name.replaceAll('.', '_')),
);

/** Every name of a metric in PromQL text, and the patterns that stand for one. */
function metricsIn(promql: string): { names: Set<string>; patterns: Set<string> } {
  const patterns = new Set([...promql.matchAll(/__name__=~"([^"]+)"/g)].map(([, pattern]) => pattern!));
  const rest = promql.replaceAll(/"[^"]*"/g, '""').replaceAll(/\{\{[^}]*\}\}/g, '');
  const words = [...rest.matchAll(/\b(?:sendonce[_:]|messaging_)[a-z0-9_:]+/g)].map(([word]) => word);
  return { patterns, names: new Set(words.filter((word) => !labelNames.has(word))) };
}

const expressionsOf = (value: unknown): string[] => {
  if (Array.isArray(value)) return value.flatMap(expressionsOf);
  if (typeof value !== 'object' || value === null) return [];
  return Object.entries(value).flatMap(([name, inner]) =>
    typeof inner === 'string' && (name === 'expr' || name === 'definition') ? [inner] : expressionsOf(inner),
  );
};
/** The rules' expressions and the names they record; what annotations say is for people. */
const ruleText = rules
  .split('\n')
  .filter((line) => !/^\s*(#|summary:|description:|- alert:)/.test(line))
  .join('\n');

let exporter: PrometheusExporter;
let prometheus: Prometheus;
let known: Set<string>;
let stopService: (() => Promise<void>) | undefined;

const port = async (): Promise<number> => {
  const { createServer } = await import('node:net');
  return await new Promise((resolve) => {
    const server = createServer().listen(0, '127.0.0.1', () => {
      const { port: free } = server.address() as { port: number };
      server.close(() => resolve(free));
    });
  });
};

async function until(isThere: () => Promise<boolean>): Promise<void> {
  const deadlineMs = performance.now() + 30_000;
  while (!(await isThere()) && performance.now() < deadlineMs) await new Promise((resolve) => setTimeout(resolve, 100));
}

beforeAll(async () => {
  const free = await port();
  exporter = new PrometheusExporter({ host: '127.0.0.1', port: free });
  const meterProvider = new MeterProvider({ readers: [exporter] });
  const telemetry = createTelemetry({ meterProvider });
  prometheus = await startPrometheus({ targets: [`127.0.0.1:${free}`], ruleFiles: [rulesFile], intervalMs: 250 });

  // A healthy service runs throughout, and every cause of failure is injected beside it.
  const cluster = createMemoryCluster({ topics: { payments: {} } });
  const producer = await createProducer({
    transport: cluster.transport(),
    clientId: 'payments-api',
    hooks: telemetry.producerHooks,
  });
  const ledger = createDeduplicator({ store: memoryStore(), namespace: 'ledger', hooks: telemetry.dedupHooks });
  let next = 0;
  const traffic = setInterval(() => {
    for (let index = 0; index < 20; index++) producer.enqueue({ topic: 'payments', value: '20.00 EUR' }, () => {});
    // Payment IDs repeat, so the deduplicator sees duplicates.
    const paymentId = `payment-${Math.ceil(next++ / 10) * 10}`;
    void ledger.process({ topic: 'payments', value: '', headers: { 'idempotency-key': paymentId } }, async () => {});
  }, 10);
  // outbox.ci.test.ts has a real relay.
  const health = {
    state: 'active',
    canPublish: true,
    backlog: 3,
    oldestAgeMs: 400_000,
    delayed: 2,
    failedRows: 1,
    blockedTopics: [],
  };
  telemetry.outboxHooks.aroundRelay(() => {}, { table: 'public.sendonce_outbox', health: () => health });
  // The client's tests have a real handler.
  telemetry.countUnsettledCall?.('ledger');
  telemetry.countOverlap?.();
  telemetry.noteCallInDoubt?.('ledger');
  telemetry.noteRateLimit?.({ groupId: 'ledger', provider: 'bank', outcome: 'throttled', durationMs: 1_000 });
  await inGroup(telemetry, async ({ producer, consume, wait }) => {
    await producer.send({ topic: 'payments', partition: 0, value: '1' });
    await consume({ handle: () => Promise.reject(new NotYetError('The bank is closed.', { delayMs: 60_000 })) });
    await wait(10_000);
  });
  // Only the client has onGiveUp.
  await using client = await createClient({ kafka: cluster, telemetry, logger() {} });
  await client.ensureTopics({ payouts: {} });
  await client.consume({
    groupId: 'payouts',
    topics: ['payouts'],
    deadLetterTopic: 'payouts.dlq',
    attempts: 1,
    dedup: { store: memoryStore() },
    handle: fail,
    onGiveUp() {},
  });
  await client.publish({ topic: 'payouts', value: '1' });
  await client.idle();
  for (const cause of [allIsWell, ...Object.values(causes)]) await cause(telemetry);
  const recorded = [...ruleText.matchAll(/record: (\S+)/g)].map(([, name]) => name!);
  await until(async () => {
    known = new Set(await prometheus.metricNames());
    return recorded.every((name) => known.has(name));
  });
  // The service runs until the last test has ended, since a closed producer reports no gauges.
  stopService = async () => {
    clearInterval(traffic);
    await producer.close();
    await ledger.close();
  };
});
afterAll(async () => {
  await stopService?.();
  await prometheus?.close();
  await exporter?.shutdown();
});

describe('a real Prometheus that scrapes the exporter', () => {
  test('has every metric that the shipped alerting and recording rules query or record', () => {
    const { names, patterns } = metricsIn(ruleText);
    expect(names.size).toBeGreaterThan(30);
    for (const name of names) expect(known, name).toContain(name);
    for (const pattern of patterns) {
      expect(
        [...known].filter((name) => new RegExp(`^(?:${pattern})$`).test(name)),
        pattern,
      ).toHaveLength(1);
    }
  });

  test('has every metric that the dashboard names', () => {
    const { names } = metricsIn(expressionsOf(dashboard()).join('\n'));
    expect(names.size).toBeGreaterThan(30);
    for (const name of names) expect(known, name).toContain(name);
  });

  test('has every metric that the package defines, once each kind of failure has been injected', () => {
    const missing = [...metricsByPrometheusName.keys()].filter((name) => !known.has(name));
    // The warning about producer churn comes once per process, so another test may have used it up. The memory store has no transactions.
    const elsewhere = [
      'sendonce_producer_churn_warnings_total',
      'sendonce_consumer_dedup_transaction_retries_total',
      'sendonce_propagation_conflicts_total',
    ];
    expect(missing.filter((name) => !elsewhere.includes(name))).toEqual([]);
  });
});
