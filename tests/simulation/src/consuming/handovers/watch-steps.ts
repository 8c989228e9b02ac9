import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { ProtocolTransport } from '@sendonce/producer-core/transport';
import type { Step } from './plan.ts';

const stepsOfRequests: Readonly<Record<string, Step>> = {
  JoinGroup: 'join sent',
  SyncGroup: 'sync sent',
  OffsetFetch: 'committed offsets requested',
  ListOffsets: 'log offsets requested',
  OffsetCommit: 'last commit sent',
};

/** Reports the steps of a rebalance that only a member's requests and responses show. The caller decides whether a commit is the last. */
export function watchSteps(transport: ProtocolTransport, onStep: (step: Step) => void): ProtocolTransport {
  const request: ProtocolTransport['request'] = async (brokerId, api, body, options) => {
    const responding = transport.request(brokerId, api, body, options);
    const step = stepsOfRequests[api.name];
    // No application code can run inside the call that sends a request.
    if (step !== undefined) queueMicrotask(() => onStep(step));
    const response = await responding;
    const { errorCode, assignment } = response.body as { readonly errorCode?: number; readonly assignment?: unknown };
    if (errorCode === protocolErrorCodes.REBALANCE_IN_PROGRESS) onStep('rebalance announced');
    else if (assignment) onStep('assignment received');
    return response;
  };
  return { ...transport, request };
}
