import { createProducer, createProducerPool, type ProtocolTransport } from 'sendonce/producer-core';

export function createPayments(connect: () => ProtocolTransport, options: { requestTimeoutMs?: number } = {}) {
  const pool = createProducerPool({ create: () => createProducer({ ...options, transport: connect() }) });
  return {
    pay: (id: string, amount: string) =>
      pool.send({ topic: 'payments', value: amount, headers: { 'idempotency-key': id } }),
    close: () => pool.close(),
  };
}
