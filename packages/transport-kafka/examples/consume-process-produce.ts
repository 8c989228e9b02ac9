import { setTimeout } from 'node:timers/promises';
import { type ConsumerGroupMetadata, createProducer } from '@sendonce/producer-core';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import { Kafka } from 'kafkajs';

const brokers = process.env.BROKERS!.split(',');
// Create the producer first: it aborts any transaction that a crashed instance left open, before the consumer fetches
// its offsets.
const producer = await createProducer({ transport: createKafkaTransport({ brokers }), transactionalId: 'billing-1' });

const consumer = new Kafka({ brokers }).consumer({ groupId: 'billing', sessionTimeout: 6_000, heartbeatInterval: 500 });
let group: ConsumerGroupMetadata | null = null;
consumer.on('consumer.group_join', () => {
  group = null; // kafkajs reports the generation on the first heartbeat, not here
});
consumer.on('consumer.heartbeat', ({ payload: { groupId, memberId, groupGenerationId } }) => {
  group = { groupId, memberId, generationId: groupGenerationId };
});

await consumer.connect();
await consumer.subscribe({ topics: ['orders'], fromBeginning: true });
await consumer.run({
  autoCommit: false, // the transaction commits the offsets
  eachMessage: async ({ topic, partition, message, heartbeat }) => {
    for (; group === null; await setTimeout(50)) await heartbeat();
    const reader = group;
    await producer.transaction((tx) => {
      tx.send({ topic: 'invoices', key: message.key, value: `invoice for ${message.value}` });
      tx.consumed(reader, [{ topic, partition, offset: message.offset }]);
    });
  },
});
