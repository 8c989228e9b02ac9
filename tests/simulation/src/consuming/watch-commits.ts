import { offsetCommit, txnOffsetCommit } from '@sendonce/kafka-protocol';
import type { ProtocolTransport } from '@sendonce/producer-core/transport';
import type { MessageLedger } from './message-ledger.ts';
import { type ConsumingWorld, groupId } from './world.ts';

/** While the coordinator is down, each poll reads the group's whole log. */
const pollMs = 300;

interface CommitRequest {
  readonly topics: { name: string; partitions: { partitionIndex: number; committedOffset: bigint }[] }[];
}
type CommitResponse = ReturnType<typeof offsetCommit.decodeResponse>['body'];

/** Reports a member's commit requests, and the responses to plain ones, to the ledger. */
export function watchCommits(transport: ProtocolTransport, ledger: MessageLedger, member: string): ProtocolTransport {
  const request: ProtocolTransport['request'] = async (brokerId, api, body, options) => {
    if (api.key !== offsetCommit.key && api.key !== txnOffsetCommit.key)
      return transport.request(brokerId, api, body, options);
    const commits = new Map(
      (body as unknown as CommitRequest).topics.flatMap(({ name: topic, partitions }) =>
        partitions.map(
          ({ partitionIndex: partition, committedOffset }) =>
            [ledger.partition({ topic, partition }), Number(committedOffset)] as const,
        ),
      ),
    );
    for (const [partition, offset] of commits) partition.commits(member, offset);
    const response = await transport.request(brokerId, api, body, options);
    // An offset in a transaction counts only once that commits.
    if (api.key === txnOffsetCommit.key) return response;
    for (const { name: topic, partitions } of (response.body as unknown as CommitResponse).topics) {
      for (const { partitionIndex, errorCode } of partitions) {
        const partition = ledger.partition({ topic, partition: partitionIndex });
        // The member never sees the response on a connection that it has given up, and may have sent a newer commit since.
        if (errorCode === 0 && options.signal?.aborted) continue;
        partition.commitEnds(commits.get(partition)!, errorCode === 0);
      }
    }
    return response;
  };
  return { ...transport, request };
}

/** Reports the group's offsets to the ledger at intervals, whoever committed them and however late. */
export function watchGroupOffsets({ plan, runtime, cluster, ledger }: ConsumingWorld): { end(): void } {
  const poll = (): void => {
    for (const each of ledger.partitionsOf(plan.topics))
      each.finds(cluster.committedOffset(groupId, each.topic, each.partition));
    timer = runtime.schedule(pollMs, poll);
  };
  let timer = runtime.schedule(pollMs, poll);
  return { end: () => runtime.cancel(timer) };
}
