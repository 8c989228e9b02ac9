import { NodeSDK } from '@opentelemetry/sdk-node';
import { Redis } from 'ioredis';
import { redisStore } from 'sendonce/consumer-dedup/redis';
import { createTelemetry } from 'sendonce/otel';
import { createKafkaTransport } from 'sendonce/transport-kafka';
import { createPayments } from './payments.ts';
import { startReceipts } from './receipts.ts';

const tracing = new NodeSDK({
  serviceName: 'payments',
  instrumentations: [createTelemetry()], // traces each part that is created after start()
  metricReaders: [],
  logRecordProcessors: [],
});
if (process.env.OTEL_EXPORTER_OTLP_ENDPOINT) tracing.start();

const brokers = (process.env.KAFKA_BROKERS ?? 'localhost:9092').split(',');
const connect = () => createKafkaTransport({ brokers });
const redis = new Redis(process.env.REDIS_URL ?? 'redis://localhost', {
  reconnectOnError: (error) => error.message.includes('READONLY') && 2,
  socketTimeout: 30_000,
});
const payments = createPayments(connect);
const receipts = await startReceipts(connect, redisStore({ client: redis }), console.log);

const id = process.env.PAYMENT_ID ?? crypto.randomUUID();
await payments.pay(id, '20.00 EUR');
await payments.pay(id, '20.00 EUR');

await new Promise((stop) => process.on('SIGINT', stop).on('SIGTERM', stop));
await receipts.close();
await payments.close();
await redis.quit();
await tracing.shutdown(); // exports the remaining spans
process.exit(); // a supervisor's channel, as under PM2, would keep the process alive
