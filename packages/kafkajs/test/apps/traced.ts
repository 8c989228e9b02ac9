// An application under OpenTelemetry's kafkajs instrumentation. It prints its spans and the requests that were measured.
import { createRequire } from 'node:module';
import { propagation } from '@opentelemetry/api';
import { W3CTraceContextPropagator } from '@opentelemetry/core';
import { KafkaJsInstrumentation } from '@opentelemetry/instrumentation-kafkajs';
import { MeterProvider, MetricReader } from '@opentelemetry/sdk-metrics';
import { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace';

class Reader extends MetricReader {
  protected async onForceFlush(): Promise<void> {}
  protected async onShutdown(): Promise<void> {}
}
const reader = new Reader();
const exporter = new InMemorySpanExporter();
propagation.setGlobalPropagator(new W3CTraceContextPropagator());
const instrumentation = new KafkaJsInstrumentation();
instrumentation.setTracerProvider(new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] }));
instrumentation.setMeterProvider(new MeterProvider({ readers: [reader] }));

const { Kafka } = createRequire(import.meta.url)('kafkajs') as typeof import('kafkajs');
const kafka = new Kafka({ brokers: process.argv.slice(2), logLevel: 0 });
const producer = kafka.producer({ transactionalId: 'traced' });
await producer.connect();
await producer.send({ topic: 'created', messages: [{ value: 'a' }] });
const tx = await producer.transaction();
await tx.sendBatch({ topicMessages: [{ topic: 'count', messages: [{ value: 'b' }] }] });
await tx.commit();
await producer.disconnect();

const consumer = kafka.consumer({ groupId: 'traced', maxWaitTimeInMs: 20 });
await consumer.subscribe({ topic: 'created', fromBeginning: true });
await new Promise((resolve) => void consumer.run({ eachMessage: async () => resolve(null) }));
await consumer.disconnect();

const spans = exporter.getFinishedSpans();
const traceOf = (name: string) => spans.find((span) => span.name === name)?.spanContext().traceId;
const { resourceMetrics } = await reader.collect();
const requests = resourceMetrics.scopeMetrics[0]!.metrics.find(
  ({ descriptor }) => descriptor.name === 'messaging.client.operation.duration',
)!.dataPoints.map(({ attributes }) => attributes['messaging.operation.name']);
const isLinked = traceOf('send created') === traceOf('process created');
console.log(JSON.stringify({ spans: spans.map(({ name }) => name), isLinked, requests }));
