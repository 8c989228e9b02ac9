import { Kafka as DropIn } from '@sendonce/kafkajs';
import { Kafka, logLevel, type ProducerConfig } from 'kafkajs';
import { type ChaosClient, type ClientSetup, closeInTime } from './chaos-client.ts';

export const startKafkajs = (setup: ClientSetup): Promise<ChaosClient> => start(Kafka, { idempotent: true }, setup);

/** With default options, as an unchanged application has them. */
export const startDropIn = (setup: ClientSetup): Promise<ChaosClient> => start(DropIn, {}, setup);

async function start(
  Client: typeof Kafka,
  config: ProducerConfig,
  { bootstrap, topic, requestTimeoutMs }: ClientSetup,
): Promise<ChaosClient> {
  const kafka = new Client({
    brokers: [...bootstrap],
    clientId: 'chaos',
    ...(requestTimeoutMs === undefined ? {} : { requestTimeout: requestTimeoutMs }),
    logLevel: logLevel.NOTHING,
  });
  const producer = kafka.producer(config);
  await producer.connect();
  return {
    send: async (partition, value) => {
      await producer.send({ topic, acks: -1, messages: [{ partition, value }] });
    },
    close: () => closeInTime(producer.disconnect()),
  };
}
