import { offsetCommit } from '@sendonce/kafka-protocol';
import { Coordinator } from '../group/coordinator.ts';
import type { ConsumerMessage } from '../model/message.ts';
import { encodeSkips } from '../partition/commit-metadata.ts';
import { skipGroupOf } from '../partition/skips.ts';
import type { SimulatedGroup } from './simulated-group.testkit.ts';

/** Gives up a message of the first partition, as `sendonce skip` does. */
export async function skipIn(group: SimulatedGroup, { offset, timestamp }: ConsumerMessage): Promise<void> {
  const transport = group.cluster.transport();
  await transport.connect();
  const groupId = skipGroupOf('ledger');
  const committedMetadata = encodeSkips([{ offset: Number(offset), timestamp, skippedAtMs: 0 }]);
  const topics = [
    { name: 'payments', partitions: [{ partitionIndex: 0, committedOffset: offset, committedMetadata }] },
  ];
  const request = { groupId, generationIdOrMemberEpoch: -1, topics };
  await new Coordinator(transport, groupId, group.runtime).request(offsetCommit, request, {
    versions: { min: 2, max: 9 },
  });
  await transport.close();
}
