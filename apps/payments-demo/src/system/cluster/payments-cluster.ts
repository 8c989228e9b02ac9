import type { TopicOptions, TransportSource } from '@sendonce/client';

/** A record as it lies in the log, of whatever broker. */
export interface ConsumedRecord {
  readonly topic: string;
  readonly partition: number;
  readonly offset: bigint;
  readonly key: Buffer | null;
  readonly value: Buffer | null;
  readonly headers: readonly (readonly [name: string, value: Buffer | null])[];
}

/** What the system needs of a Kafka: the one in this process, or a real one. */
export interface PaymentsCluster extends TransportSource {
  /** Offset of the next record a group has to process, by partition; absent where it committed nothing. */
  committedOffsets(groupId: string, topic: string): Promise<ReadonlyMap<number, bigint>>;
  /** Everything that a topic holds now, in the order of each partition. For audits, not for processing. */
  readAll(topic: string): Promise<readonly ConsumedRecord[]>;
  /** Batches that brokers recognised as repeats of one they had. `null` where that can't be seen from outside. */
  batchesRecognised(): number | null;
}

/** Up to three replicas, since the demo also runs on a single broker. Rejects at once if no broker responds. */
export async function replicatedTopic(cluster: TransportSource, partitions: number): Promise<TopicOptions> {
  const transport = cluster.transport();
  try {
    await transport.connect();
    const replicationFactor = Math.min(3, (await transport.metadata([])).brokers.length);
    return { partitions, replicationFactor, config: { 'min.insync.replicas': Math.max(1, replicationFactor - 1) } };
  } finally {
    await transport.close();
  }
}
