import { trace } from '@opentelemetry/api';
import { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace';
import { memoryStore } from 'sendonce/consumer-dedup';
import { createTelemetry } from 'sendonce/otel';
import { createMemoryCluster, type MemoryCluster } from 'sendonce/transport-memory';
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import { createPayments } from './payments.ts';
import { startReceipts } from './receipts.ts';

const exporter = new InMemorySpanExporter();
trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] }));
createTelemetry().enable();
const spansNamed = (name: string) => exporter.getFinishedSpans().filter((span) => span.name === name);

let kafka: MemoryCluster;
let emails: string[];
const connect = () => kafka.transport();

beforeEach(async () => {
  kafka = createMemoryCluster({ topics: { payments: {} } });
  emails = [];
  exporter.reset();
  const receipts = await startReceipts(connect, memoryStore(), (text) => emails.push(text));
  return () => receipts.close();
});

function startPayments() {
  const payments = createPayments(connect, { requestTimeoutMs: 200 }); // notices a lost response quickly
  onTestFinished(() => payments.close());
  return payments;
}

test('two payments of the same amount get two receipts', async () => {
  const payments = startPayments();
  await payments.pay('payment-1', '20.00 EUR');
  await payments.pay('payment-2', '20.00 EUR');
  await kafka.untilConsumed('receipts');

  expect(emails).toEqual(['You paid 20.00 EUR', 'You paid 20.00 EUR']);
});

test('a payment whose response is lost is stored once', async () => {
  kafka.faults.loseReply({ topic: 'payments' });
  await startPayments().pay('payment-1', '20.00 EUR');

  expect(kafka.records('payments')).toHaveLength(1);
});

test('a payment repeated after a restart is stored twice, and gets one receipt', async () => {
  const first = startPayments();
  await first.pay('payment-1', '20.00 EUR');
  await first.close();
  await startPayments().pay('payment-1', '20.00 EUR');
  await kafka.untilConsumed('receipts');

  expect(kafka.records('payments')).toHaveLength(2);
  expect(emails).toEqual(['You paid 20.00 EUR']);
});

test('the trace shows the failed attempt and the retry', async () => {
  kafka.faults.loseReply({ topic: 'payments' });
  await startPayments().pay('payment-1', '20.00 EUR');

  expect(spansNamed('send payments')).toMatchObject([{ attributes: { 'sendonce.retried': true } }]);
  const errors = spansNamed('attempt payments').map(({ attributes }) => attributes['error.type']);
  expect(errors.at(0)).toBe('REQUEST_TIMEOUT');
  expect(errors.at(-1)).toBeUndefined();
});
