import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, test, vi } from 'vitest';
import { type Payment, startService } from './service.ts';

test('the service that goes through the chaos run, without Kafka: a payment whose client asked twice is applied once', async () => {
  const cluster = createMemoryCluster({ topics: { payments: { partitions: 3 }, 'payments.failed': {} } });
  const applied: string[] = [];
  const service = await startService({
    transport: () => cluster.transport(),
    dedup: createDeduplicator({ store: memoryStore(), namespace: 'ledger' }),
    apply: ({ key }) => applied.push(key),
  });
  const pay = async (key: string) => {
    const payment: Payment = { key, account: 'account-7', amount: 12.5 };
    return (await fetch(service.url, { method: 'POST', body: JSON.stringify(payment) })).status;
  };
  expect([await pay('order-1'), await pay('order-1'), await pay('order-2')]).toEqual([201, 201, 201]);
  await vi.waitUntil(() => applied.length >= 2, { timeout: 20_000 });
  await service.close();
  expect(applied).toEqual(['order-1', 'order-2']);
});
