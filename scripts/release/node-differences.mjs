// Prints, as JSON, the results that could depend on the version of Node. It runs in a project that has installed the tarballs.
import kafkajs from 'kafkajs';
import { createConsumer } from 'sendonce/consumer';
import { createDeduplicator, memoryStore } from 'sendonce/consumer-dedup';
import { createProducer } from 'sendonce/producer-core';
import { createMemoryCluster } from 'sendonce/transport-memory';
import { z } from 'zod';

async function deduplicate(ids) {
  const store = memoryStore();
  const claim = store.claim.bind(store);
  const claims = [];
  store.claim = (namespace, requests, times) => {
    for (const { key, fingerprint, note } of requests) claims.push([String(key), fingerprint.toString('hex'), note]);
    return claim(namespace, requests, times);
  };
  const dedup = createDeduplicator({ store, namespace: 'billing', key: { jsonPointer: '/id' } });
  const outcomes = [];
  for (const [offset, id] of ids.entries()) {
    const value = Buffer.from(`{ "total": 12345678901234567890.10, "id": ${id} }`);
    const outcome = await dedup
      .process({ topic: 'orders', partition: 0, offset, value }, () => {})
      .catch((error) => ({ error }));
    outcomes.push(outcome.error?.code ?? outcome.status);
  }
  await dedup.close();
  return { claims, outcomes };
}

async function decodeLongNumber(compression) {
  const kafka = createMemoryCluster({ topics: { orders: {} } });
  const producer = await createProducer({ transport: kafka.transport(), compression });
  await producer.send({ topic: 'orders', value: '{"id":9007199254740993}'.padEnd(500) });
  await producer.close();
  let starting;
  const { value } = await new Promise((handle) => {
    const decode = z.object({ id: z.bigint() });
    starting = createConsumer({ transport: kafka.transport(), groupId: 'g', topics: ['orders'], decode, handle });
  });
  await (await starting).close();
  return String(value.id);
}

async function sendThroughAlias(value) {
  const kafka = new kafkajs.Kafka({ brokers: [process.env.KAFKA_BROKERS], logLevel: kafkajs.logLevel.NOTHING });
  const [producer, consumer] = [kafka.producer(), kafka.consumer({ groupId: 'g' })];
  await Promise.all([producer.connect(), consumer.connect()]);
  await producer.send({ topic: 'alias', messages: [{ value }] });
  await consumer.subscribe({ topic: 'alias', fromBeginning: true });
  const { message } = await new Promise((eachMessage, reject) => consumer.run({ eachMessage }).catch(reject));
  await Promise.all([producer.disconnect(), consumer.disconnect()]);
  return String(message.value);
}

const ids = ['9007199254740993', '9007199254740992', '"9007199254740993"', '7', '7.0', '1e3', `"${'é'.repeat(200)}"`];
const codecs = ['gzip', 'snappy', 'lz4', 'zstd'];
console.log(
  JSON.stringify({
    ...(await deduplicate(ids)),
    decoded: await Promise.all(codecs.map((codec) => decodeLongNumber(codec).catch(String))),
    throughAlias: await sendThroughAlias('paid'),
  }),
);
