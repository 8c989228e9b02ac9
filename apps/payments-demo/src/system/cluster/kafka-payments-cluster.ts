import { offsetsOf, withAdminOf } from '@sendonce/test-services';
import { createKafkaTransport, kafkajsCodecs } from '@sendonce/transport-kafka';
import kafkajs, { Kafka, logLevel } from 'kafkajs';
import { readWholeTopic } from './kafka-read-all.ts';
import type { PaymentsCluster } from './payments-cluster.ts';

export interface KafkaPaymentsClusterOptions {
  /** `host:port`; one that responds is enough. */
  readonly brokers: readonly string[];
}

const retry = {
  initialRetryTime: 100,
  maxRetryTime: 1_000,
  retries: 8,
};

/** A real cluster. Audits read it with kafkajs, independently of the code that they check. */
export function kafkaPaymentsCluster({ brokers }: KafkaPaymentsClusterOptions): PaymentsCluster {
  const kafka = new Kafka({
    brokers: [...brokers],
    clientId: 'payments-demo',
    connectionTimeout: 3_000,
    requestTimeout: 10_000,
    retry,
    logLevel: logLevel.NOTHING,
  });
  return {
    transport: () => createKafkaTransport({ brokers, clientId: 'payments-demo' }),
    committedOffsets: (groupId, topic) =>
      withAdminOf(kafka, async (admin) => {
        const [offsets] = await admin.fetchOffsets({ groupId, topics: [topic] });
        const committed = (offsets?.partitions ?? []).map(
          ({ partition, offset }) => [partition, BigInt(offset)] as const,
        );
        return new Map(committed.filter(([, offset]) => offset >= 0n));
      }),
    readAll: async (topic) => {
      await limitDecompression();
      const ends = await withAdminOf(kafka, (admin) => offsetsOf(admin, topic));
      return readWholeTopic(kafka, topic, ends);
    },
    batchesRecognised: () => null,
  };
}

/** kafkajs's own codec unpacks whatever it is sent: one small batch could take all memory. */
async function limitDecompression(): Promise<void> {
  Object.assign(kafkajs.CompressionCodecs, await kafkajsCodecs());
}
