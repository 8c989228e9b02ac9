/**
 * A service as somebody writes it who has read the READMEs of this repository and nothing else: payments come in by HTTP, go to Kafka, and a
 * consumer applies each once.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { createConsumer, type MessageDeduplicator, retryThenDeadLetter } from '@sendonce/consumer';
import { createProducer } from '@sendonce/producer-core';
import type { ProtocolTransport } from '@sendonce/producer-core/transport';

export interface Payment {
  readonly key: string;
  readonly account: string;
  readonly amount: number;
}

/** `Claim` is what the deduplicator hands to whoever applies a payment: with Postgres its transaction. */
export interface Surroundings<Claim> {
  /** A connection to the cluster. */
  readonly transport: () => ProtocolTransport;
  readonly dedup: MessageDeduplicator<Claim, unknown>;
  readonly apply: (payment: Payment, claim: Claim) => unknown;
  readonly port?: number;
}

export interface Service {
  readonly url: string;
  close(): Promise<void>;
}

export async function startService<Claim>({
  transport,
  dedup,
  apply,
  port = 0,
}: Surroundings<Claim>): Promise<Service> {
  const producer = await createProducer({ transport: transport(), waitForBrokersMs: 60_000 });
  const consumer = await createConsumer({
    transport: transport(),
    groupId: 'ledger',
    topics: ['payments'],
    dedup,
    handle: (message, claim) => apply(JSON.parse(String(message.value)) as Payment, claim),
    onFailure: retryThenDeadLetter({ producer, topic: 'payments.failed' }),
  });

  const server = createServer(async (request, response) => {
    try {
      const payment = JSON.parse(await text(request)) as Payment;
      const { key } = payment;
      const value = JSON.stringify(payment);
      await producer.send({ topic: 'payments', key: payment.account, value, headers: { 'idempotency-key': key } });
      response.writeHead(201).end();
    } catch (error) {
      // Whoever asks again with the same key pays once.
      response.writeHead(503).end(String(error));
    }
  });
  server.listen(port, '127.0.0.1');
  await once(server, 'listening');
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    close: async () => {
      server.close();
      await consumer.close();
      await producer.close();
      // Clients that keep their connections would keep the process.
      server.closeAllConnections();
    },
  };
}
