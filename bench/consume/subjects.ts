import type { ConsumerOptions } from '@sendonce/consumer';
import { confluentSubjects, loadConfluent } from '../side-by-side/confluent.ts';

/** What one client gets, as JSON. */
export interface ConsumeSetup {
  readonly bootstrap: readonly string[];
  readonly topic: string;
  readonly groupId: string;
}

/** Starts a client that hands each message's value to `onValue`, with its default options and one message a call where it has that. */
type Start = (setup: ConsumeSetup, onValue: (value: Uint8Array | null) => void) => Promise<unknown>;

async function startSendonce(
  { bootstrap, topic, groupId }: ConsumeSetup,
  work: Pick<ConsumerOptions, 'handle' | 'handleBatch'>,
): Promise<unknown> {
  const { createConsumer } = await import('@sendonce/consumer');
  const { createKafkaTransport } = await import('@sendonce/transport-kafka');
  const transport = createKafkaTransport({ brokers: bootstrap, clientId: 'bench' });
  return createConsumer({ transport, groupId, topics: [topic], ...work });
}

const sendonce: Start = (setup, onValue) => startSendonce(setup, { handle: async ({ value }) => onValue(value) });

const sendonceBatches: Start = (setup, onValue) =>
  startSendonce(setup, {
    handleBatch: async (messages) => {
      for (const { value } of messages) onValue(value);
    },
  });

async function startKafkajs(
  { Kafka }: Pick<typeof import('kafkajs'), 'Kafka'>,
  ...[{ bootstrap, topic, groupId }, onValue]: Parameters<Start>
): Promise<void> {
  const consumer = new Kafka({ brokers: [...bootstrap], logLevel: 0 }).consumer({ groupId });
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({ eachMessage: async ({ message }) => onValue(message.value) });
}

const kafkaTs: Start = async ({ bootstrap, topic, groupId }, onValue) => {
  const { createKafkaClient } = await import('kafka-ts');
  return createKafkaClient({
    clientId: 'bench',
    bootstrapServers: bootstrap.map((address) => {
      const [host = '', port] = address.split(':');
      return { host, port: Number(port) };
    }),
  }).startConsumer({
    groupId,
    topics: [topic],
    fromBeginning: true,
    onBatch: async (messages) => {
      for (const { value } of messages) onValue(value as Uint8Array | null);
    },
  });
};

const platformatic: Start = async ({ bootstrap, topic, groupId }, onValue) => {
  const { Consumer } = await import('@platformatic/kafka');
  const consumer = new Consumer({ clientId: 'bench', bootstrapBrokers: [...bootstrap], groupId });
  const stream = await consumer.consume({ topics: [topic], mode: 'earliest', autocommit: true });
  stream.on('data', ({ value }) => onValue(value));
};

async function confluent(
  { bootstrap, topic, groupId }: ConsumeSetup,
  tuning: object,
  onValue: Parameters<Start>[1],
): Promise<void> {
  const consumer = loadConfluent(bootstrap).consumer({
    'group.id': groupId,
    'auto.offset.reset': 'earliest',
    ...tuning,
  });
  await consumer.connect();
  await consumer.subscribe({ topics: [topic] });
  await consumer.run({ eachMessage: async ({ message }) => onValue(message.value) });
}

/** Each loads its client alone: what lies in memory costs every garbage collection. */
export const subjects: Readonly<Record<string, Start>> = {
  sendonce,
  'sendonce, batches': sendonceBatches,
  'sendonce-kafkajs': async (...given) => startKafkajs(await import('@sendonce/kafkajs'), ...given),
  'kafka-ts, batches': kafkaTs,
  platformatic,
  kafkajs: async (...given) => startKafkajs(await import('kafkajs'), ...given),
  ...confluentSubjects(confluent, { 'fetch.queue.backoff.ms': 10, 'js.consumer.max.batch.size': 1_000 }),
};
