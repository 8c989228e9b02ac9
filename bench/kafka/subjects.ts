import type { Kafka as KafkajsClient } from 'kafkajs';
import { confluentSubjects, loadConfluent } from '../side-by-side/confluent.ts';
import type { Subject } from './load.ts';
import { type BenchRecord, type RecordShape, recordsOf } from './records.ts';

/** What one client gets, as JSON. */
export interface SubjectSetup extends RecordShape {
  readonly bootstrap: readonly string[];
  readonly compression?: 'zstd' | 'lz4' | undefined;
  /** PEM of the authority, for TLS. */
  readonly ca?: string | undefined;
}

/** Adapts a client that takes only arrays. */
function sendsOf(
  setup: SubjectSetup,
  send: (records: BenchRecord[]) => Promise<unknown>,
): Pick<Subject, 'send' | 'sendArray'> {
  const next = recordsOf(setup);
  return { send: () => send([next()]), sendArray: (length) => send(Array.from({ length }, next)) };
}

async function sendonce(setup: SubjectSetup): Promise<Subject> {
  const { createProducer } = await import('@sendonce/producer-core');
  const { createKafkaTransport } = await import('@sendonce/transport-kafka');
  const { bootstrap, ca, compression } = setup;
  const next = recordsOf(setup);
  const producer = await createProducer({
    transport: createKafkaTransport({
      brokers: bootstrap,
      clientId: 'bench',
      ...(ca === undefined ? {} : { ssl: { ca } }),
    }),
    logger: { info: () => {}, warn: console.error },
    ...(compression === undefined ? {} : { compression }),
  });
  return {
    send: () => producer.send(next()),
    sendArray: (length) => producer.sendBatch(Array.from({ length }, next)),
    enqueue: () => (producer.enqueue(next()) ? undefined : producer.ready()),
    acknowledged: () => producer.stats().recordsAcknowledged,
    flush: () => producer.flush(),
    close: () => producer.close(),
  };
}

async function kafkajs(Kafka: typeof KafkajsClient, setup: SubjectSetup): Promise<Subject> {
  const { bootstrap, topic, ca } = setup;
  const producer = new Kafka({
    brokers: [...bootstrap],
    clientId: 'bench',
    logLevel: 0,
    ...(ca === undefined ? {} : { ssl: { ca } }),
  }).producer({ idempotent: true });
  await producer.connect();
  return {
    ...sendsOf(setup, (messages) => producer.send({ topic, acks: -1, messages })),
    close: () => producer.disconnect(),
  };
}

async function kafkaTs(setup: SubjectSetup): Promise<Subject> {
  const { createKafkaClient } = await import('kafka-ts');
  const { bootstrap, ca } = setup;
  const producer = createKafkaClient({
    clientId: 'bench',
    bootstrapServers: bootstrap.map((address) => {
      const [host = '', port] = address.split(':');
      return { host, port: Number(port) };
    }),
    ...(ca === undefined ? {} : { ssl: { ca } }),
  }).createProducer({});
  return { ...sendsOf(setup, (messages) => producer.send(messages)), close: () => producer.close() };
}

async function platformatic(setup: SubjectSetup): Promise<Subject> {
  const { Producer, stringSerializers } = await import('@platformatic/kafka');
  const { bootstrap, ca, compression } = setup;
  const producer = new Producer({
    clientId: 'bench',
    bootstrapBrokers: [...bootstrap],
    idempotent: true,
    acks: -1,
    serializers: stringSerializers,
    ...(compression === undefined ? {} : { compression }),
    ...(ca === undefined ? {} : { tls: { ca } }),
  });
  return { ...sendsOf(setup, (messages) => producer.send({ messages })), close: () => producer.close(true) };
}

async function confluent(setup: SubjectSetup, tuning: object): Promise<Subject> {
  const { bootstrap, topic, ca, compression = 'none' } = setup;
  const settings = { 'enable.idempotence': true, 'compression.codec': compression, ...tuning };
  const producer = loadConfluent(bootstrap, ca).producer(settings);
  await producer.connect();
  return { ...sendsOf(setup, (messages) => producer.send({ topic, messages })), close: () => producer.disconnect() };
}

/** Each loads its client alone: what lies in memory costs every garbage collection. */
export const subjects: Readonly<Record<string, (setup: SubjectSetup) => Promise<Subject>>> = {
  sendonce,
  'sendonce-kafkajs': async (setup) => kafkajs((await import('@sendonce/kafkajs')).Kafka, setup),
  'kafka-ts': kafkaTs,
  kafkajs: async (setup) => kafkajs((await import('kafkajs')).Kafka, setup),
  platformatic,
  ...confluentSubjects(confluent, { 'linger.ms': 0, 'socket.nagle.disable': true }),
};
