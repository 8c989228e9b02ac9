/** The requests that connections, transactional producers, consumers and the dead-letter tools send. */
const usedApis = [
  ...(['apiVersions', 'saslHandshake', 'saslAuthenticate', 'metadata', 'findCoordinator'] as const),
  ...(['initProducerId', 'addPartitionsToTxn', 'produce', 'addOffsetsToTxn', 'txnOffsetCommit', 'endTxn'] as const),
  ...(['joinGroup', 'syncGroup', 'heartbeat', 'consumerGroupHeartbeat', 'leaveGroup', 'offsetCommit'] as const),
  ...(['offsetFetch', 'listOffsets', 'fetch', 'createTopics', 'describeConfigs'] as const),
  ...(['listGroups', 'describeGroups', 'consumerGroupDescribe'] as const),
];
type ApiName = (typeof usedApis)[number];

/** The part of an in-memory cluster that {@link slowDown} uses. The cluster's package depends on this one, so its type is not imported. */
interface Cluster {
  readonly faults: { delay(match: { api: ApiName; times: number }, delays: { replyMs: number }): unknown };
}

/** Delays every response to these requests, until the cluster's faults are cleared. */
export function slowDown({ faults }: Cluster, replyMs: number, apis: readonly ApiName[] = usedApis): void {
  for (const api of apis) faults.delay({ api, times: Number.POSITIVE_INFINITY }, { replyMs });
}
