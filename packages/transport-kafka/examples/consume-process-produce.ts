import { setTimeout } from 'node:timers/promises';
import {
  type ConsumerGroupMetadata,
  createProducer,
  createTransactionPool,
  TransactionError,
} from '@sendonce/producer-core';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import { Kafka } from 'kafkajs';

const brokers = process.env.BROKERS!.split(',');
// Create the pool first: it aborts any transaction that a crashed instance left open, before the consumer fetches
// its offsets. The pool also replaces a producer that Kafka 3 has fenced after a transaction timeout.
const pool = await createTransactionPool({
  transactionalIdPrefix: 'billing-1',
  size: 1,
  create: (transactionalId) => createProducer({ transport: createKafkaTransport({ brokers }), transactionalId }),
});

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
    try {
      await pool.transaction((tx) => {
        tx.send({ topic: 'invoices', key: message.key, value: `invoice for ${message.value}` });
        tx.consumed(reader, [{ topic, partition, offset: message.offset }]);
      });
    } catch (error) {
      if (error instanceof TransactionError && error.outcome === 'unknown') {
        // The transaction may have committed, and kafkajs would retry the message without reading the group's offsets.
        // After a restart, the new pool ends that transaction, and the committed offsets decide.
        console.error(error);
        process.exit(1);
      }
      group = null; // the membership may have expired, so the retry starts with a heartbeat
      // The pool recovers from a timeout, but kafkajs would stop at the producer's `retriable: false`.
      const hasTimedOut = error instanceof TransactionError && error.code === 'TRANSACTION_TIMEOUT';
      throw hasTimedOut ? new Error(error.message) : error;
    }
  },
});
