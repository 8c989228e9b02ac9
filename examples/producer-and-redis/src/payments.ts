import { createProducer, createProducerPool, type ProtocolTransport } from 'sendonce/producer-core';
import { telemetry } from './telemetry.ts';

export function createPayments(connect: () => ProtocolTransport, options: { requestTimeoutMs?: number } = {}) {
  const pool = createProducerPool({
    create: () => createProducer({ ...options, transport: connect(), hooks: telemetry.producerHooks }),
    hooks: telemetry.producerHooks, // reports the sends that never reach a producer
  });
  return {
    pay: (id: string, amount: string) =>
      pool.send({ topic: 'payments', value: amount, headers: { 'idempotency-key': id } }),
    close: () => pool.close(),
  };
}
