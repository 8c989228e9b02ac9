import type { FaultMatch, MemoryCluster } from '@sendonce/transport-memory';

type ApiName = NonNullable<FaultMatch['api']>;

/** The requests that connections, transactional producers, consumers and the dead-letter tools send. */
const usedApis: readonly ApiName[] = [
  ...(['apiVersions', 'saslHandshake', 'saslAuthenticate', 'metadata', 'findCoordinator'] as const),
  ...(['initProducerId', 'addPartitionsToTxn', 'produce', 'addOffsetsToTxn', 'txnOffsetCommit', 'endTxn'] as const),
  ...(['joinGroup', 'syncGroup', 'heartbeat', 'consumerGroupHeartbeat', 'leaveGroup', 'offsetCommit'] as const),
  ...(['offsetFetch', 'listOffsets', 'fetch', 'createTopics', 'describeConfigs'] as const),
  ...(['listGroups', 'describeGroups', 'consumerGroupDescribe'] as const),
];

/** Delays every response to these requests, until the cluster's faults are cleared. */
export function slowDown({ faults }: MemoryCluster, replyMs: number, apis = usedApis): void {
  for (const api of apis) faults.delay({ api, times: Number.POSITIVE_INFINITY }, { replyMs });
}
