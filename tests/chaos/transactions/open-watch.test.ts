import { setTimeout as sleep } from 'node:timers/promises';
import { createProducer } from '@sendonce/producer-core';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, test, vi } from 'vitest';
import { OpenWatch } from './open-watch.ts';

test('an open transaction that holds readers up is noticed, although no broker responded at first', async () => {
  const cluster = createMemoryCluster({ topics: { payments: {} } });
  await using address = await cluster.listen();
  await using producer = await createProducer({ transport: cluster.transport(), transactionalId: 'billing' });
  const transport = createKafkaTransport({ brokers: address.brokers });
  vi.spyOn(transport, 'metadata').mockRejectedValueOnce(new Error('No broker responds.'));
  const watch = new OpenWatch(transport, 'payments', 1);
  const over = new AbortController();
  const watching = watch.watch(1, over.signal);
  const tx = await producer.begin();
  await tx.send({ topic: 'payments', value: '20.00 EUR' });
  while (watch.longestMs === 0) await sleep(10);
  await tx.commit();
  over.abort();
  await watching;
  await transport.close();
  expect(watch.longestMs).toBeGreaterThan(0);
});
