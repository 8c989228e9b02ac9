import type { ConsumerOptions } from '@sendonce/consumer';
import type { ConsumerRunConfig } from 'kafkajs';
import { confluentSubjects, loadConfluent } from '../side-by-side/confluent.ts';

/** What one client gets, as JSON. */
export interface ConsumeSetup {
  readonly bootstrap: readonly string[];
  readonly topic: string;
  readonly groupId: string;
  /** PEM of the authority, for TLS. */
  readonly ca?: string | undefined;
  /** Whether the client is timed on a backlog. Otherwise it keeps its default options, as the chaos tests need. */
  readonly isBacklog?: boolean;
}

type OnValue = (value: Buffer | string | null) => void;
type Stop = () => Promise<unknown>;

/** Starts a client that hands each record's value to `onValue`. */
export type Start = (setup: ConsumeSetup, onValue: OnValue) => Promise<Stop>;

/** Some clients close only after their last fetch, which by default waits five seconds at the end of the log. No fetch waits within a backlog. */
const fetchWaitMs = 20;
/** By default, platformatic commits after every fetch, which is slower. */
const commitIntervalMs = 1_000;

const batchHandler =
  (onValue: OnValue) =>
  async (messages: readonly { readonly value: Parameters<OnValue>[0] }[]): Promise<void> => {
    for (const { value } of messages) onValue(value);
  };

const eachMessage = (onValue: OnValue): ConsumerRunConfig => ({
  eachMessage: async ({ message }) => onValue(message.value),
});

function eachBatch(onValue: OnValue): ConsumerRunConfig {
  const handle = batchHandler(onValue);
  return { eachBatch: ({ batch }) => handle(batch.messages) };
}

async function sendonce(
  { bootstrap, topic, groupId, ca }: ConsumeSetup,
  work: Pick<ConsumerOptions, 'handle' | 'handleBatch'>,
): Promise<Stop> {
  const { createConsumer } = await import('@sendonce/consumer');
  const { createKafkaTransport } = await import('@sendonce/transport-kafka');
  const transport = createKafkaTransport({ brokers: bootstrap, clientId: 'bench', ...(ca && { ssl: { ca } }) });
  const consumer = await createConsumer({ transport, groupId, topics: [topic], ...work });
  return () => consumer.close();
}

async function kafkajs(
  { Kafka }: Pick<typeof import('kafkajs'), 'Kafka'>,
  { bootstrap, topic, groupId, ca, isBacklog }: ConsumeSetup,
  work: ConsumerRunConfig,
): Promise<Stop> {
  const kafka = new Kafka({ brokers: [...bootstrap], logLevel: 0, ...(ca && { ssl: { ca } }) });
  const consumer = kafka.consumer({ groupId, ...(isBacklog && { maxWaitTimeInMs: fetchWaitMs }) });
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run(work);
  return () => consumer.disconnect();
}

const kafkaTs: Start = async ({ bootstrap, topic, groupId, ca, isBacklog }, onValue) => {
  const { createKafkaClient } = await import('kafka-ts');
  const consumer = await createKafkaClient({
    clientId: 'bench',
    bootstrapServers: bootstrap.map((address) => {
      const [host = '', port] = address.split(':');
      return { host, port: Number(port) };
    }),
    ...(ca && { ssl: { ca } }),
  }).startConsumer({
    groupId,
    topics: [topic],
    fromBeginning: true,
    onBatch: batchHandler(onValue),
    ...(isBacklog && { maxWaitMs: fetchWaitMs }),
  });
  return () => consumer.close();
};

const platformatic: Start = async ({ bootstrap, topic, groupId, ca, isBacklog }, onValue) => {
  const { Consumer } = await import('@platformatic/kafka');
  const consumer = new Consumer({
    clientId: 'bench',
    bootstrapBrokers: [...bootstrap],
    groupId,
    ...(ca && { tls: { ca } }),
  });
  const stream = await consumer.consume({
    topics: [topic],
    mode: 'earliest',
    ...(isBacklog ? { autocommit: commitIntervalMs, maxWaitTime: fetchWaitMs } : { autocommit: true }),
  });
  stream.on('data', ({ value }) => onValue(value));
  return async () => consumer.close(true);
};

async function confluent(setup: ConsumeSetup, tuning: object, work: ConsumerRunConfig): Promise<Stop> {
  const { bootstrap, topic, groupId, ca, isBacklog } = setup;
  const consumer = loadConfluent(bootstrap, ca).consumer({
    'group.id': groupId,
    'auto.offset.reset': 'earliest',
    ...(isBacklog && { 'fetch.wait.max.ms': fetchWaitMs }),
    ...tuning,
  });
  await consumer.connect();
  await consumer.subscribe({ topics: [topic] });
  await consumer.run(work);
  return () => consumer.disconnect();
}

const confluentWith = (workOf: (onValue: OnValue) => ConsumerRunConfig, suffix = ''): Record<string, Start> =>
  confluentSubjects(
    (setup: ConsumeSetup, tuning, onValue: OnValue) => confluent(setup, tuning, workOf(onValue)),
    { 'fetch.queue.backoff.ms': 10, 'js.consumer.max.batch.size': 1_000 },
    suffix,
  );

/** Each loads its client alone: what lies in memory costs every garbage collection. */
export const subjects: Readonly<Record<string, Start>> = {
  sendonce: (setup, onValue) => sendonce(setup, { handle: async ({ value }) => onValue(value) }),
  'sendonce, batches': (setup, onValue) => sendonce(setup, { handleBatch: batchHandler(onValue) }),
  'sendonce-kafkajs': async (setup, onValue) => kafkajs(await import('@sendonce/kafkajs'), setup, eachMessage(onValue)),
  'kafka-ts, batches': kafkaTs,
  platformatic,
  kafkajs: async (setup, onValue) => kafkajs(await import('kafkajs'), setup, eachMessage(onValue)),
  'kafkajs, batches': async (setup, onValue) => kafkajs(await import('kafkajs'), setup, eachBatch(onValue)),
  ...confluentWith(eachMessage),
  ...confluentWith(eachBatch, ', batches'),
};

/** Both of sendonce's handlers, and the best ordinary use of each installed peer. */
export const productionSubjects: readonly string[] = [
  'sendonce',
  'sendonce, batches',
  'kafka-ts, batches',
  'platformatic',
  'kafkajs, batches',
  'confluent-tuned, batches',
].filter((name) => name in subjects);
