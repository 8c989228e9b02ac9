import { type Partitioner, partitionForKey } from '@sendonce/producer-core';
import { ignoringHeaders } from '@sendonce/producer-core/transport';
import type { ICustomPartitioner } from 'kafkajs-original';
import { DefaultPartitioner } from '../original.ts';
import type { MessageRecord } from './call.ts';
import type { TopicLane } from './topic-lane.ts';

/**
 * Creates the kafkajs partitioner once, so that its state outlasts a reconnect. Each session calls the returned function to get a sendonce
 * partitioner that reads the session's partition metadata.
 */
export function adaptPartitioner(create: ICustomPartitioner): (laneOf: (topic: string) => TopicLane) => Partitioner {
  const choose = create();
  const isDefault = create === DefaultPartitioner;
  return (laneOf) =>
    ignoringHeaders((record, partitionCount) => {
      const { topic, key, message } = record as MessageRecord;
      // The same hash as kafkajs's, which computes it with BigInt.
      if (isDefault && key != null) return partitionForKey(key, partitionCount);
      const known = laneOf(topic).partitionMetadata;
      // Another producer of the session may have seen new partitions first.
      const partitionMetadata = known.length > partitionCount ? known.slice(0, partitionCount) : known;
      const partition: unknown = choose({ topic, partitionMetadata, message });
      return typeof partition === 'string' ? Number(partition) : (partition as number);
    });
}
