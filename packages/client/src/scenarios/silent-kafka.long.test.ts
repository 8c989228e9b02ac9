import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { startTcpProxy } from '@sendonce/test-services/tcp-proxy';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, it, onTestFinished } from 'vitest';
import { billing, idsIn, order, start, usePGlite } from '../testkit/service.testkit.ts';

const db = usePGlite({ dropsSchema: true });

it('a service starts while Kafka accepts connections and stays silent, and catches up when it responds', async () => {
  const listening = await createMemoryCluster({ brokers: 1 }).listen();
  onTestFinished(() => listening.close());
  const admission = Promise.withResolvers<boolean>();
  const proxy = await startTcpProxy(listening.brokers[0]!, { admit: () => admission.promise });
  onTestFinished(proxy.close);
  // No timeout of the transport ends during this test, so only the client can end the waits.
  const kafka = { brokers: proxy.address, requestTimeoutMs: 3_600_000 };

  const { sendonce, warnings } = await start({ postgres: db, kafka });
  await sendonce.ensureTopics({ orders: {}, invoices: {}, 'billing.dlq': {} });
  await sendonce.consume({ ...billing, deadLetterTopic: 'billing.dlq', retryDelaysMs: [1_000] });
  await sendonce.publish(order('a'));
  expect(warnings()).toContain('SENDONCE_WAITING_FOR_BROKERS');

  admission.resolve(true);
  await expect.poll(() => idsIn(db, 'invoices'), { timeout: 60_000 }).toEqual(['a']);
}, 120_000);

it('ensureTopics waits for a slow connection while the producer can send', async () => {
  const { sendonce, kafka, warnings } = await start({ postgres: db });
  const transport = kafka.transport.bind(kafka);
  kafka.transport = () => {
    const slow = transport();
    const connecting = new Promise((resolve) => setTimeout(resolve, 11_000)).then(slow.connect.bind(slow));
    return Object.assign(slow, { connect: () => connecting });
  };
  await sendonce.ensureTopics({ refunds: {} });
  expect(kafka.records('refunds')).toEqual([]);
  expect(warnings()).toEqual([]);
}, 60_000);

it('a start rejects a wrong password although the login takes longer than the wait for a silent broker', async () => {
  const listening = await createMemoryCluster({ brokers: 1 }).listen({ users: { billing: 'made-up' } });
  onTestFinished(() => listening.close());
  const proxy = await startTcpProxy(listening.brokers[0]!, {
    onLink(link) {
      link.onResponse = (chunk) => setTimeout(() => link.client.write(chunk), 4_000);
      // The broker's close must not overtake its refusal.
      link.onServerClose = () => {};
    },
  });
  onTestFinished(proxy.close);
  const sasl = { mechanism: 'scram-sha-256', username: 'billing', password: 'wrong' } as const;
  const kafka = { brokers: proxy.address, sasl };
  const { sendonce } = await start({ postgres: db, kafka });
  const calls = await Promise.allSettled([sendonce.ensureTopics({ orders: {} }), sendonce.consume(billing)]);
  expect(calls).toMatchObject(Array(2).fill({ reason: { code: 'AUTHENTICATION_FAILED' } }));
}, 60_000);

it('close() ends the connection of a producer that is still starting', async () => {
  const silent = createServer((socket) => socket.on('error', () => {}).resume());
  await once(silent.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void silent.close());
  const accepted = once(silent, 'connection');
  const kafka = { brokers: `127.0.0.1:${(silent.address() as AddressInfo).port}`, requestTimeoutMs: 3_600_000 };
  const { sendonce } = await start({ postgres: db, kafka });
  const [socket] = await accepted;
  await sendonce.close({ timeoutMs: 500 });
  await expect.poll(() => socket.destroyed, { timeout: 10_000 }).toBe(true);
});
