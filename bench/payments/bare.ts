import type * as Consumer from '@sendonce/consumer';
import type * as ProducerCore from '@sendonce/producer-core';
import type * as TransportKafka from '@sendonce/transport-kafka';
import { inTransaction } from './by-hand.ts';
import type { Order } from './order.ts';
import { type Instance, insertOrder, type ServiceParts } from './service.ts';
import { loadSdk } from './setup.ts';

/** The least that the path can take: a commit, a produce, a fetch and a commit. With no outbox and no idempotency keys, it survives no crash. */
export async function startBare({ pool, brokers, topic, book, sdk }: ServiceParts): Promise<Instance> {
  const { createKafkaTransport } = loadSdk<typeof TransportKafka>(sdk, 'sendonce/transport-kafka');
  const { createProducer } = loadSdk<typeof ProducerCore>(sdk, 'sendonce/producer-core');
  const { createConsumer } = loadSdk<typeof Consumer>(sdk, 'sendonce/consumer');
  const producer = await createProducer({ transport: createKafkaTransport({ brokers }) });
  await createConsumer({
    transport: createKafkaTransport({ brokers }),
    groupId: topic,
    topics: [topic],
    from: 'earliest',
    decode: (value) => JSON.parse(String(value)) as Order,
    handle: ({ value }) => inTransaction(pool, (client) => book(client, value)),
  });
  return {
    async accept(order) {
      await inTransaction(pool, async (client) => void (await insertOrder(client, order)));
      await producer.send({ topic, key: order.account, value: JSON.stringify(order) });
    },
  };
}
