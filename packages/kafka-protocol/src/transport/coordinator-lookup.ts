import { findCoordinator } from '../messages/find-coordinator.ts';
import { protocolErrorCodes } from '../wire/error-codes.ts';
import type { ProtocolRequestOptions, ProtocolTransport } from './transport.ts';

/** Identifies a coordinator. */
export interface CoordinatorKey {
  /** The group ID or transactional ID. */
  readonly key: string;
  /** 0 for a group coordinator, 1 for a transaction coordinator. */
  readonly keyType: 0 | 1;
}

/**
 * The advice for COORDINATOR_NOT_AVAILABLE at a client's start. A cluster with too few brokers to create the coordinator's internal topic
 * returns only that code, as does one whose coordinator is restarting.
 */
export const noCoordinatorAdvice: string =
  'If the cluster has only one or two brokers, set their offsets.topic.replication.factor to 1, and for transactions also transaction.state.log.replication.factor and transaction.state.log.min.isr. Otherwise, check that the brokers are running.';

/** From this version on, the response has one entry per key (KIP-699). */
const firstBatchedVersion = 4;

/**
 * Sends one FindCoordinator request to any broker. `nodeId` is valid when `errorCode` is 0. Caching and retries are up to the caller.
 * Rejects as {@link ProtocolTransport.request} does.
 */
export async function lookUpCoordinator(
  transport: ProtocolTransport,
  { key, keyType }: CoordinatorKey,
  options: ProtocolRequestOptions,
): Promise<{ readonly errorCode: number; readonly nodeId: number }> {
  const request = { key, keyType, coordinatorKeys: [key] };
  const { version, body } = await transport.request(null, findCoordinator, request, options);
  if (version < firstBatchedVersion) return body;
  return body.coordinators[0] ?? { errorCode: protocolErrorCodes.COORDINATOR_NOT_AVAILABLE, nodeId: -1 };
}
