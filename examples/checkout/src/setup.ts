import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { PGlite } from '@electric-sql/pglite';
import { type Client, type Consumer, createClient } from 'sendonce';
import { createMemoryCluster, type MemoryCluster } from 'sendonce/transport-memory';
import { FakeProvider } from './fake-provider.ts';
import { startOrder } from './order.ts';
import { startPayment } from './payment.ts';
import { route } from './route.ts';
import { startStock } from './stock.ts';
import { tables } from './tables.ts';
import { topics } from './topics.ts';

const services = ['order', 'stock', 'payment'] as const;
export const databases = { order: new PGlite(), stock: new PGlite(), payment: new PGlite() };
export const clients = {} as Record<(typeof services)[number], Client>;
export let kafka: MemoryCluster;
export let provider: FakeProvider;
export let stockConsumer: Consumer;
export let shopUrl: string;

afterAll(() => Promise.all(services.map((service) => databases[service].close())));

async function listen(server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Gives each test of a suite the three services, with new tables, one in-memory Kafka and a provider. */
export function useServices({ rerunHandlers }: { rerunHandlers: boolean }): void {
  const shop = createServer((request, response) => route(clients.order, request, response));
  beforeEach(async () => {
    kafka = createMemoryCluster({ topics });
    provider = new FakeProvider();
    const schema = `test_${crypto.randomUUID().slice(0, 8)}`;
    const options = { kafka, schema, strict: true, rerunHandlers, maxTransactionMs: 10_000 };
    for (const service of services) {
      await databases[service].exec(`DROP SCHEMA public CASCADE; CREATE SCHEMA public; ${tables[service]}`);
      clients[service] = await createClient({ ...options, postgres: databases[service] });
    }
    await startOrder(clients.order);
    stockConsumer = await startStock(clients.stock);
    await startPayment(clients.payment, await listen(provider.server));
    shopUrl = await listen(shop);
  }, 120_000);
  afterEach(async () => {
    for (const server of [shop, provider.server]) server.close().closeAllConnections();
    await Promise.all(services.map((service) => clients[service].close({ timeoutMs: 5_000 })));
  });
}

/** Waits for all services. A reply gives an idle service new work, so this repeats until a round adds no record. */
export async function idle({ failFast = true } = {}): Promise<void> {
  const countRecords = (): number => Object.keys(topics).flatMap((topic) => kafka.records(topic)).length;
  let before: number;
  do {
    before = countRecords();
    for (const service of services) await clients[service].idle({ failFast, timeoutMs: 20_000 });
  } while (countRecords() > before);
}
