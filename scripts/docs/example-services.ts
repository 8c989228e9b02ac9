/** What the hidden code of an example that runs with Kafka and Postgres knows as `services`. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Client, createClient } from '@sendonce/client';
import { createTopics, readAllRecords, withAdmin } from '@sendonce/test-services';
import { Kafka, logLevel, type Message, Partitioners } from 'kafkajs';
import pg from 'pg';

const brokers = (process.env.KAFKA_BROKERS ?? '').split(',');

export { assert };

export function topics(...names: readonly string[]): Promise<void> {
  const wanted = names.map((topic) => ({ topic }));
  return createTopics(brokers, wanted);
}

export async function produce(topic: string, ...messages: Message[]): Promise<void> {
  const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING });
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  await producer.send({ topic, messages }).finally(() => producer.disconnect());
}

/** The values that the topic holds now, as text. */
export async function values(topic: string): Promise<string[]> {
  return (await readAllRecords(brokers, topic)).map(({ value }) => String(value));
}

/** Resolves to the rows of the last statement. */
export async function sql(statements: string): Promise<unknown[]> {
  const client = new pg.Client();
  await client.connect();
  const results = await client.query(statements).finally(() => client.end());
  return [results].flat().at(-1)!.rows;
}

/** The test's timeout ends the wait. */
export async function until(isDone: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await isDone())) await sleep(50);
}

/** Waits until the group has committed every record of the topic. */
export function untilConsumed(groupId: string, topic: string): Promise<void> {
  return withAdmin(brokers, (admin) =>
    until(async () => {
      const ends = await admin.fetchTopicOffsets(topic);
      const [committed] = await admin.fetchOffsets({ groupId, topics: [topic] });
      const offsets = new Map(committed?.partitions.map(({ partition, offset }) => [partition, offset]));
      return ends.every(({ partition, high }) => high === '0' || offsets.get(partition) === high);
    }),
  );
}

/** The tables of the guide's two services. */
export async function tables(): Promise<void> {
  await sql('CREATE TABLE orders (id text, total int); CREATE TABLE invoices (id text, total int)');
}

/** A client with the guide's tables and topics. */
export async function client(): Promise<Client> {
  await tables();
  const sendonce = await createClient({ postgres: new pg.Pool({ allowExitOnIdle: true }) });
  await sendonce.ensureTopics({ orders: { partitions: 6 }, 'billing.dlq': {} });
  return sendonce;
}

/** Resolves to the URL of a payment provider that charges 20. */
export async function provider(): Promise<string> {
  const server = createServer((_, response) => response.setHeader('connection', 'close').end('{"amount":20}'));
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Customers' webhook endpoints. `/down` asks for a pause of an hour, `/silent` never responds, and `/html` responds with a large page. */
export async function endpoints(): Promise<{ url: string; delivered: string[]; close(): void }> {
  const delivered: string[] = [];
  const server = createServer(({ url }, response) => {
    if (url === '/silent') return;
    if (url === '/down') return void response.writeHead(503, { 'retry-after': '3600' }).end();
    delivered.push(url!.slice(1));
    response.end(url === '/html' ? `<html>${'Thanks. '.repeat(10_000)}</html>` : '{}');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { url, delivered, close: () => server.close().closeAllConnections() };
}

export async function finish(sendonce: Client, pool?: pg.Pool): Promise<void> {
  await sendonce.idle();
  await sendonce.close();
  await pool?.end();
}

/** Sends three orders, of which the table of invoices refuses the second. */
export async function ordersWithOneRefused(): Promise<void> {
  await sql('CREATE TABLE invoices (id text PRIMARY KEY, total int CHECK (total > 0))');
  await topics('orders', 'invoices');
  await produce('orders', ...[10, -20, 30].map((total) => ({ value: JSON.stringify({ id: `order${total}`, total }) })));
}

/** Asserts that each valid order of {@link ordersWithOneRefused} has one invoice and one event. */
export async function expectInvoicesWithoutRefused(): Promise<void> {
  const valid = [10, 30].map((total) => ({ id: `order${total}`, total }));
  assert.deepEqual(await sql('TABLE invoices ORDER BY id'), valid);
  assert.deepEqual(
    (await values('invoices')).sort(),
    valid.map((order) => JSON.stringify(order)),
  );
}

/** Places an order, closes the client, and asserts that its consumer has written the invoice. */
export async function invoiceOneOrder(sendonce: Client): Promise<void> {
  await sendonce.publish({ topic: 'orders', value: { type: 'placed', id: 'order-1', total: 20 } });
  await finish(sendonce);
  assert.deepEqual(await sql('TABLE invoices'), [{ id: 'order-1', total: 20 }]);
}
