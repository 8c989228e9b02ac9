import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { Partition } from '../replication/partition.ts';
import type { TransactionAdmission } from '../transaction/admission.ts';
import type { GroupCoordinator } from './coordinator.ts';
import type { CommitRequest, GroupReply, GroupRequest } from './group-requests.ts';
import type { GroupShard } from './group-shard.ts';

const {
  COORDINATOR_NOT_AVAILABLE,
  NOT_COORDINATOR,
  NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  NOT_LEADER_OR_FOLLOWER,
  REQUEST_TIMED_OUT,
  UNKNOWN_TOPIC_OR_PARTITION,
} = protocolErrorCodes;

const writeTimeoutMs = 5_000;

/** Runs one coordinator request per group and responds when all have completed. */
export function handleGroupRequests(
  requests: readonly GroupRequest[],
  coordinator: GroupCoordinator,
  partitionOf: (groupId: string) => Partition,
  admission: TransactionAdmission,
  done: (replies: readonly GroupReply[]) => void,
): void {
  const replies: GroupReply[] = new Array(requests.length);
  let left = requests.length;
  if (left === 0) done(replies);
  for (const [index, request] of requests.entries()) {
    const response = (reply: GroupReply): void => {
      replies[index] = reply;
      if (--left === 0) done(replies);
    };
    const partition = partitionOf(request.groupId);
    const shard = coordinator.shardOf(partition);
    if (shard === null) response({ kind: 'error', errorCode: NOT_COORDINATOR });
    else if (request.kind === 'commit' && request.commit.transaction !== undefined)
      commitInTransaction(shard, partition, request.groupId, request.commit, admission, response);
    else shard.handle(request, response);
  }
}

/**
 * Transactional offsets are records in the transaction: its coordinator must know the partition, and they apply on
 * commit.
 */
function commitInTransaction(
  shard: GroupShard,
  partition: Partition,
  groupId: string,
  commit: CommitRequest,
  admission: TransactionAdmission,
  done: (reply: GroupReply) => void,
): void {
  const transaction = commit.transaction!;
  const errorCodes = shard.checkCommit(groupId, commit);
  const records = shard.commitRecords(groupId, commit, errorCodes);
  if (errorCodes.every((errorCode) => errorCode === UNKNOWN_TOPIC_OR_PARTITION)) {
    done({ kind: 'errors', errorCodes });
    return;
  }
  if (records.length === 0) {
    // Kafka verifies the transaction first, so its error takes precedence over the group's.
    admission.verify(
      transaction,
      transaction.identity,
      { topic: partition.topic, partition: partition.index },
      (refused) =>
        done({
          kind: 'errors',
          errorCodes: errorCodes.map((own) => (own === UNKNOWN_TOPIC_OR_PARTITION ? own : refused || own)),
        }),
    );
    return;
  }
  const batch = shard.log.encodeInTransaction(records, transaction.identity);
  admission.append(partition, batch, { acks: 'all', timeoutMs: writeTimeoutMs, transaction }, (result) => {
    const written = coordinatorError(result.errorCode);
    done({ kind: 'errors', errorCodes: errorCodes.map((errorCode) => errorCode || written) });
  });
}

/** Maps a failed write to the coordinator's log to the error returned to the client. */
function coordinatorError(errorCode: number): number {
  if (errorCode === NOT_LEADER_OR_FOLLOWER) return NOT_COORDINATOR;
  return errorCode === REQUEST_TIMED_OUT || errorCode === NOT_ENOUGH_REPLICAS_AFTER_APPEND
    ? COORDINATOR_NOT_AVAILABLE
    : errorCode;
}
