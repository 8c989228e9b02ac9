import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { offsetsPartitionOf, offsetsTopic } from '../config/internal-topics.ts';
import type { PartitionName } from '../config/partition-name.ts';
import type { TransactionCoordinator } from './coordinator.ts';
import type { Addition, DescribedTransaction, TransactionReply, TransactionRequest } from './requests.ts';

const { INVALID_REQUEST, NONE, OPERATION_NOT_ATTEMPTED, TRANSACTIONAL_ID_NOT_FOUND, UNKNOWN_TOPIC_OR_PARTITION } =
  protocolErrorCodes;

/** Handles a transaction coordinator request. `exists` tests whether a partition exists. */
export function handleTransactionRequest(
  coordinator: TransactionCoordinator,
  exists: (partition: PartitionName) => boolean,
  request: TransactionRequest,
  done: (reply: TransactionReply) => void,
): void {
  if (request.kind === 'add') {
    const errorCodes: (readonly number[])[] = [];
    let left = request.additions.length;
    if (left === 0) done({ kind: 'add', errorCodes });
    for (const [index, addition] of request.additions.entries())
      add(coordinator, exists, addition, request.version, (codes) => {
        errorCodes[index] = codes;
        if (--left === 0) done({ kind: 'add', errorCodes });
      });
  } else if (request.kind === 'add-offsets') {
    const { transactionalId, identity, groupId } = request;
    const partition = { topic: offsetsTopic, partition: offsetsPartitionOf(groupId) };
    const respond = (errorCode: number): void => done({ kind: 'add-offsets', errorCode });
    if (transactionalId === '' || groupId === '') respond(INVALID_REQUEST);
    else coordinator.add(transactionalId, identity, [partition], 1, respond);
  } else if (request.kind === 'end') {
    const { transactionalId, identity } = request;
    if (transactionalId === '') done({ kind: 'end', errorCode: INVALID_REQUEST, next: null });
    else
      coordinator.end(transactionalId, identity, request, (errorCode, next) => done({ kind: 'end', errorCode, next }));
  } else if (request.kind === 'describe') {
    done({ kind: 'describe', transactions: request.transactionalIds.map((id) => describe(coordinator, id)) });
  } else {
    const transactions = coordinator
      .list()
      .map(([transactionalId, transaction]) => ({ transactionalId, errorCode: NONE, transaction }));
    done({ kind: 'list', transactions });
  }
}

/** All or nothing: if one partition does not exist, the others are not attempted. */
function add(
  coordinator: TransactionCoordinator,
  exists: (partition: PartitionName) => boolean,
  { transactionalId, identity, partitions, isVerifyOnly }: Addition,
  version: 1 | 2,
  done: (errorCodes: readonly number[]) => void,
): void {
  if (!partitions.every(exists)) {
    done(partitions.map((each) => (exists(each) ? OPERATION_NOT_ATTEMPTED : UNKNOWN_TOPIC_OR_PARTITION)));
    return;
  }
  const completeAll = (errorCode: number): void => done(partitions.map(() => errorCode));
  if (transactionalId === '') completeAll(INVALID_REQUEST);
  else if (isVerifyOnly) done(partitions.map((each) => coordinator.verify(transactionalId, identity, each)));
  else coordinator.add(transactionalId, identity, partitions, version, completeAll);
}

function describe(coordinator: TransactionCoordinator, transactionalId: string): DescribedTransaction {
  const found = transactionalId === '' ? INVALID_REQUEST : coordinator.describe(transactionalId);
  if (typeof found === 'object') return { transactionalId, errorCode: NONE, transaction: found };
  return { transactionalId, errorCode: found ?? TRANSACTIONAL_ID_NOT_FOUND, transaction: null };
}
