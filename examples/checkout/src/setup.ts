import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { PGlite } from '@electric-sql/pglite';
import type { Client, Consumer } from 'sendonce';
import { createTestBed } from 'sendonce/testing';
import { FakeProvider } from './fake-provider.ts';
import { startOrder } from './order.ts';
import { startPayment } from './payment.ts';
import { route } from './route.ts';
import { startStock } from './stock.ts';
import { tables } from './tables.ts';
import { topics } from './topics.ts';

export const bed = createTestBed({ topics, postgres: PGlite });
afterAll(() => bed.close());

const services = ['order', 'stock', 'payment'] as const;
export const databases = { order: await bed.database(), stock: await bed.database(), payment: await bed.database() };
for (const service of services) await databases[service].exec(tables[service]);
export const clients = {} as Record<(typeof services)[number], Client>;
export let provider: FakeProvider;
export let stockConsumer: Consumer;
export let paymentConsumer: Consumer;
export let shopUrl: string;

async function listen(server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Gives each test of a suite the three services and a provider. */
export function useServices({ rerunHandlers }: { rerunHandlers: boolean }): void {
  const shop = createServer((request, response) => route(clients.order, request, response));
  beforeEach(async () => {
    await bed.reset();
    provider = new FakeProvider();
    for (const service of services)
      clients[service] = await bed.client({ rerunHandlers, postgres: databases[service] });
    await startOrder(clients.order);
    stockConsumer = await startStock(clients.stock);
    paymentConsumer = await startPayment(clients.payment, await listen(provider.server));
    shopUrl = await listen(shop);
  }, 120_000);
  afterEach(() => {
    vi.unstubAllEnvs();
    for (const server of [shop, provider.server]) server.close().closeAllConnections();
  });
}
