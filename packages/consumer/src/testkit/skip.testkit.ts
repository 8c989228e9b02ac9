import { offsetCommit } from '@sendonce/kafka-protocol';
import { Coordinator } from '../group/coordinator.ts';
import type { ConsumerMessage } from '../model/message.ts';
import { encodeSkips, type PauseRequest } from '../partition/commit-metadata.ts';
import { skipGroupOf } from '../partition/skips.ts';
import type { SimulatedGroup } from './simulated-group.testkit.ts';

/** Gives up a message of the first partition, as `sendonce skip` does. Without a message, it stores only the pause request. */
export async function skipIn(
  group: SimulatedGroup,
  message: ConsumerMessage | undefined,
  pause: PauseRequest | null = null,
): Promise<void> {
  const transport = group.cluster.transport();
  await transport.connect();
  const groupId = skipGroupOf('ledger');
  const skips = message ? [{ offset: Number(message.offset), timestamp: message.timestamp, skippedAtMs: 0 }] : [];
  const committedMetadata = encodeSkips(skips, pause);
  const partitions = [{ partitionIndex: 0, committedOffset: message?.offset ?? 0n, committedMetadata }];
  const request = { groupId, generationIdOrMemberEpoch: -1, topics: [{ name: 'payments', partitions }] };
  await new Coordinator(transport, groupId, group.runtime).request(offsetCommit, request, {
    versions: { min: 2, max: 9 },
  });
  await transport.close();
}

/** Pauses or resumes `payments`, as `sendonce pause` and `resume` do. */
export async function pauseIn(
  group: SimulatedGroup,
  isPaused: boolean,
  isForGroup = false,
  skipped?: ConsumerMessage,
): Promise<PauseRequest> {
  const request = { isPaused, isForGroup, atMs: Math.floor(group.runtime.wallClockMs()) };
  await skipIn(group, skipped, request);
  return request;
}
