import { EventEmitter, once } from 'node:events';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { createProducer } from '@sendonce/producer-core';
import { startKafka } from '@sendonce/test-services';
import { startTcpProxy } from '@sendonce/test-services/tcp-proxy';
import { expect, onTestFinished, test } from 'vitest';
import { createKafkaTransport, type SocketFactory } from '../src/index.ts';

/** The fault: this is how long a request stays in the proxy after its client has given up on it. */
const lateByMs = 5_000;

/** Starts a proxy that delivers the request which contains `text` late. It emits `held`, and then `appended`. */
async function startStallingProxy(brokerPort: number, text: string) {
  const proxy = new EventEmitter();
  const { port, close } = await startTcpProxy(brokerPort, {
    onLink(link) {
      link.onRequest = (chunk) => {
        if (!chunk.includes(text)) return void link.server.write(chunk);
        link.onResponse = () => proxy.emit('appended');
        link.onClientClose = () => sleep(lateByMs).then(() => link.server.write(chunk));
        proxy.emit('held');
      };
    },
  });
  onTestFinished(close);
  const socketFactory: SocketFactory = ({ onConnect }) => connect({ host: '127.0.0.1', port }, onConnect);
  return { proxy, socketFactory };
}

test('X3: on Kafka 3.5, a record of an aborted transaction that reaches the broker late is not committed with the next transaction', async () => {
  await using kafka = await startKafka({ version: '3.5.2' });
  const topic = 'payments';
  await kafka.createTopic({ topic });
  const { proxy, socketFactory } = await startStallingProxy(kafka.brokerPort(1), 'aborted');
  const transport = createKafkaTransport({ brokers: kafka.bootstrap, socketFactory });
  await using producer = await createProducer({ transport, transactionalId: 'billing-1', logger: () => {} });
  await producer.transaction((tx) => tx.send({ topic, value: 'first' }));

  const appended = once(proxy, 'appended');
  const otherWork = () => once(proxy, 'held').then(() => Promise.reject(new Error('declined')));
  const declined = producer.transaction((tx) => Promise.all([otherWork(), tx.send({ topic, value: 'aborted' })]));
  await expect(declined).rejects.toThrow('declined');
  await appended;
  await producer.transaction((tx) => tx.send({ topic, value: 'last' }));

  const committed = async () => (await kafka.readAll(topic)).map(({ value }) => String(value));
  await expect.poll(committed, { timeout: 60_000 }).toContain('last');
  expect(await committed()).toEqual(['first', 'last']);
}, 300_000);
