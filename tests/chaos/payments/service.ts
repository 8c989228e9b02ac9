/**
 * One instance of a service as the manual describes it. Payments arrive by HTTP and pass through the outbox and Kafka to the ledger, which
 * charges and books them. Its receipts take the same path again, and are stored and mailed.
 */
import { randomUUID } from 'node:crypto';
import { createServer, type IncomingMessage } from 'node:http';
import { json } from 'node:stream/consumers';
import { type CallContext, createClient, joined, UnprocessableError } from '@sendonce/client';
import { redisStore } from '@sendonce/consumer-dedup/redis';
import { drizzle } from 'drizzle-orm/node-postgres';
import { Redis } from 'ioredis';
import { Pool } from 'pg';
import { bookPayment } from './ledger.ts';
import { deadLetterTopic, notApproved, type Payment, type PaymentRequest } from './payment.ts';
import type { Operation } from './provider.ts';

// Whoever started it is gone, and the servers with it.
process.once('disconnect', () => process.exit(1));
process.channel?.unref();

const { DATABASE_URL, REDIS_URL = '', PROVIDER_URL, PORT } = process.env;
const postgres = new Pool({ connectionString: DATABASE_URL }).on('error', () => {});
const db = joined(drizzle({ client: postgres }));
const redis = new Redis(REDIS_URL).on('error', () => {});
const sendonce = await createClient({ postgres });

// A short session, so that the run is not spent waiting for killed members.
const common = { deadLetterTopic, sessionTimeoutMs: 10_000, from: 'earliest' as const };
const payments = { ...common, topics: ['payments'], decode: (bytes: unknown) => JSON.parse(String(bytes)) as Payment };
await Promise.all([
  sendonce.consume({
    ...payments,
    groupId: 'ledger',
    async handle({ value: payment }, { call, client, publish }) {
      const charge = await call('charge', (context) => post('charge', payment.id, context));
      const delayMs = payment.method === 'card' ? 500 : undefined;
      await publish({ topic: 'receipts', key: payment.account, value: payment.id, delayMs });
      if (payment.needsApproval) {
        const { rowCount } = await client.query('SELECT FROM approvals WHERE payment = $1', [payment.id]);
        if (rowCount === 0) throw new UnprocessableError(notApproved);
      }
      await bookPayment(payment, charge, db);
    },
  }),
  // The planted bugs, which show that the faults hit running calls: a fresh key for each call, and the handler's own signal.
  sendonce.consume({
    ...payments,
    groupId: 'broken',
    handle: ({ value: { id } }, { call, signal }) =>
      call('charge', () => post('broken charge', id, { idempotencyKey: randomUUID(), signal })),
  }),
  sendonce.consume({
    ...common,
    groupId: 'receipts',
    topics: ['receipts'],
    messagesPerTransaction: 20,
    handle: ({ value }, { client }) => client.query('INSERT INTO receipts VALUES ($1)', [String(value)]),
  }),
  sendonce.consume({
    ...common,
    groupId: 'mail',
    topics: ['receipts'],
    dedup: { store: redisStore({ client: redis }), leaseMs: 10_000 },
    handle: ({ value }, { call }) => call('mail', (context) => post('mail', String(value), context)),
  }),
]);

const server = createServer((request, response) => {
  respond(request).then(
    (body) => response.end(JSON.stringify(body)),
    (error: unknown) => response.writeHead(503).end(String(error)),
  );
}).listen(Number(PORT), '127.0.0.1');

process.once('SIGTERM', async () => {
  server.close();
  await sendonce.close();
  // Clients that keep their connections would keep the process.
  server.closeAllConnections();
  redis.disconnect();
  await postgres.end();
});

async function post(operation: Operation, payment: string, { idempotencyKey, signal }: CallContext): Promise<string> {
  const request = { method: 'POST', body: JSON.stringify({ operation, payment, idempotencyKey }), signal };
  return (await fetch(PROVIDER_URL!, request)).text();
}

async function respond(request: IncomingMessage): Promise<unknown> {
  if (request.url === '/payments') return accept((await json(request)) as PaymentRequest);
  if (request.url === '/idle') return sendonce.idle().then(() => true);
  if (request.url === '/ready') return sendonce.health().consumers.every(({ partitions }) => partitions.length > 0);
  // V8 frees dead buffers in the background, and counts them as external memory until its next collection.
  globalThis.gc!();
  globalThis.gc!();
  const { heapUsed, external } = process.memoryUsage();
  return { heapBytes: heapUsed + external, handles: process.getActiveResourcesInfo().length };
}

/** Resolves to the payment's ID. A repeated request pays once: for a card because its row exists, and for a transfer by the event's key. */
async function accept(request: PaymentRequest): Promise<string> {
  const { key, account, method } = request;
  const eventOf = (id: string) => ({ topic: 'payments', key: account, value: { ...request, id } });
  if (method === 'transfer') return sendonce.publish({ ...eventOf(key), idempotencyKey: key }).then(() => key);
  return sendonce.transaction(async ({ client, publish }) => {
    const id = randomUUID();
    const { rows } = await client.query<{ payment: string }>(
      'INSERT INTO requests VALUES ($1, $2) ON CONFLICT (key) DO UPDATE SET key = $1 RETURNING payment',
      [key, id],
    );
    if (rows[0]!.payment === id) await publish(eventOf(id));
    return rows[0]!.payment;
  });
}
