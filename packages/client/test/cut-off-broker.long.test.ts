import { startKafka, withAdmin } from '@sendonce/test-services';
import { type Link, startTcpProxy } from '@sendonce/test-services/tcp-proxy';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createClient } from '../src/index.ts';

/** Starts three brokers, of which the first is the only controller. All reach it through a proxy, which can shut out the third. */
async function startCluster() {
  const linksOfThird: Link[] = [];
  let controllerPort = 0;
  let isCut = false;
  const proxy = await startTcpProxy(() => controllerPort, {
    onLink(link) {
      const pass = link.onRequest;
      link.onRequest = (request) => {
        const clientId = request.toString('utf8', 14, 14 + request.readInt16BE(12));
        const isThird = /\b3\b/.test(clientId);
        if (isThird && isCut) return link.cut();
        if (isThird) linksOfThird.push(link);
        link.onRequest = pass;
        pass(request);
      };
    },
  });
  onTestFinished(proxy.close);
  const kafka = await startKafka({
    brokers: 3,
    configOf(brokerId, ports) {
      controllerPort = ports[0].controller;
      const direct = `DIRECT://127.0.0.1:${ports[brokerId - 1].direct}`;
      const own =
        brokerId === 1
          ? { 'advertised.listeners': `${direct},CONTROLLER://${proxy.address}` }
          : { 'process.roles': 'broker', listeners: direct };
      return { 'controller.quorum.voters': `1@${proxy.address}`, ...own };
    },
  });
  onTestFinished(() => kafka.stop());
  const cut = () => {
    isCut = true;
    for (const link of linksOfThird) link.cut();
  };
  return { kafka, cut };
}

test('a broker that is cut off from its controller stalls its partition for less than a minute', async () => {
  const { kafka, cut } = await startCluster();
  const [sound, , cutOff] = kafka.bootstrap;
  await withAdmin([sound], (admin) =>
    admin.createTopics({
      waitForLeaders: false,
      topics: [{ topic: 'orders', replicaAssignment: [{ partition: 0, replicas: [3, 1, 2] }] }],
    }),
  );
  const sendonce = await createClient({ kafka: { brokers: [cutOff] }, logger: () => {} });
  onTestFinished(() => sendonce.close({ timeoutMs: 2_000 }));
  const handled = [];
  await sendonce.publish({ topic: 'orders', value: 'before' });
  await sendonce.consume({
    groupId: 'billing',
    topics: ['orders'],
    metadataMaxAgeMs: 15_000,
    handle: ({ value }) => void handled.push(String(value)),
  });
  await vi.waitFor(() => expect(handled).toEqual(['before']), 60_000);

  cut();
  const leaderSeenBy = async (broker) => {
    const transport = createKafkaTransport({ brokers: [broker] });
    const { topics } = await transport.metadata(['orders']).finally(() => transport.close());
    return topics[0].partitions[0].leader;
  };
  await vi.waitFor(async () => expect(await leaderSeenBy(sound)).not.toBe(3), { timeout: 60_000, interval: 200 });
  const sending = sendonce.publish({ topic: 'orders', value: 'after' });
  sending.catch(() => {});
  await vi.waitFor(() => expect(handled).toEqual(['before', 'after']), 60_000);
  await sending;

  expect(await leaderSeenBy(cutOff)).toBe(3);
  await vi.waitFor(() => expect(sendonce.health().reasons).toEqual([]), 30_000);
}, 360_000);
