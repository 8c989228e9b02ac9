import { encodeSkips, skipGroupOf } from '@sendonce/consumer/operations';
import { offsetCommit } from '@sendonce/kafka-protocol';
import { lookUpCoordinator } from '@sendonce/producer-core/transport';
import { groupId, type HoldingWorld, type LiveOrder, topic } from './world.ts';

/** Commits what `sendonce skip` does. */
export async function skip({ cluster, orders, runtime, coverage }: HoldingWorld, order: LiveOrder): Promise<void> {
  coverage.add(`skips of ${order.course} orders`);
  order.isSkipped = true;
  const skips = [...orders.values()]
    .filter(({ partition, isSkipped }) => isSkipped && partition === order.partition)
    .map(({ offset, timestamp }) => ({ offset, timestamp, skippedAtMs: runtime.wallClockMs() }));
  const entry = { partitionIndex: order.partition, committedOffset: 0n, committedMetadata: encodeSkips(skips) };
  const options = { timeoutMs: 5_000, connection: 'skips' };
  const transport = cluster.transport();
  await transport.connect(new AbortController().signal);
  const { nodeId } = await lookUpCoordinator(transport, { key: skipGroupOf(groupId), keyType: 0 }, options);
  const { body } = await transport.request(
    nodeId,
    offsetCommit,
    { groupId: skipGroupOf(groupId), generationIdOrMemberEpoch: -1, topics: [{ name: topic, partitions: [entry] }] },
    { ...options, versions: { min: 2, max: 9 } },
  );
  await transport.close();
  const { errorCode } = body.topics[0]!.partitions[0]!;
  if (errorCode !== 0) throw new Error(`The skip was refused with error code ${errorCode}.`);
}
